package dns

import (
	"testing"

	"github.com/pharos-registry/pharos/test/server"
)

// The page assumes a running server. Its TLS steps are run by test/integrations.
func TestSecurityPage(t *testing.T) {
	if enterNamespaces(t) {
		t.Setenv("XDG_CONFIG_HOME", t.TempDir())
		server.Spawn(t, t.TempDir(), "pharos")
		runPage(t, "secure.md")
	}
}
