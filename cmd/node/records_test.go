package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"golang.org/x/sync/errgroup"

	"github.com/pharos-registry/pharos/cmd/internal/offline"
	"github.com/pharos-registry/pharos/cmd/settings"
	"github.com/pharos-registry/pharos/consistency/readiness"
	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/base/records"
	"github.com/pharos-registry/pharos/service/config"
	"github.com/pharos-registry/pharos/service/monitoring/sla"
	"github.com/pharos-registry/pharos/service/operations/transfer"
	st "github.com/pharos-registry/pharos/service/servicetest"
	"github.com/pharos-registry/pharos/test/support/database"
)

// sampleRecords holds sample values for the tests in this file, which cover every record kind that
// a node declares. A kind needs an entry only if its zero value is invalid or if its value names a
// namespace.
var sampleRecords = map[string]string{
	"objective": `{"target":99,"days":7}`,
	"plans":     `[]`,
	"split":     `{"instances":"version=2","share":10}`,
	"draft":     `{"namespaceId":"shop","state":"rejected","decided":99999999999999}`,
	"silence":   `{"namespaceId":"shop"}`,
}

func sampleKey(kind *records.Kind, namespace, name string) records.Key {
	switch kind.Of {
	case records.OfService:
		return records.Key{Namespace: namespace, Group: "G", Name: name}
	case records.OfNamespace:
		return records.Key{Namespace: namespace}
	default:
		return records.Key{Name: name}
	}
}

func (s *shopNode) writeRecord(t records.Any, namespace, name string) error {
	value := strings.ReplaceAll(cmp.Or(sampleRecords[t.Kind().Name], "{}"), "shop", namespace)
	_, err := t.Write(s.t.Context(), records.Ref{Key: sampleKey(t.Kind(), namespace, name), Author: "ann"}, []byte(value))
	return err
}

func (s *shopNode) writeRecords() {
	s.t.Helper()
	for _, t := range s.store.records.Tables() {
		st.Must(s.t, s.writeRecord(t, "shop", "pay"))
	}
}

// checkRecords checks that n has the record from writeRecords for exactly the kinds that match.
func checkRecords(t *testing.T, n *Node, match func(records.Any) bool) {
	t.Helper()
	if len(n.store.records.Tables()) < 8 {
		t.Fatalf("the node declares only %d kinds", len(n.store.records.Tables()))
	}
	for _, table := range n.store.records.Tables() {
		r := table.Read(sampleKey(table.Kind(), "shop", "pay"))
		st.Equal(t, table.Kind().Name+" is there", r.Value != nil && r.Author == "ann", match(table))
	}
}

func everyKind(records.Any) bool { return true }

func TestRecordsSurviveARestartAndABackup(t *testing.T) {
	t.Parallel()
	f := newShopNode(t)
	f.writeRecords()
	f = f.restart()
	checkRecords(t, f.Node, everyKind)

	file, err := f.operations.backups.Create(t.Context())
	st.Must(t, err)
	set := shopSettings(t.TempDir())
	_, err = offline.Restore{Settings: &set, From: filepath.Join(f.env.settings.Data.Dir, "backups", file.Name)}.Run(t.Context())
	st.Must(t, err)
	checkRecords(t, openShopNode(t, set).Node, everyKind)
}

func TestRecordsArriveWithASnapshot(t *testing.T) {
	t.Parallel()
	f, set := newShopNode(t), shopSettings(t.TempDir())
	f.writeRecords()
	snapshot, err := persistence.NewLog(f.store.embeddedDB).Snapshot()
	st.Must(t, err)
	defer func() { st.Must(t, snapshot.Close()) }()

	set.Cluster.Standalone, set.Cluster.Secret, set.Cluster.SelfIP, set.Cluster.MemberList = false, "the secret of a test", "127.0.0.1", []string{"127.0.0.1:8848"}
	n, err := New(set, Options{Log: slog.New(slog.DiscardHandler)})
	st.Must(t, err)
	defer func() { st.Must(t, n.Close()) }()
	var meanwhile []error
	n.env.reloadHooks = slices.Insert(n.env.reloadHooks, 0, func(context.Context) error {
		meanwhile = append(meanwhile, n.cluster.readiness.Check(readiness.NotReady))
		if len(meanwhile) == 1 {
			return persistence.ErrUnavailable
		}
		return nil
	})
	st.Must(t, persistence.NewLog(n.store.embeddedDB).Restore(snapshot))
	checkRecords(t, n, everyKind)
	if len(meanwhile) != 2 || !errors.Is(meanwhile[1], readiness.ErrReloading) || errors.Is(n.cluster.readiness.Check(readiness.NotReady), readiness.ErrReloading) {
		t.Errorf("a reload that fails: the node said %v, and then %v", meanwhile, n.cluster.readiness.Check(readiness.NotReady))
	}
}

func TestRecordsSurviveDataDirectoryLoss(t *testing.T) {
	t.Parallel()
	database.EachLong(t, testRecordsSurviveDataDirectoryLoss)
}

func testRecordsSurviveDataDirectoryLoss(t *testing.T, db database.Server) {
	t.Helper()
	keys, set := db.Settings(db.Create("records")), shopSettings(t.TempDir())
	set.Storage.Platform, set.Storage.Sources = keys["spring.datasource.platform"], []settings.DataSource{{URL: keys["db.url.0"], User: keys["db.user.0"], Password: keys["db.password.0"]}}
	f := openShopNode(t, set)
	f.writeRecords()
	st.Must(t, f.copier.Copy().Keep(t.Context()))
	st.Must(t, f.copier.Copy().Release(t.Context()))
	f.stop()
	set.Data.Dir = t.TempDir()
	checkRecords(t, openShopNode(t, set).Node, everyKind)
}

