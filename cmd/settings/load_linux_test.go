package settings_test

import (
	"errors"
	"os"
	"strconv"
	"strings"
	"testing"

	"github.com/pharos-registry/pharos/cmd/settings"
)

// A shell passes a pipe for --config <(command), and a pipe can be read only once.
func TestSettingsFromPipe(t *testing.T) {
	t.Chdir(t.TempDir())
	r, w, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	_, err = w.WriteString(loginOn)
	if err = errors.Join(err, w.Close()); err != nil {
		t.Fatal(err)
	}
	l, err := settings.Load([]string{"--config", "/dev/fd/" + strconv.FormatUint(uint64(r.Fd()), 10)}, nil)
	if err = errors.Join(err, r.Close()); err != nil || l.Settings.Auth.Client() != settings.AuthEnforce {
		t.Errorf("got %+v, %v", l, err)
	}
}

// The kubelet links each top-level file and directory of a volume through ..data.
func TestLinkedDirectoryInTreeIsNamed(t *testing.T) {
	t.Chdir(t.TempDir())
	write(t, ".", "m/..1/nacos/core.auth.enabled", "true")
	if err := errors.Join(os.Symlink("..1", "m/..data"), os.Symlink("..data/nacos", "m/nacos")); err != nil {
		t.Fatal(err)
	}
	l, err := settings.Load(nil, []string{"SPRING_CONFIG_IMPORT=configtree:m/"})
	if err != nil {
		t.Fatal(err)
	}
	if got := join(l.Skipped); !strings.Contains(got, "in m/nacos, which") {
		t.Errorf("warnings %q, want only m/nacos", got)
	}
}
