package doctor_test

import (
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"

	st "github.com/pharos-registry/pharos/service/servicetest"
	"github.com/pharos-registry/pharos/test/need"
	"github.com/pharos-registry/pharos/test/server"
	"github.com/pharos-registry/pharos/test/wait"
)

// TestClusterPage runs the page's shell blocks in one shell, on free ports. They start three nodes,
// add and remove a fourth, and restart one. test/operate covers replacement and recovery.
func TestClusterPage(t *testing.T) {
	t.Parallel()
	need.Program(t, "openssl")
	var edits []string
	for _, port := range []string{"8848", "8858", "8868", "8878"} {
		edits = append(edits, port, strconv.Itoa(server.FreePort(t)))
	}
	ports := strings.NewReplacer(edits...)
	page := ports.Replace(readFile(t, "../../docs/cluster.md"))
	var script strings.Builder
	for _, block := range regexp.MustCompile("(?s)```sh\n(.*?)```").FindAllStringSubmatch(page, -1) {
		script.WriteString(block[1])
	}

	bin, dir := t.TempDir(), t.TempDir()
	st.Must(t, os.Symlink(server.Binary(t), filepath.Join(bin, "pharos")))
	client := []string{"XDG_CONFIG_HOME=" + dir, ports.Replace("PHAROS_SERVER=http://127.0.0.1:8848/nacos")}
	// A busy machine must not cause an election, because the script retries no command.
	env := append(server.Environ(), "PATH="+bin+":"+os.Getenv("PATH"), "PHAROS_BIND=127.0.0.1", "NACOS_CONSOLE_PORT=0",
		"NACOS_CORE_PROTOCOL_RAFT_DATA_ELECTION_TIMEOUT_MS=2000")
	startShell(t, dir, append(env, client...), "mkdir trial; cd trial\n"+script.String())

	member := regexp.MustCompile(`127\.0\.0\.1:\d+`)
	wait.Equal(t, "members, and members that are up", [2]int{3, 3}, func() [2]int {
		_, out := server.Run(t, client, "cluster", "status")
		return [2]int{len(member.FindAllString(out, -1)), strings.Count(out, " UP ")}
	})
	drain := regexp.MustCompile("(?s)```console(\n.*?)```").FindStringSubmatch(page)[1]
	for _, step := range strings.Split(drain, "\n$ pharos ")[1:] {
		command, want, _ := strings.Cut(step, "\n")
		wait.Equal(t, command, strings.TrimSpace(want), func() string {
			_, out := server.Run(t, client, strings.Fields(command)...)
			return strings.TrimSpace(out)
		})
	}
}
