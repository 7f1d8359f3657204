package datadir

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestNodeID(t *testing.T) {
	dir := t.TempDir()
	first, err := LoadOrCreateNodeID(dir, 8848)
	if err != nil || len(first) < 20 {
		t.Fatal(first, err)
	}
	if again, err := LoadOrCreateNodeID(dir, 8848); err != nil || again != first {
		t.Errorf("%q %v, want %q", again, err, first)
	}
	if err := os.WriteFile(filepath.Join(dir, NodeID), []byte("\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	if _, err := LoadOrCreateNodeID(dir, 8848); err == nil || !strings.Contains(err.Error(), NodeID) {
		t.Errorf("an empty id: %v", err)
	}
	if other, err := LoadOrCreateNodeID(t.TempDir(), 8848); err != nil || other == first {
		t.Errorf("two directories have one id: %v", err)
	}
}
