package agent

import (
	"log/slog"
	"os"
	"path/filepath"
	"sync"
	"testing"

	"github.com/pharos-registry/pharos/cmd/client"
	st "github.com/pharos-registry/pharos/service/servicetest"
	"github.com/pharos-registry/pharos/test/support/need"
	"github.com/pharos-registry/pharos/test/support/wait"
)

func TestFilesDoNotWaitForEachOther(t *testing.T) {
	need.Process(t)
	need.Program(t, "sh")
	dir := t.TempDir()
	f, err := parse(t, oneServer+`stateDir: .
configs:
  - {dataId: v, path: v, verify: [sh, -c, "while [ -e hang ]; do sleep 0.05; done"]}
  - {dataId: a, path: a, reload: &shared [sh, -c, "mkdir lock || : >overlap; cat a b >>seen; while [ -e hang ]; do sleep 0.05; done; rmdir lock"]}
  - {dataId: b, path: b, reload: *shared}
  - {dataId: c, path: c.json, verify: [sh, -c, 'case %s in */.*.json) test -s %s;; *) false;; esac'], reload: [cp, c.json, loaded]}
`, dir)
	st.Must(t, err)
	k := newFileSyncer(f, slog.New(slog.NewTextHandler(t.Output(), nil)))
	var work sync.WaitGroup
	work.Go(func() { k.run(t.Context()) })
	t.Cleanup(work.Wait)
	hang := save(t, dir, "hang", "")
	defer func() { _ = os.Remove(hang) }()
	publish := func(texts ...string) {
		contents := map[client.ConfigKey][]byte{}
		for i, text := range texts {
			contents[f.key(&f.Configs[i])] = []byte(text)
		}
		k.queueRound(contents)
	}
	has := func(name, want string) {
		t.Helper()
		wait.Equal(t, name, want, func() string {
			b, _ := os.ReadFile(filepath.Join(dir, name))
			return string(b)
		})
	}
	publish("v1", "a1", "b1", "c1")
	has("seen", "a1b1")
	has("loaded", "c1")
	publish("v2", "a1", "b2", "c2")
	has("b", "b2")
	has("loaded", "c2")
	has("v", "")
	st.Must(t, os.Remove(hang))
	has("seen", "a1b1a1b2")
	has("v", "v2")
	wait.Equal(t, "reloads that are owed", 0, func() int {
		marks, _ := filepath.Glob(filepath.Join(dir, "reload-*"))
		return len(marks)
	})
	_, err = os.Stat(filepath.Join(dir, "overlap"))
	st.Equal(t, "the shared reload ran once at a time", os.IsNotExist(err), true)
}
