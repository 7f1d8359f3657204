package lists_test

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/config"
	"github.com/pharos-registry/pharos/service/config/listeners"
	"github.com/pharos-registry/pharos/service/console/lists"
	"github.com/pharos-registry/pharos/service/servicetest"
)

func pickRandom[T any](r *rand.Rand, all ...T) T { return all[r.IntN(len(all))] }

// applyRandomChange applies a random operation to a config.
func applyRandomChange(t *testing.T, r *rand.Rand, db *persistence.DB, k config.Key) {
	t.Helper()
	column, tags := persistence.Writer{Time: time.Now()}, pickRandom(r, nil, new(""), new("x"), new("x,y"), new("z,,y"))
	publish := persistence.PublishConfig{
		ConfigKey: k, Writer: column, Content: "1", MD5: config.Digest("1"), Tags: tags, Type: pickRandom(r, nil, new("yaml"), new("json")),
		AppName: pickRandom(r, nil, new(""), new("cart"), new(fmt.Sprint("app-", r.IntN(1000)))),
	}
	_, err := db.Apply(t.Context(), pickRandom[persistence.Op](r, publish, publish, publish, publish,
		persistence.RemoveConfig{ConfigKey: k, Writer: column, Grays: true}, persistence.UpdateMetadata{ConfigKey: k, Tags: tags},
		persistence.PublishGray{ConfigKey: k, Writer: column, Name: "tag_a", Rule: persistence.TagRule("a"), Content: "2", MD5: config.Digest("2")},
		persistence.RemoveGray{ConfigKey: k, Writer: column, Name: "tag_a"}))
	if !errors.Is(err, persistence.ErrNotFound) {
		servicetest.Must(t, err)
	}
}

// After random changes, the pages, totals and facets from the index must equal those from a full
// scan, for users who can see all, some or none of the configs.
func TestIndexedConfigPagesMatchFullScan(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c, r := servicetest.New(t, 1), rand.New(rand.NewPCG(2, 8))
		n, tenants := c.Nodes[0], []string{"", "dev", "dev-2", "prod"}
		users := []auth.Viewer{
			{},
			c.User("r", "*:*:*"), c.User("r", "dev:*:*"), c.User("r", "dev*:A:*", ":*:config/*"), c.User("r", "*:*:config/c1*"),
			c.User("r", "*c2"), c.User("r", "prod:*:naming/*"), c.User("w", "*:*:*"), c.Auth.Viewer(new("unknown")),
		}
		var keys []config.Key
		for i := range 400 {
			keys = append(keys, config.Key{Tenant: tenants[i%4], Group: []string{"A", "B"}[i/4%2], DataID: fmt.Sprint("c", i/8)})
		}
		for range 1000 {
			applyRandomChange(t, r, c.DB, pickRandom(r, keys...))
			viewer := pickRandom(r, users...)
			q := lists.ConfigQuery{Tenant: pickRandom(r, nil, new(pickRandom(r, tenants...)), new("other")), By: "dataId", Down: r.IntN(2) == 0, From: pickRandom(r, 0, r.IntN(100)), Facets: true}
			q.To = q.From + 20
			var want []config.Found
			var counts config.Counts
			for i, k := range keys {
				it := n.Config.Cache().Get(k)
				if it == nil || (q.Tenant != nil && k.Tenant != *q.Tenant) || !viewer.Sees(config.Resource(k)) {
					continue
				}
				counts.Gray += len(it.Grays())
				if it.Formal != nil {
					want = append(want, config.Found{Key: &keys[i], Item: it})
				}
			}
			counts.Total = len(want)
			slices.SortFunc(want, lists.CompareConfigs(q.By, listeners.Counts{}))
			if q.Down {
				slices.Reverse(want)
			}
			got, err := lists.Configs{Config: n.Config, Listeners: n.Listeners}.Page(t.Context(), viewer, c.Masker.Viewer(viewer.Allows, false), &q)
			servicetest.Must(t, err)
			row := func(x config.Found) string { return fmt.Sprintf("%v %p", *x.Key, x.Item) }
			servicetest.Equal(t, "rows", servicetest.Join(got.Rows, row), servicetest.Join(want[min(q.From, len(want)):min(q.To, len(want))], row))
			servicetest.Equal(t, "total", got.Total, len(want))
			servicetest.Equal(t, "facets", fmt.Sprint(got.Facets), fmt.Sprint(lists.Facets(want)))
			servicetest.Equal(t, "counts", n.Config.Cache().CountsFor(viewer, q.Tenant), counts)
		}
	})
}
