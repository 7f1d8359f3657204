package doctor_test

import (
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/pharos-registry/pharos/service/monitoring/doctor"
	st "github.com/pharos-registry/pharos/service/servicetest"
	"github.com/pharos-registry/pharos/test/support/manual"
	"github.com/pharos-registry/pharos/test/support/mariadb"
	"github.com/pharos-registry/pharos/test/support/need"
	"github.com/pharos-registry/pharos/test/support/server"
	"github.com/pharos-registry/pharos/test/support/wait"
)

const checklist = "production.md"

func TestChecklistNamesChecks(t *testing.T) {
	named := regexp.MustCompile("`([a-z]+(?:_[a-z]+)+)`")
	for _, page := range []string{checklist, "zh/production.md"} {
		text := manual.Text(t, page)
		for _, m := range named.FindAllStringSubmatch(text, -1) {
			if !doctor.Known(m[1]) {
				t.Errorf("%s names %s, which is no check", page, m[1])
			}
		}
	}
}

func TestProductionReadinessFindings(t *testing.T) {
	t.Parallel()
	server.OneNode(t, "restarts the server")
	s := server.Start(t, server.Options{Settings: baseSettings(settingMap{"pharos.doctor.skip": "auth_open,no_admin"})})
	st.Equal(t, "exit status", awaitFindings(t, s.URL(""), "single_node no_backups no_receiver", "three nodes"), 0)
	for _, c := range [][2]string{{"", "backups_beside_data "}, {s.Dir + "/kept", "backups_beside_data "}, {t.TempDir(), ""}} {
		s.Change(func(o *server.Options) {
			o.Settings["pharos.backup.interval"], o.Settings["pharos.backup.target"] = "6h", c[0]
		})
		s.Restart()
		st.Equal(t, "exit status", awaitFindings(t, s.URL(""), "single_node "+c[1]+"no_receiver", "three nodes"), 0)
	}
}

// The commands in the checklist, and then in cluster.md, run in one shell as a reader would
// type them, except that the build is skipped and free ports are used. test/usual runs the nginx step.
func TestChecklist(t *testing.T) {
	t.Parallel()
	script := manual.Code(t, checklist, "sh")
	t.Run("database", func(t *testing.T) {
		t.Parallel()
		db := mariadb.Start(t)
		_, err := db.DB("").ExecContext(t.Context(), manual.Code(t, checklist, "sql"))
		st.Must(t, err)
		followChecklist(t, script, "3306", strconv.Itoa(db.Port))
	})
	t.Run("embedded", func(t *testing.T) {
		t.Parallel()
		followChecklist(t, strings.Replace(script, manual.Code(t, checklist+"#3. Connect MySQL", "sh"), "", 1))
	})
}

// followChecklist runs script and the commands that follow it, with pairs of old and new strings.
func followChecklist(t *testing.T, script string, replacements ...string) {
	t.Helper()
	need.Program(t, "openssl")
	notified := make(chan struct{}, 1)
	hook := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {
		select {
		case notified <- struct{}{}:
		default:
		}
	}))
	defer hook.Close()
	ports := []string{strconv.Itoa(server.FreePort(t)), strconv.Itoa(server.FreePort(t)), strconv.Itoa(server.FreePort(t))}
	slices.Sort(ports)
	edits := strings.NewReplacer(append(replacements,
		"8848", ports[0], "8858", ports[1], "8868", ports[2], "8878", strconv.Itoa(server.FreePort(t)), "make build\n", "")...)

	sh := manual.NewShell(t, nil) // the page creates its own administrator
	// Ignore low disk space. A busy machine must not cause an election, because no command is
	// retried.
	env := append(sh.Environ(), "WEBHOOK="+hook.URL, "PHAROS_BIND=127.0.0.1", "NACOS_CONSOLE_PORT=0",
		"PHAROS_DOCTOR_MIN_FREE_DISK=0", "NACOS_CORE_PROTOCOL_RAFT_DATA_ELECTION_TIMEOUT_MS=2000")
	startShell(t, sh.Home, env, edits.Replace(script+manual.Code(t, "cluster.md", "sh")))
	wait.Receive(t, "the test message", notified)

	report := edits.Replace(manual.Code(t, checklist, "console"))
	checkContains(t, report, "No findings.")
	sh.Await(report)
	sh.Await(edits.Replace(manual.Code(t, "cluster.md", "console")))
}

// startShell runs a script and returns when it has succeeded. The script's background processes run
// until the test ends.
func startShell(t *testing.T, dir string, env []string, script string) {
	t.Helper()
	log, err := os.Create(filepath.Join(dir, "output"))
	st.Must(t, err)
	const done, failed = "the script has succeeded", "the script has failed"
	cmd := exec.CommandContext(t.Context(), "bash", "-eo", "pipefail", "-c", "trap 'echo "+failed+"; wait' EXIT\n"+script+"echo "+done+"; wait")
	cmd.Dir, cmd.Env, cmd.Stdout, cmd.Stderr = dir, env, log, log
	server.InGroup(cmd)
	st.Must(t, cmd.Start())
	t.Cleanup(func() {
		_, _ = cmd.Wait(), log.Close() // the test context has killed the script
		if !t.Failed() {
			return
		}
		nodes, _ := filepath.Glob(dir + "/*/*.log") // the pattern is valid
		for _, file := range append(nodes, log.Name()) {
			t.Logf("%s:\n%s", file, readFile(t, file))
		}
	})
	var output string
	wait.True(t, "the script has ended", func() bool {
		output = readFile(t, log.Name())
		return strings.Contains(output, done) || strings.Contains(output, failed)
	})
	if !strings.Contains(output, done) {
		t.Fatal(failed)
	}
}
