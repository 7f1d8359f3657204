package preflight

import (
	"archive/zip"
	"io/fs"
	"os"
	"path/filepath"
	"testing"

	st "github.com/pharos-registry/pharos/service/servicetest"
	"github.com/pharos-registry/pharos/test/support/server"
)

// extractNacosData writes the files of a real Nacos server in the given state to dir.
func extractNacosData(t *testing.T, state, dir string) {
	t.Helper()
	archive, err := zip.OpenReader(filepath.Join(server.Root(), "cmd/node/internal/nacosdata/testdata/nacos-2.5.1.zip"))
	st.Must(t, err)
	files, err := fs.Sub(archive, state)
	st.Must(t, err)
	st.Must(t, os.CopyFS(dir, files))
	st.Must(t, archive.Close())
}

func TestNacosDataStopsTheFirstStartup(t *testing.T) {
	t.Parallel()
	for name, dir := range map[string]string{"data directory": "data", "Nacos home": "nacos/data"} {
		t.Run(name, func(t *testing.T) {
			s := newSetup(t)
			flags := []string{"--config", s.write("nacos/conf/application.properties", "")}
			extractNacosData(t, "used", filepath.Join(s.root, dir))
			store := filepath.Join(s.root, dir, "protocol")
			start := func(flags ...string) (int, string) { return s.run("", flags...) }
			for _, run := range []func(...string) (int, string){s.preflight, start, start} { // containers restart repeatedly
				code, output := run(flags...)
				st.Equal(t, "failure of "+output, code != 0, true)
				checkContains(t, output, store+" contains persistent instances, instance overrides", "pharos migrate --from", "move "+store+" aside")
			}

			st.Must(t, os.Rename(store, store+".old"))
			_, output := s.preflight(flags...)
			checkContains(t, output, wouldStart)
			s.launch().Stop()

			st.Must(t, os.Rename(store+".old", store))
			_, output = s.preflight(flags...)
			checkContains(t, output, wouldStart)
		})
	}
}

func TestUnusedNacosStoresAreIgnored(t *testing.T) {
	t.Parallel()
	s := newSetup(t)
	extractNacosData(t, "unused-snapshot", s.dir())
	_, output := s.preflight()
	checkContains(t, output, wouldStart)
	checkContains(t, s.launch().Log(), "server started")
}
