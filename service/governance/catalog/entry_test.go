package catalog_test

import (
	"context"
	"log/slog"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/base/records"
	"github.com/pharos-registry/pharos/service/base/store"
	"github.com/pharos-registry/pharos/service/governance/catalog"
	"github.com/pharos-registry/pharos/service/governance/usage"
	"github.com/pharos-registry/pharos/service/naming"
	st "github.com/pharos-registry/pharos/service/servicetest"
)

type fixture struct {
	*st.Cluster
	*catalog.Service

	t       *testing.T
	queries *usage.Queries
	log     strings.Builder
	open    func() // replaces Service with a new one on the same database
}

func withFixture(t *testing.T, test func(*fixture)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		l := &fixture{Cluster: st.New(t, 1), t: t, queries: usage.NewQueries()}
		n, log := l.Nodes[0], slog.New(slog.NewTextHandler(&l.log, nil))
		used := usage.New(usage.Options{Queries: l.queries, Naming: n.Naming, Peers: n.Peers, File: filepath.Join(t.TempDir(), "usage.bin"), Log: log})
		l.open = func() {
			var err error
			l.Service, err = catalog.New(t.Context(), catalog.Options{Store: records.Store{Store: store.Plain(l.DB), Log: log}, Naming: n.Naming, Usage: used})
			st.Must(t, err)
		}
		l.open()
		test(l)
	})
}

func key(name string) naming.Key { return st.Service("public", name) }

func (f *fixture) save(name string, change catalog.Change) error {
	_, err := f.Save(f.t.Context(), catalog.Ref{Key: key(name), Revision: catalog.AnyRevision, Author: "ann"}, change)
	return err
}

func TestDerivedUntilSaved(t *testing.T) {
	withFixture(t, func(l *fixture) {
		t := l.t
		l.Nodes[0].Register(key("a"), "10.1.0.1", func(r *naming.Registration) {
			r.Metadata = `{"owner":"bo","a8r.io/owner":"second","organization":"shop","preserved.register.source":"SPRING_CLOUD","dubbo":"2.0.2",
				"app.kubernetes.io/part-of":"store","criticality":"very","runbook":"javascript:x","a8r.io/repository":"https://git.example/a"}`
		})
		derived := catalog.Entry{
			Owner: "bo", Team: "shop", Tags: []string{"store", "spring-cloud", "dubbo"}, Lifecycle: catalog.Live,
			Links: []catalog.Link{{Title: "repository", URL: "https://git.example/a"}},
		}
		st.Equal(t, "derived", l.Get(key("a")).Version, catalog.Version{Entry: derived})
		for range 2 {
			st.Must(t, l.save("a", catalog.Change{"owner": ""}))
		}
		l.open() // the entry must come from the database
		saved := catalog.Version{Entry: derived, Revision: 1, Author: "ann", Modified: time.Now().UnixMilli()}
		saved.Owner = ""
		st.Equal(t, "saved", l.Get(key("a")).Version, saved)
		st.Refused(t, "an old revision", l.Remove(t.Context(), catalog.Ref{Key: key("a")}), service.Conflict)
		st.Must(t, l.Remove(t.Context(), catalog.Ref{Key: key("a"), Revision: 1}))
		st.Refused(t, "removed twice", l.Remove(t.Context(), catalog.Ref{Key: key("a")}), service.NotFound)
		st.Equal(t, "derived again", l.Get(key("a")).Entry, derived)
		history, err := l.History(t.Context(), key("a"))
		st.Must(t, err)
		st.Equal(t, "removal in the history", history[0].Removed, true)
		st.Equal(t, "before it", history[1:], []*catalog.Version{&saved})
	})
}

