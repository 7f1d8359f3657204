package dbsync

import (
	"errors"
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/service/config"
)

func TestClaims(t *testing.T) {
	app, other := config.Key{Group: "g", DataID: "app"}, config.Key{Group: "g", DataID: "other"}
	pollAfter := func(c *claims, d time.Duration) { time.Sleep(d); c.filter(nil, time.Now()) }
	for name, tc := range map[string]struct {
		before  func(*claims) // what happens before polling finds a history row of app
		foreign bool
	}{
		"no write":       {func(*claims) {}, true},
		"another config": {func(c *claims) { c.begin(other)(nil) }, true},
		"earlier write":  {func(c *claims) { c.begin(app)(nil); pollAfter(c, 4*time.Second) }, true},
		"rejected write": {func(c *claims) { c.begin(app)(persistence.ErrConflict); pollAfter(c, time.Second) }, true},
		"found by peer": {func(c *claims) {
			var b changeBuffer
			b.add(&changeReport{Configs: []config.Key{app, other}, Found: []config.Key{app}})
			c.reported(new(b.drain()))
		}, true},
		"own write":          {func(c *claims) { c.begin(app)(nil) }, false},
		"another spelling":   {func(c *claims) { c.begin(config.Key{Group: "G", DataID: "App "})(nil) }, false},
		"batch deletion":     {func(c *claims) { c.begin(config.Key{})(nil) }, false},
		"slow commit":        {func(c *claims) { c.begin(app); pollAfter(c, time.Hour) }, false},
		"late poll":          {func(c *claims) { c.begin(app)(nil); time.Sleep(time.Hour) }, false},
		"unknown outcome":    {func(c *claims) { c.begin(app)(errors.New("timeout")); pollAfter(c, 30*time.Second) }, false},
		"reported by peer":   {func(c *claims) { c.reported(&changeReport{Configs: []config.Key{app}}) }, false},
		"report of too many": {func(c *claims) { c.reported(&changeReport{All: true}) }, false},
		"too many claims": {func(c *claims) {
			for i := range maxBufferedKeys + 1 {
				c.begin(config.Key{DataID: strconv.Itoa(i)})(nil)
			}
		}, false},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var c claims
				tc.before(&c)
				if got := len(c.filter([]persistence.Change{{ConfigKey: app}}, time.Now())) == 1; got != tc.foreign {
					t.Errorf("foreign is %t, want %t", got, tc.foreign)
				}
			})
		})
	}
}

func TestUnclaimedRowsAreForgotten(t *testing.T) {
	app := config.Key{Group: "g", DataID: "app"}
	report := &changeReport{Configs: []config.Key{app}}
	for name, tc := range map[string]struct {
		after func(*claims)
		want  int
	}{
		"report follows the poll": {func(c *claims) { c.reported(report) }, 0},
		"report of a later write": {func(c *claims) { time.Sleep(time.Minute); c.reported(report) }, maxUnclaimed},
		"members change":          {func(c *claims) { c.forgetIfChanged([]string{"a:8848"}) }, 0},
		"a day passes":            {func(*claims) { time.Sleep(25 * time.Hour) }, 0},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var c claims
				for range 2 * maxUnclaimed {
					c.add(Write{Key: app, Seen: time.Now()})
				}
				tc.after(&c)
				if got := len(c.list(time.Now())); got != tc.want {
					t.Errorf("%d rows remain, want %d", got, tc.want)
				}
			})
		})
	}
}
