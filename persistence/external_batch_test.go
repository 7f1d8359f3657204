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
