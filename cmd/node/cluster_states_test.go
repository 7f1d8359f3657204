package node

import (
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"
	"time"

	st "github.com/pharos-registry/pharos/service/servicetest"
)

// TestReadinessReference keeps the manual's table equal to the readiness table. Run it with -update.
func TestReadinessReference(t *testing.T) {
	const path = "../../docs/reference/cluster-behavior.md"
	var table strings.Builder
	table.WriteString("| Node state | Discovery | Configs | Readiness probe | Moves its clients | [Relays](#relaying) |\n|---|---|---|---|---|---|\n")
	for _, s := range new(clusterPart).memberStateTable() {
		configs := s.effects & noConfigs
		if configs == 0 {
			configs = s.effects & noConfigWrites
		}
		fmt.Fprintf(&table, "| %s | %s | %s | %s | %s | %s |\n", s.description,
			map[effect]string{noDiscovery: "503"}[s.effects&noDiscovery],
			map[effect]string{noConfigs: "503", noEmbeddedConfigs: "503 with embedded storage", noConfigWrites: "503 for writes"}[configs],
			map[effect]string{failsProbe: "Fails"}[s.effects&failsProbe],
			map[effect]string{movesClients: "Yes", mayMoveClients: "If a node is healthier"}[s.effects&(movesClients|mayMoveClients)],
			map[effect]string{relays: "Yes", neverRelays: "Never"}[s.effects&(relays|neverRelays)])
	}
	page, err := os.ReadFile(path)
	st.Must(t, err)
	pattern := regexp.MustCompile(`\| Node state .*\n(\|.*\n)*`)
	if *update {
		page = pattern.ReplaceAllLiteral(page, []byte(table.String()))
		st.Must(t, os.WriteFile(path, page, 0o600))
	}
	st.Equal(t, "the table in "+path, string(pattern.Find(page)), table.String())
}

// Under OrderedReady, the second of two deleted pods is created only when the first passes its probe.
func TestSurvivorDoesNotBlockTheThirdPod(t *testing.T) {
	t.Parallel()
	startSharedDatabase(t).simulate(t, 3, true, func(d *deployment) {
		d.stop(podCrashed, d.pods[1])
		d.listed.Delete(d.pods[1].ip)
		d.replace(podCrashed, 0, 0)
		time.Sleep(15 * time.Second)
		st.Must(d.t, d.pods[0].running.Load().cluster.check(failsProbe))
		d.replace(podCrashed, 0, 1)
	})
}
