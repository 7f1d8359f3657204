package namespace_test

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"strconv"
	"testing"
	"testing/synctest"

	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/service/base/store"
	"github.com/pharos-registry/pharos/service/config"
	"github.com/pharos-registry/pharos/service/namespace"
	"github.com/pharos-registry/pharos/service/servicetest"
)

// TestCachedListMatchesDatabase compares a caching service with one that always queries the
// database.
func TestCachedListMatchesDatabase(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c, r, ctx := servicetest.New(t, 1), rand.New(rand.NewPCG(6, 1)), t.Context()
		n := c.Nodes[0]
		cached := namespace.New(namespace.Options{Store: store.Plain(c.DB), CountServices: func(string) int { return 0 }, CountConfigs: n.Config.CountOf})
		compare := func() {
			got, err := cached.List(ctx)
			servicetest.Must(t, err)
			want, err := c.Namespaces.List(ctx)
			servicetest.Must(t, err)
			servicetest.Equal(t, "namespaces", got, want)
		}
		log := persistence.NewLog(c.DB)
		snapshot, err := log.Snapshot()
		servicetest.Must(t, err)
		empty, err := io.ReadAll(snapshot)
		servicetest.Must(t, errors.Join(err, snapshot.Close()))
		for i := range 200 {
			id := fmt.Sprint("n", r.IntN(5))
			switch k := servicetest.Config(id, strconv.Itoa(r.IntN(2))); r.IntN(6) {
			case 0:
				_ = c.Namespaces.Create(ctx, id, id, nil) // fails if the namespace exists
			case 1:
				servicetest.Must(t, c.Namespaces.Update(ctx, id, fmt.Sprint("name ", i), nil))
			case 2:
				_ = c.Namespaces.Remove(ctx, id) // fails if the namespace has configs
			case 3:
				n.Publish(k, "1")
			default:
				servicetest.Must(t, n.Config.Remove(ctx, k, "", config.Author{}))
			}
			compare()
		}
		servicetest.Must(t, log.Restore(bytes.NewReader(empty)))
		servicetest.Must(t, n.Config.Load(ctx))
		compare()
	})
}
