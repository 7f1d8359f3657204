package doctor_test

import (
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/pharos-registry/pharos/test/internal/manual"
	"github.com/pharos-registry/pharos/test/need"
	"github.com/pharos-registry/pharos/test/server"
	"github.com/pharos-registry/pharos/test/wait"
)

// TestClusterPage runs the page's shell blocks in one shell, on free ports. They start three nodes,
// add and remove a fourth, and restart one. test/operate covers replacement and recovery.
func TestClusterPage(t *testing.T) {
	t.Parallel()
	need.Program(t, "openssl")
	// The first node takes the port of the quick start's server, whose login is still saved.
	sh := manual.AfterQuickStart(t, server.Start(t, server.Options{}))
	sh.Server.Stop()
	edits := []string{"8848", strconv.Itoa(sh.Server.Port)}
	for _, port := range []string{"8858", "8868", "8878"} {
		edits = append(edits, port, strconv.Itoa(server.FreePort(t)))
	}
	ports := strings.NewReplacer(edits...)
	// A busy machine must not cause an election, because the script retries no command.
	env := append(sh.Environ(), "PHAROS_BIND=127.0.0.1", "NACOS_CONSOLE_PORT=0", "NACOS_CORE_PROTOCOL_RAFT_DATA_ELECTION_TIMEOUT_MS=2000")
	startShell(t, sh.Home, env, "mkdir trial; cd trial\n"+ports.Replace(manual.Code(t, "cluster.md", "sh")))

	member := regexp.MustCompile(`127\.0\.0\.1:\d+`)
	wait.Equal(t, "members, and members that are up", [2]int{3, 3}, func() [2]int {
		out := sh.Output("pharos cluster status")
		return [2]int{len(member.FindAllString(out, -1)), strings.Count(out, " UP ")}
	})
	sh.Await(ports.Replace(manual.Code(t, "cluster.md", "console")))
}