func TestRestoreAndReplicationCopyPortableRecords(t *testing.T) {
	t.Parallel()
	f, other := newShopNode(t), newShopNode(t)
	portable := func(t records.Any) bool { return t.Kind().Portable }
	f.writeRecords()
	listing, err := f.operations.migration.ListRecords(t.Context(), "")
	st.Must(t, err)
	for _, e := range listing.Entries {
		r, err := f.operations.migration.Get(t.Context(), e.Key)
		st.Must(t, err)
		st.Must(t, other.operations.migration.Put(t.Context(), transfer.Change{Key: e.Key, Record: r, Origin: "east"}, config.Author{User: "ann"}))
	}
	checkRecords(t, other.Node, func(t records.Any) bool { return portable(t) && t.Kind().Name != "split" })

	file, err := f.operations.backups.Create(t.Context())
	st.Must(t, err)
	for _, table := range f.store.records.Tables() {
		_, err := table.Write(t.Context(), records.Ref{Key: sampleKey(table.Kind(), "shop", "pay")}, nil)
		st.Must(t, err)
	}
	f.mustDo("POST /v3/console/ext/timemachine/restore?namespaceId=shop&backup=" + file.Name)
	checkRecords(t, f.Node, portable)
}

func TestRecordsAreDeletedWithServiceOrNamespace(t *testing.T) {
	t.Parallel()
	f := newShopNode(t)
	f.writeRecords()
	const pay, remove = "/v1/ns/service?namespaceId=shop&groupName=G&serviceName=pay", "DELETE /v3/admin/core/namespace?namespaceId=shop"
	f.mustDo("POST "+pay, "DELETE "+pay)
	stays := func(t records.Any) bool { return !t.Kind().EndsWithService }
	checkRecords(t, f.Node, stays)

	for _, table := range f.store.records.Tables() {
		if reason := table.Kind().Keeps; reason != "" {
			f.wantError("ann", request{line: remove}, reason)
			checkRecords(t, f.Node, stays)
		}
	}
	for _, table := range f.store.records.Tables() {
		st.Must(t, f.writeRecord(table, "shop", "pay"))
		if table.Kind().Keeps != "" {
			_, err := table.Write(t.Context(), records.Ref{Key: sampleKey(table.Kind(), "shop", "pay")}, nil)
			st.Must(t, err)
		}
	}
	f.mustDo(remove)
	checkRecords(t, f.Node, func(t records.Any) bool {
		return t.Kind().Of == records.OfServer && sampleRecords[t.Kind().Name] == ""
	})
}

func TestParallelWritesOfARecordAllSucceed(t *testing.T) {
	t.Parallel()
	f := newShopNode(t)
	for _, table := range f.store.records.Tables() {
		var g errgroup.Group
		for range 30 {
			g.Go(func() error { return f.writeRecord(table, "shop", "pay") })
		}
		st.Must(t, g.Wait())
		k, name := sampleKey(table.Kind(), "shop", "pay"), table.Kind().Name
		st.Equal(t, name+": revision", table.Read(k).Revision, 30)
		history, err := table.History(t.Context(), k)
		st.Must(t, err)
		st.Equal(t, name+": revisions that are kept", int64(len(history)), min(30, table.Kind().History+1))
		_, err = table.Write(t.Context(), records.Ref{Key: k, Revision: new(int64(7))}, nil)
		st.Refused(t, name+": a wrong revision", err, service.Conflict)
	}
}

func TestGenericRecordRoutes(t *testing.T) {
	t.Parallel()
	f := newShopNode(t)
	f.addMember("carl", "hall")
	const at = "/v3/admin/governance/record?namespaceId=shop&serviceName=pay&kind="
	f.mustSucceed("bob", formRequest("PUT "+at+"objective", "content", `{"target":99.5,"days":7}`), nil)
	f.wantError("ann", formRequest("PUT "+at+"objective", "content", `{"target":7,"days":7}`), "target must be")
	f.wantError("ann", formRequest("PUT "+at+"intentions", "content", `{}`), "kind must be one of")
	f.wantError("ann", request{line: "GET " + at + "receiver"}, "kind must be one of")
	f.wantError("carl", request{line: "GET " + at + "objective"}, "authorization failed")
	f.wantError("ann", request{line: "PUT /v3/admin/governance/sla/objective?namespaceId=shop&serviceName=pay&revision=7"}, "changed by another request")
	f.mustDo("PUT /v3/admin/governance/sla/objective?namespaceId=shop&serviceName=pay&revision=1&days=9")
	var history []records.Record[sla.Objective]
	f.mustSucceed("ann", request{line: "GET " + strings.Replace(at, "?", "/history?", 1) + "objective"}, &history)
	st.Equal(t, "history", st.Join(history, func(r records.Record[sla.Objective]) string { return fmt.Sprint(r.Author, " ", r.Value.Days) }), "ann 9, bob 7")
}

func TestUnauthenticatedClientDeletesNoRecord(t *testing.T) {
	t.Parallel()
	set := shopSettings(t.TempDir())
	set.Auth.Enabled, set.Auth.Mode = settings.Unsaid, string(settings.AuthObserve)
	f := openShopNode(t, set)
	f.writeRecords()
	for _, method := range []string{"POST", "DELETE"} {
		f.mustSucceed("", request{line: method + " /v1/ns/service?namespaceId=shop&groupName=G&serviceName=pay"}, nil)
	}
	checkRecords(t, f.Node, everyKind)
}
