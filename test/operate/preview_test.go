package operate

import (
	"os"
	"testing"

	"github.com/pharos-registry/pharos/test/support/need"
	"github.com/pharos-registry/pharos/test/support/server"
)

func TestCommandsPreviewChanges(t *testing.T) {
	t.Parallel()
	need.Program(t, "curl")
	transcript, err := os.ReadFile("testdata/previews.txt")
	must(t, err)
	newWorkspace(t, server.Start(t, server.Options{})).runTranscript(string(transcript))
}

// Pharos 0.3.0 has no dry-run endpoints. Commands work as before, and options that need those
// endpoints fail without writing.
func TestCommandsOnAServerWithoutPreviews(t *testing.T) {
	t.Parallel()
	server.OneNode(t, "runs an earlier release")
	need.Program(t, "curl")
	transcript, err := os.ReadFile("testdata/previews-0.3.0.txt")
	must(t, err)
	newWorkspace(t, server.Start(t, server.Options{Binary: server.Release(t, "9ade551c")})).runTranscript(string(transcript))
}
