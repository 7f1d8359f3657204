package doctor_test

import (
	"os"
	"path/filepath"
	"testing"

	st "github.com/pharos-registry/pharos/service/servicetest"
	"github.com/pharos-registry/pharos/test/support/server"
)

func TestDerbyDataBlocksOnlyFirstStartup(t *testing.T) {
	t.Parallel()
	server.OneNode(t, "restarts the server")
	dir := t.TempDir()
	st.Must(t, os.Mkdir(filepath.Join(dir, "derby-data"), 0o700))
	for _, command := range [][]string{nil, nil, {"preflight"}} { // the error must persist, because containers restart repeatedly
		code, out := server.Run(t, nil, append(command, "--bind", "127.0.0.1", "--data", dir)...)
		st.Equal(t, "refused", code != 0, true)
		checkContains(t, out, "derby-data", "pharos.data.ignore-derby")
	}
	s := server.Start(t, server.Options{Dir: dir, Settings: baseSettings(settingMap{"pharos.data.ignore-derby": "true"})})
	s.Change(func(o *server.Options) { delete(o.Settings, "pharos.data.ignore-derby") })
	s.Restart()
	awaitFindings(t, s.URL(""), "former_nacos", "pharos migrate --from")
	checkContains(t, s.Log(), "derby-data")
}
