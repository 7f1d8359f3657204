package packages

import (
	"os"
	"regexp"
	"testing"
)

func TestUnitSupportsOldSystemd(t *testing.T) {
	unit, err := os.ReadFile("../../scripts/packaging/linux/pharos.service")
	if err != nil {
		t.Fatal(err)
	}
	if line := regexp.MustCompile(`(?m)^SystemCallFilter=[^~].*`).Find(unit); line != nil {
		t.Errorf("%s: a systemd that does not know a group of this list allows none of its calls", line)
	}
	if !regexp.MustCompile(`(?m)^ReadWritePaths=-?/var/lib/pharos$`).Match(unit) {
		t.Error("systemd 232 to 234 knows ProtectSystem=strict, but no StateDirectory")
	}
}
