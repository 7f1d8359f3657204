package dns

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/pharos-registry/pharos/test/server"
)

// The quick start is tested in this package because it needs the default ports. Its last command
// is "pharos doctor", so the test also checks that the steps leave no error or warning.
func TestQuickStartPage(t *testing.T) {
	if !enterNamespaces(t, "curl") {
		return
	}
	// The result must not depend on this machine's free disk space. Commands do not inherit
	// PHAROS_ variables from the test, so a wrapper sets this one.
	bin := t.TempDir()
	wrapper := "#!/bin/sh\nPHAROS_DOCTOR_MIN_FREE_DISK=0 exec '" + server.Binary(t) + "' \"$@\"\n"
	must(t, os.Chmod(writeFile(t, bin, "pharos", wrapper), 0o700))
	t.Setenv("PATH", bin+string(filepath.ListSeparator)+os.Getenv("PATH"))
	t.Setenv("XDG_CONFIG_HOME", t.TempDir()) // "pharos login" saves a profile there
	runPage(t, "quickstart.md")
}