func TestRejectsInvalidEntries(t *testing.T) {
	withFixture(t, func(l *fixture) {
		t := l.t
		for name, change := range map[string]catalog.Change{
			"long":           {"description": strings.Repeat("长", 2001)},
			"control":        {"owner": "a\nb"},
			"no UTF-8":       {"team": "\xff"},
			"many tags":      {"tags": strings.Join(strings.Split("abcdefghijklmnopqrstu", ""), ",")},
			"script":         {"links": "x javascript://host/%0aalert(1)"},
			"stage":          {"lifecycle": "dead"},
			"date":           {"lifecycle": "retired", "sunset": "2030-02-30"},
			"live with date": {"sunset": "2030-02-03"},
			"itself":         {"lifecycle": "retired", "successor": "itself"},
			"two\nlines":     {},
		} {
			st.Refused(t, name, l.save(name, change), service.BadParam)
		}
		st.Refused(t, "large", l.save("a", catalog.Change{"links": strings.Repeat("https://a.example/"+strings.Repeat("a", 900)+"\n", 20)}), service.TooLarge)
	})
}

func TestCatalog(t *testing.T) {
	withFixture(t, func(l *fixture) {
		t := l.t
		l.Nodes[0].Register(key("a"), "10.1.0.1")
		l.Nodes[0].Register(key("b"), "10.1.0.2")
		var writers sync.WaitGroup // concurrent saves must not overwrite each other
		for field, text := range map[string]string{"team": "Payments", "tags": "pci, eu", "description": "=1+1", "criticality": "high"} {
			writers.Go(func() { st.Equal(t, field, l.save("b", catalog.Change{field: text}), nil) })
		}
		writers.Wait()
		st.Must(t, l.save("c", catalog.Change{"lifecycle": "planned", "tags": "eu"}))
		for want, f := range map[string]catalog.Filter{
			"a, b, c": {}, "b": {Text: service.SearchFor("payM")}, "c": {Lifecycle: "planned"}, "b, c": {Tag: "eu"}, "a, c": {Unowned: true}, "": {Criticality: "low"},
		} {
			f.Namespace = "public"
			all, err := l.List(f, auth.Viewer{})
			st.Must(t, err)
			st.Equal(t, "list", st.Join(all, func(e *catalog.Row) string { return e.Service }), want)
		}
		all, err := l.List(catalog.Filter{Namespace: "public"}, l.User("r", "public:G:naming/b"))
		st.Must(t, err)
		var file strings.Builder
		st.Must(t, catalog.WriteCSV(&file, all))
		st.Equal(t, "export of a user", strings.Split(file.String(), "\n")[1:], []string{`public,G,b,1,'=1+1,,Payments,,,"pci, eu",high,live,,`, ""})
	})
}

func TestLifecycleWarnings(t *testing.T) {
	withFixture(t, func(l *fixture) {
		t := l.t
		l.Nodes[0].Register(key("web"), "10.1.0.1")
		l.queries.Service(key("old"), "10.1.0.1", "", "")
		l.queries.Service(key("new"), "10.1.0.1", "", "")
		l.queries.Config(st.Config("", "old"), "10.1.0.1", "", "")
		marks := func() string {
			return st.Join(l.Warnings(t.Context(), "public", auth.Viewer{})[key("web")], func(c catalog.Call) string { return c.To.Name + " " + c.Sunset + " " + c.Successor })
		}
		st.Must(t, l.save("old", catalog.Change{"lifecycle": "deprecated", "sunset": "2030-01-31", "successor": "new"}))
		st.Equal(t, "marks", marks(), "old 2030-01-31 G@@new")
		st.Must(t, l.save("old", catalog.Change{"lifecycle": "retired"}))
		time.AfterFunc(12*time.Second, func() { l.Nodes[0].Register(key("old"), "10.1.0.2") })
		ctx, stop := context.WithTimeout(t.Context(), time.Minute)
		defer stop()
		st.Must(t, l.Run(ctx))
		if log := l.log.String(); strings.Count(log, "\n") != 1 || !strings.Contains(log, "service=G@@old instances=[10.1.0.2:80] callers=[service:public/G@@web]") {
			t.Errorf("log: %s", log)
		}
		st.Must(t, l.save("old", catalog.Change{"lifecycle": "live"}))
		st.Equal(t, "revived", marks()+l.Get(key("old")).Successor, "")
	})
}
