package readiness

import (
	"flag"
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"
)

var update = flag.Bool("update", false, "rewrite the table in the manual")

// TestReadinessReference keeps the manual's table equal to the readiness table. Run it with -update.
func TestReadinessReference(t *testing.T) {
	const path = "../../docs/reference/cluster-behavior.md"
	var table strings.Builder
	table.WriteString("| Node state | Discovery | Configs | Readiness probe | Moves its clients | [Relays](#relaying) |\n|---|---|---|---|---|---|\n")
	for _, s := range new(Tracker).memberStateTable() {
		configs := s.effects & NoConfigs
		if configs == 0 {
			configs = s.effects & NoConfigWrites
		}
		fmt.Fprintf(&table, "| %s | %s | %s | %s | %s | %s |\n", s.description,
			map[Effect]string{NoDiscovery: "503"}[s.effects&NoDiscovery],
			map[Effect]string{NoConfigs: "503", NoEmbeddedConfigs: "503 with embedded storage", NoConfigWrites: "503 for writes"}[configs],
			map[Effect]string{FailsProbe: "Fails"}[s.effects&FailsProbe],
			map[Effect]string{movesClients: "Yes", MayMoveClients: "If a node is healthier"}[s.effects&(movesClients|MayMoveClients)],
			map[Effect]string{relays: "Yes", neverRelays: "Never"}[s.effects&(relays|neverRelays)])
	}
	page, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	pattern := regexp.MustCompile(`\| Node state .*\n(\|.*\n)*`)
	if *update {
		page = pattern.ReplaceAllLiteral(page, []byte(table.String()))
		if err := os.WriteFile(path, page, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	if got := string(pattern.Find(page)); got != table.String() {
		t.Errorf("the table in %s is\n%s\nwant\n%s", path, got, table.String())
	}
}
