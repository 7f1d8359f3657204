package persistence_test

import (
	"database/sql"
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/test/support/database"
	"github.com/pharos-registry/pharos/test/support/mariadb"
)

// A batch, followed by the ops that it leaves out, has the results and writes the rows of separate ops.
func TestBatchEqualsSeparateWrites(t *testing.T) {
	t.Parallel()
	database.Each(t, func(t *testing.T, s database.Server) {
		t.Helper()
		t.Run("own schema", func(t *testing.T) { checkBatches(t, s, "", false) })
		t.Run("encrypted", func(t *testing.T) { checkBatches(t, s, "", true) })
		if database.Of(s) == database.MariaDB {
			for _, version := range []string{"2.0.3", "2.5.1", "3.0.3"} {
				t.Run("Nacos "+version, func(t *testing.T) { checkBatches(t, s, version, false) })
			}
		}
	})
}

func checkBatches(t *testing.T, s database.Server, nacosVersion string, encrypted bool) {
	t.Helper()
	open := func(name string) *persistence.DB {
		s.Create(name)
		if nacosVersion != "" {
			s.Load(name, filepath.Join("testdata", "mysql", "nacos-"+nacosVersion+".sql"))
		}
		o := optionsFor(s, name, "")
		if encrypted {
			o.Keys = newKeyring(t, false, "a")
		}
		db := openExternal(t, o)
		if err := db.Sync(t.Context(), persistence.SyncScope{All: true}); err != nil {
			t.Fatal(err)
		}
		return db
	}
	batched, separate := open("batched"), open("separate")
	r, quotas := rand.New(rand.NewPCG(1, 2)), &persistence.Quotas{Cluster: 1000, Group: 2, Tenant: 2, Percent: 100}
	for round := range 12 {
		batch := persistence.ConfigBatch{Time: now.Add(time.Duration(round) * time.Minute), Count: quotas}
		for i := range 12 {
			k := persistence.ConfigKey{Tenant: []string{"", "batch"}[round%2], Group: fmt.Sprint("B", i%2), DataID: fmt.Sprint("batch-", i/2)}
			batch.Ops = append(batch.Ops, randomWrite(r, k, &batch, round < 2))
		}
		if round == 4 {
			canary := publishTag(persistence.ConfigKey{Group: "B0", DataID: "batch-0"}, "blue", "canary")
			mustApply(t, batched, canary)
			mustApply(t, separate, canary)
			batch.Ops[0] = persistence.RemoveConfig{ConfigKey: canary.ConfigKey, Time: batch.Time, Count: quotas, Grays: true}
		}
		compareBatch(t, batch, batched, separate, s.DB("batched"))
	}
	ignored := []string{"id", "nid"}
	if encrypted { // each encryption has its own nonce
		ignored = append(ignored, "content")
	}
	for _, rest := range []string{
		"config_info WHERE data_id LIKE 'batch-%' ORDER BY tenant_id, group_id, data_id",
		"config_tags_relation WHERE data_id LIKE 'batch-%' ORDER BY tenant_id, group_id, data_id, nid",
		"his_config_info WHERE data_id LIKE 'batch-%' ORDER BY tenant_id, group_id, data_id, nid",
	} {
		if d := cmp.Diff(tableRows(t, s.DB("separate"), rest, ignored), tableRows(t, s.DB("batched"), rest, ignored)); d != "" {
			t.Errorf("%s: %s", rest, d)
		}
	}
	ignored = append(ignored, "gmt_modified")
	for _, rest := range []string{"group_capacity ORDER BY group_id", "tenant_capacity ORDER BY tenant_id"} {
		if d := cmp.Diff(tableRows(t, s.DB("separate"), rest, ignored), tableRows(t, s.DB("batched"), rest, ignored)); d != "" {
			t.Errorf("%s: %s", rest, d)
		}
	}
	if d := cmp.Diff(separate.Served(), batched.Served()); d != "" {
		t.Errorf("served configs: %s", d)
	}
}

