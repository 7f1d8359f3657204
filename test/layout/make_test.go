package layout_test

import (
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/pharos-registry/pharos/test/support/need"
)

func TestCommandsWithoutHistory(t *testing.T) {
	need.Unix(t, "to run shell scripts")
	need.Program(t, "make")
	for _, c := range []struct {
		line, want string
		fails      bool
	}{
		{"make -n stress NAME=upgrade", "Missing history", true},
		{"CHROMIUM=/absent make -n e2e-ui", "Missing chromium", true},
		{"make -n build", "scripts/build", false},
		{"make", "Start here:\n  run ", false},
	} {
		cmd := exec.CommandContext(t.Context(), "sh", "-c", c.line)
		cmd.Dir, cmd.Env = "../..", append(os.Environ(), "CI=true", "PHAROS_TEST_STRICT=", "MAKEFLAGS=", "OLD=", "PHAROS_OLD_BINARY=", "GIT_DIR="+t.TempDir())
		if out, err := cmd.CombinedOutput(); (err != nil) != c.fails || !strings.Contains(string(out), c.want) {
			t.Errorf("%s: %v\n%s\nwant failure = %v and %q", c.line, err, out, c.fails, c.want)
		}
	}
}
