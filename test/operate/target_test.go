package operate

import (
	"os"
	"testing"

	"github.com/pharos-registry/pharos/test/support/manual"
	"github.com/pharos-registry/pharos/test/support/server"
)

func TestCommandsActWhereIntended(t *testing.T) {
	t.Parallel()
	for _, name := range []string{"display-names", "self-published"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			transcript, err := os.ReadFile("testdata/" + name + ".txt")
			must(t, err)
			manual.AfterQuickStart(t, server.Start(t, server.Options{DefaultAuth: true})).Run(string(transcript))
		})
	}
}
