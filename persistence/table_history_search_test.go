package persistence_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/test/support/database"
)

// A history that exceeds one statement's window gives the same results with and without the
// advised indexes.
func TestHistoryBeyondOneWindow(t *testing.T) {
	t.Parallel()
	database.Each(t, func(t *testing.T, s database.Server) {
		t.Helper()
		const busyRows = 12_000
		ctx, db := t.Context(), openExternal(t, optionsFor(s, s.Create("nacos"), ""))
		write := func(tenant string, at time.Time) {
			c := publish("quiet", at.String())
			c.Tenant, c.Time = tenant, at
			mustApply(t, db, c)
		}
		start := now.Truncate(time.Second)
		quiet := persistence.ConfigKey{Tenant: "prod", Group: "G", DataID: "quiet"}
		write("prod", start.Add(-time.Hour))
		write("prod", start.Add(time.Second))
		mustApply(t, db, persistence.RemoveConfig{ConfigKey: quiet, Time: start.Add(2 * time.Second)})
		database.DropOwnHistoryIndexes(t, s, "nacos")
		if advice := must(persistence.ExternalOf(db).MissingHistoryIndexes(ctx))(t); advice != "" {
			t.Errorf("advice for a small history: %s", advice)
		}
		database.FillHistory(t, s, "nacos", busyRows, 2, start.Add(time.Minute))
		write("prod", start.Add(24*time.Hour))

		for _, indexed := range []bool{false, true} {
			for name, c := range map[string]struct {
				filter persistence.HistoryFilter
				want   string
			}{
				"namespace":        {persistence.HistoryFilter{Tenant: new("prod")}, "IDUI"},
				"name":             {persistence.HistoryFilter{DataID: "quiet"}, "IDUI"},
				"deletions":        {persistence.HistoryFilter{Removals: true}, "D"},
				"no deletions":     {persistence.HistoryFilter{Tenant: new(""), Removals: true}, ""},
				"short period":     {persistence.HistoryFilter{From: start, To: start.Add(time.Second)}, "U"},
				"long period":      {persistence.HistoryFilter{Tenant: new("prod"), From: start}, "IDU"},
				"period that ends": {persistence.HistoryFilter{Tenant: new("prod"), To: start.Add(20 * time.Hour)}, "DUI"},
			} {
				if got := operationsOf(must(db.HistoryPage(ctx, c.filter, 9))(t)); got != c.want {
					t.Errorf("%s, indexed %t: %q, want %q", name, indexed, got, c.want)
				}
			}
			if n := len(must(db.HistoryPage(ctx, persistence.HistoryFilter{Tenant: new("")}, 2*busyRows))(t)); n != busyRows {
				t.Errorf("indexed %t: %d rows, want %d", indexed, n, busyRows)
			}
			if _, stop, err := db.SearchHistory(ctx, persistence.HistoryFilter{Removals: true}, 9); err != nil || (stop.NID == 0) != indexed {
				t.Errorf("indexed %t: the search stopped at %d: %v", indexed, stop.NID, err)
			}
			prod, public := persistence.Scope{DB: db, Tenant: "prod"}, persistence.Scope{DB: db}
			if got := operationsOf(slices.Concat(must(prod.LastChanges(ctx, must(prod.DB.HistoryKeys(ctx, prod.Tenant))(t), start))(t), must(prod.FirstChanges(ctx, start))(t))); got != "IU" {
				t.Errorf("indexed %t: the changes around the start are %q", indexed, got)
			}
			for after, want := range map[time.Duration]int{0: 2, 2 * time.Minute: 0} {
				rule := persistence.Retention{Keep: busyRows/2 - 100, Until: start.AddDate(0, 0, 2)}
				if got := must(public.TrimmedBy(ctx, start.Add(after), rule))(t); len(got) != want {
					t.Errorf("indexed %t: trimmed after %s: %v", indexed, after, got)
				}
			}
			advice := must(persistence.ExternalOf(db).MissingHistoryIndexes(ctx))(t)
			if (advice == "") != indexed {
				t.Fatalf("indexed %t: advice %q", indexed, advice)
			}
			for statement := range strings.FieldsFuncSeq(advice, func(r rune) bool { return r == ';' }) {
				mustExec(t, s, "nacos", statement)
			}
		}

		cleaner := persistence.HistoryCleaner{DB: db, Write: db.Apply, Keep: 2}
		for _, want := range []string{"IUUUUD", "UIUUUU"} {
			if err := cleaner.Run(ctx, start); err != nil {
				t.Fatal(err)
			}
			if got := operationsOf(must(db.HistoryPage(ctx, persistence.HistoryFilter{}, 9))(t)); got != want {
				t.Errorf("after the cleanup: %q, want %q", got, want)
			}
			write("prod", start.Add(25*time.Hour))
		}
	})
}

func operationsOf(rows []persistence.History) string {
	var b strings.Builder
	for i := range rows {
		b.WriteString(rows[i].Op)
	}
	return b.String()
}
