package operate

import (
	"os/exec"
	"strings"
	"testing"

	"github.com/pharos-registry/pharos/test/support/manual"
)

func TestUndoPromptsOnATerminalBeforeItDeletes(t *testing.T) {
	t.Parallel()
	d := newAuthWorkspace(t)
	d.write("conf/a", "1")
	d.write("conf/b", "1")
	const undo = `pharos changes undo "$(pharos changes --kind 'change set' -o name | head -1)"`
	for _, tt := range []struct {
		namespace, command, typed string
		prompts                   bool
		want                      string
	}{
		{"declined", undo, "\n", true, "exit 1, 2 configs"},
		{"closed", undo, "\x04", true, "exit 1, 2 configs"},
		{"accepted", undo, "y\n", true, "exit 0, 0 configs"},
		{"yes", undo + " -y", "\n", false, "exit 0, 0 configs"},
		{"script", undo + " </dev/null", "\n", false, "exit 0, 0 configs"},
		{"preview", undo + " --dry-run", "\n", false, "without --dry-run.\nexit 7, 2 configs"},
		{"update", `echo 2 | pharos config set a -; pharos changes undo "$(pharos changes a -o name | head -1)"`, "\n", false, "exit 0, 2 configs"},
	} {
		keyboard, device := manual.OpenTerminal(t)
		_, err := keyboard.WriteString(tt.typed)
		must(t, err)
		cmd := exec.CommandContext(t.Context(), "sh", "-c", `pharos namespace create $PHAROS_NAMESPACE; pharos config apply conf -y; `+
			tt.command+`; echo "exit $?, $(pharos config list -o name 2>/dev/null | wc -l) configs"`)
		cmd.Dir, cmd.Stdin, cmd.Env = d.home, device, append(d.env(), "PHAROS_SERVER="+d.server.URL(""), "PHAROS_NAMESPACE="+tt.namespace, "PHAROS_USER=nacos", "PHAROS_PASSWORD="+password)
		out, err := cmd.CombinedOutput()
		must(t, err)
		must(t, device.Close())
		if text := string(out); strings.Contains(text, "deletes 2 configs in namespace "+tt.namespace) != tt.prompts || !strings.Contains(text, tt.want) {
			t.Errorf("%s: want prompt %t and %q, got:\n%s", tt.namespace, tt.prompts, tt.want, text)
		}
	}
}
