package offline

import (
	"errors"
	"log/slog"
	"testing"

	"github.com/pharos-registry/pharos/cmd/settings"
)

// A command needs the secret of the existing cluster, so its error must not advise generating a new
// secret.
func TestCommandsRequireTheClusterSecret(t *testing.T) {
	set := settings.Default()
	set.Data.Dir = t.TempDir()
	if _, err := NewOperator(t.Context(), set); !errors.Is(err, errNoCommandSecret) {
		t.Errorf("NewOperator: got %v, want %v", err, errNoCommandSecret)
	}
	if _, err := NewRescue(t.Context(), set, slog.New(slog.DiscardHandler)); !errors.Is(err, errNoCommandSecret) {
		t.Errorf("NewRescue: got %v, want %v", err, errNoCommandSecret)
	}
}
