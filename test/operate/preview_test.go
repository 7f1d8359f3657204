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
