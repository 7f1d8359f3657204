package approvals

import (
	"testing"

	"github.com/pharos-registry/pharos/test/support/manual"
	"github.com/pharos-registry/pharos/test/support/server"
)

// The server does not restrict who sees secrets, so only the commands keep them out of Git and the logs.
func TestPipelineWithoutSecrets(t *testing.T) {
	t.Parallel()
	for _, name := range []string{"masks", "conflicts", "commits", "whole-tree", "masked-mirror"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := server.Start(t, server.Options{DefaultAuth: true, Settings: map[string]string{"pharos.console.mask.keys": "salt"}})
			workspaceOf(t, manual.AfterQuickStart(t, s)).runTranscript(readRepoFile(t, "test/approvals/testdata/"+name+".txt"))
		})
	}
}
