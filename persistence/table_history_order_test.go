package persistence_test

import (
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/test/support/mariadb"
	"github.com/pharos-registry/pharos/test/support/wait"
)

func TestHistoryOrder(t *testing.T) {
	t.Parallel()
	s := mariadb.Start(t)
	for name, tc := range map[string]struct {
		blocks, seconds []int
	}{
		"blocks":                {[]int{1, 0, 2, 1, 0}, []int{0, 1, 2, 3, 4}},
		"blocks in one second":  {[]int{1, 0, 2, 1, 0}, []int{0, 0, 0, 0, 0}},
		"wrong clocks and gaps": {[]int{0, 0, 1, 1, 2}, []int{0, 28800, 2, 1, -28800}},
	} {
		t.Run(name, func(t *testing.T) {
			o := optionsFor(s, s.Create("nacos"), "")
			db, other, use := openExternal(t, o), openExternal(t, o), s.IDBlocks("nacos")
			for i, block := range tc.blocks {
				use(block)
				op := publish("a", strconv.Itoa(i))
				op.SrcUser, op.Time = new(op.Content), now.Add(time.Duration(tc.seconds[i])*time.Second)
				mustApply(t, db, op)
			}
			byTime := !slices.IsSorted(tc.blocks)
			checkHistoryOrder(t, imageOf(t, db))
			checkHistoryOrder(t, db)
			wait.True(t, "another node uses the same order", func() bool {
				persistence.Look(other)
				return other.HistoryByTime() == byTime
			})
			if openExternal(t, o).HistoryByTime() != byTime {
				t.Error("a restart changes the order")
			}
		})
	}
	t.Run("restored dump", func(t *testing.T) {
		db, use := openExternal(t, optionsFor(s, s.Create("nacos"), "")), s.IDBlocks("nacos")
		use(1)
		mustApply(t, db, publish("a", "one"))
		mustExec(t, s, "nacos", "DELETE FROM his_config_info")
		use(0)
		mustApply(t, db, publish("a", "two"))
		if db.HistoryByTime() {
			t.Error("IDs that restart after a restore were taken for blocks")
		}
	})
	for option, want := range map[string]bool{"": true, "AUTO_ID_CACHE=100": true, "AUTO_ID_CACHE=1": false} {
		tidb := strings.NewReplacer("VERSION()", "'8.0.11-TiDB-v7.5.0'", "SHOW CREATE TABLE his_config_info", "SELECT '', '"+option+" */'")
		o := optionsThrough(s, func() mariadb.Rule { return func(q string) (string, uint16) { return tidb.Replace(q), 0 } })
		t.Run("TiDB "+option, func(t *testing.T) {
			if got := openExternal(t, o).HistoryByTime(); got != want {
				t.Errorf("ordered by time: %t, want %t", got, want)
			}
		})
	}
}

// checkHistoryOrder checks a config that the users 0 to 4 have published, in that order.
func checkHistoryOrder(t *testing.T, db *persistence.DB) {
	t.Helper()
	check := func(what, want string, rows ...persistence.History) {
		t.Helper()
		var got strings.Builder
		for i := range rows {
			got.WriteString(*rows[i].SrcUser)
		}
		if got.String() != want {
			t.Fatalf("%s: %s, want %s", what, &got, want)
		}
	}
	ctx, k := t.Context(), key("a")
	scope, all := persistence.Scope{DB: db, Tenant: k.Tenant}, must(db.HistoryOf(ctx, k, 1, 9))(t).Items
	check("list", "43210", all...)
	for i := 1; i < len(all); i++ {
		check("page", "43210"[i:], must(db.HistoryPage(ctx, persistence.HistoryFilter{Before: all[i-1].NID}, 9))(t)...)
		check("next", *all[i-1].SrcUser, *must(db.HistoryNext(ctx, all[i]))(t))
	}
	check("previous", "4", *must(db.HistoryPrevious(ctx, all[0].ID))(t))
	check("first change", "0", must(scope.FirstChanges(ctx, now.AddDate(0, 0, -1)))(t)...)
	check("last change", "4", must(scope.LastChanges(ctx, must(scope.DB.HistoryKeys(ctx, scope.Tenant))(t), now.AddDate(0, 0, 1)))(t)...)
	tomorrow := now.AddDate(0, 0, 1)
	if start := must(db.StartHistory(ctx, k.Tenant, tomorrow))(t); start.Excludes(&persistence.History{NID: 1, Modified: tomorrow}) {
		t.Error("a new namespace hides its own row with a low ID")
	}
	mustApply(t, db, persistence.PurgeHistory{Keep: 2, Limit: 9})
	check("pruned", "43", must(db.HistoryOf(ctx, k, 1, 9))(t).Items...)
}
