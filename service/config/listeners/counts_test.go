package listeners_test

import (
	"testing"
	"testing/synctest"

	"github.com/pharos-registry/pharos/service/config"
	"github.com/pharos-registry/pharos/service/config/listeners"
	"github.com/pharos-registry/pharos/service/servicetest"
)

func TestOutdatedListenersNeverExceedTheTotal(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := servicetest.New(t, 1)
		c.Start()
		n := c.Nodes[0]
		n.Publish(app, "new")
		go func() {
			client := config.Client{Address: "10.1.0.1:1000", IP: "10.1.0.1"}
			for t.Context().Err() == nil {
				n.Config.Lags().Told(client, app, "old")
				n.Config.Lags().Caught(client, app)
			}
		}()
		for range 20_000 {
			for _, got := range []listeners.Counts{n.Listeners.CountsHere(), n.Listeners.CountsOf([]config.Key{app})} {
				if got.Behind[app] > got.All[app] {
					t.Fatalf("%d of %d listeners are outdated", got.Behind[app], got.All[app])
				}
			}
		}
	})
}