// randomWrite returns a publish or a removal, whose precondition may fail unless isCreation is set.
func randomWrite(r *rand.Rand, k persistence.ConfigKey, b *persistence.ConfigBatch, isCreation bool) persistence.Op {
	pick := func(values ...string) string { return values[r.IntN(len(values))] }
	optional := func(values ...string) *string { return []*string{nil, new(pick(values...))}[r.IntN(2)] }
	contents := []string{"a: 'it''s' \\ ?", "名称: 订单"}
	by := persistence.Writer{SrcUser: optional("ann", "bob"), SrcIP: "10.0.0.1", Time: b.Time, Note: pick("", "why")}
	cas := pick("", "", digest(pick(contents...)))
	if !isCreation && r.IntN(4) == 0 {
		return persistence.RemoveConfig{ConfigKey: k, Writer: by, Count: b.Count, CAS: cas, Grays: true}
	}
	op := persistence.PublishConfig{
		ConfigKey: k, Writer: by, Content: pick(contents...), Count: b.Count, Keep: r.IntN(2) == 0, NewType: pick("", "text"),
		AppName: optional("shop"), Tags: optional("", "b,a", "c"), Type: optional("yaml", "json"), Desc: optional("d"), Schema: optional("s"),
	}
	op.MD5 = digest(op.Content)
	if !isCreation {
		op.CAS, op.InsertOnly, op.UpdateOnly = cas, r.IntN(6) == 0, r.IntN(6) == 0
		op.EncryptedDataKey = pick("", "", "", "", "", "key")
	}
	return op
}

func compareBatch(t *testing.T, batch persistence.ConfigBatch, batched, separate *persistence.DB, raw *sql.DB) {
	t.Helper()
	results := mustApply(t, batched, batch).Batch
	for i, op := range batch.Ops {
		want, wantErr := separate.Apply(t.Context(), op)
		publish, isPublish := op.(persistence.PublishConfig)
		got := results[i]
		if got == nil {
			if _, err := batched.Apply(t.Context(), op); fmt.Sprint(err) != fmt.Sprint(wantErr) {
				t.Fatalf("%+v: %v, want %v", op, err, wantErr)
			} else if err == nil && isPublish && publish.EncryptedDataKey == "" {
				t.Fatalf("the batch left out a plain publish: %+v", op)
			}
			continue
		}
		if wantErr != nil || got.Created != want.Created || got.ReplacedMD5 != want.ReplacedMD5 || !got.Time.Equal(want.Time) {
			t.Fatalf("%+v: %+v, want %+v, %v", op, got, want, wantErr)
		}
		if !isPublish {
			continue
		}
		row := must(batched.Config(t.Context(), publish.ConfigKey))(t)
		newest := must(batched.HistoryOf(t.Context(), publish.ConfigKey, 1, 1))(t).Items[0]
		if row.ID != got.ID || row.Content != publish.Content || newest.NID != got.HistoryID {
			t.Fatalf("the result %+v does not name the rows %+v and %+v", got, row, newest)
		}
	}
	var orphans int
	const query = "SELECT COUNT(*) FROM config_tags_relation t WHERE data_id LIKE 'batch-%' AND NOT EXISTS (SELECT 1 FROM config_info c WHERE c.id = t.id AND c.data_id = t.data_id)"
	if err := raw.QueryRowContext(t.Context(), query).Scan(&orphans); err != nil || orphans > 0 {
		t.Fatalf("%d tags belong to no config: %v", orphans, err)
	}
}

// tableRows returns each row of a query as text. rest follows FROM.
func tableRows(t *testing.T, db *sql.DB, rest string, ignoredColumns []string) (all []string) {
	t.Helper()
	rows, err := db.QueryContext(t.Context(), "SELECT * FROM "+rest) //nolint:unqueryvet // all columns must be equal
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = rows.Close() }()
	columns := must(rows.Columns())(t)
	for rows.Next() {
		values, into := make([]sql.NullString, len(columns)), make([]any, len(columns))
		for i := range values {
			into[i] = &values[i]
		}
		if err := rows.Scan(into...); err != nil {
			t.Fatal(err)
		}
		var text strings.Builder
		for i, column := range columns {
			if !slices.Contains(ignoredColumns, column) {
				fmt.Fprintf(&text, "%s=%v ", column, values[i])
			}
		}
		all = append(all, text.String())
	}
	if err := rows.Err(); err != nil || len(all) == 0 {
		t.Fatalf("%s: %d rows, %v", rest, len(all), err)
	}
	return all
}

// writtenByBatch publishes the configs with a new tag in one batch, and returns the data IDs that it has not left out.
func writtenByBatch(t *testing.T, db *persistence.DB, tag string, dataIDs ...string) (written string) {
	t.Helper()
	batch := persistence.ConfigBatch{Time: now}
	for _, id := range dataIDs {
		op := publish(id, tag)
		op.Tags = &tag
		batch.Ops = append(batch.Ops, op)
	}
	var names []string
	for i, res := range mustApply(t, db, batch).Batch {
		if res != nil {
			names = append(names, dataIDs[i])
		}
	}
	return strings.Join(names, "")
}

// lockRows runs a locking query in a transaction that stays open until the test ends.
func lockRows(t *testing.T, db *sql.DB, query string, args ...any) {
	t.Helper()
	tx := must(db.BeginTx(t.Context(), nil))(t)
	t.Cleanup(func() { _ = tx.Rollback() }) // the end of the test's context has rolled it back
	must(tx.ExecContext(t.Context(), query, args...))(t)
}

func TestBatchLeavesOutLockedConfigs(t *testing.T) {
	t.Parallel()
	database.Each(t, func(t *testing.T, s database.Server) {
		t.Helper()
		db := openExternal(t, optionsFor(s, s.Create("nacos"), ""))
		writtenByBatch(t, db, "old", "a", "b", "c", "d")
		lockRows(t, s.DB("nacos"), fmt.Sprintf("SELECT id FROM config_info WHERE id = %d FOR UPDATE", must(db.Config(t.Context(), key("b")))(t).ID))
		defer persistence.HoldWriters(db, key("c"))()
		if got := writtenByBatch(t, db, "new", "a", "b", "c", "d", "e"); got != "ade" {
			t.Errorf("the batch wrote %q, want ade", got)
		}
		if got := writtenByBatch(t, db, "new", "c"); got != "" {
			t.Errorf("the batch wrote %q, want nothing", got)
		}
	})
}

func TestBatchWithoutSkipLockedLeavesOutExistingConfigs(t *testing.T) {
	t.Parallel()
	db := openExternal(t, optionsThrough(mariadb.Start(t), mariadb.Reject("SKIP LOCKED")))
	writtenByBatch(t, db, "old", "a")
	if got := writtenByBatch(t, db, "new", "a", "b", "c"); got != "bc" {
		t.Errorf("the batch wrote %q, want bc", got)
	}
}

func TestBatchLocksNoOtherConfigs(t *testing.T) {
	t.Parallel()
	s := mariadb.Start(t)
	db, ids := openExternal(t, optionsFor(s, s.Create("nacos"), "")), strings.Split("abcdefghijklmnopqrstuvwxyz", "")
	writtenByBatch(t, db, "old", ids...)
	lockRows(t, s.DB("nacos"), "SELECT id FROM config_info WHERE id = ? FOR UPDATE", must(db.Config(t.Context(), key("m")))(t).ID)
	if got := writtenByBatch(t, db, "new", ids...); len(got) != len(ids)-1 {
		t.Errorf("the batch wrote %q", got)
	}
	removals := persistence.ConfigBatch{Time: now}
	for _, id := range ids {
		removals.Ops = append(removals.Ops, persistence.RemoveConfig{ConfigKey: key(id)})
	}
	for i, res := range mustApply(t, db, removals).Batch {
		if isLeftOut := res == nil; isLeftOut != (ids[i] == "m") {
			t.Errorf("removal of %s: left out %v", ids[i], isLeftOut)
		}
	}
}

// The optimizer prefers a table scan for most of the rows of a table. That scan would wait for the locked tag.
func TestBatchLocksNoTagsOfOtherConfigs(t *testing.T) {
	t.Parallel()
	s := mariadb.Start(t)
	db, ids := openExternal(t, optionsFor(s, s.Create("nacos"), "")), strings.Split("abcdefghijklmnopqrstuvwxyz", "")
	writtenByBatch(t, db, "old", ids...)
	var nid int64
	if err := s.DB("nacos").QueryRowContext(t.Context(), "SELECT nid FROM config_tags_relation WHERE data_id = 'm'").Scan(&nid); err != nil {
		t.Fatal(err)
	}
	lockRows(t, s.DB("nacos"), "SELECT nid FROM config_tags_relation WHERE nid = ? FOR UPDATE", nid)
	others := slices.DeleteFunc(ids, func(id string) bool { return id == "m" })
	if got := writtenByBatch(t, db, "new", others...); len(got) != len(others) {
		t.Errorf("the batch wrote %q", got)
	}
	if got := *must(db.Config(t.Context(), key("a")))(t).Tags; got != "new" {
		t.Errorf("tags %q, want new", got)
	}
}
