package dns

import (
	"strconv"
	"testing"
	"testing/synctest"
	"time"
)

func TestFullHostCacheIsScannedOncePerSecond(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := hostCache{entries: map[string]*hostEntry{}}
		for i := range maxHosts {
			c.entries[strconv.Itoa(i)] = &hostEntry{lastLookupAt: time.Now().Add(-hostTTL)}
		}
		for i, want := range []bool{false, false, true} {
			if got := c.makeRoom(); got != want {
				t.Errorf("call %d: got %v, want %v", i, got, want)
			}
			time.Sleep(time.Second / 2)
		}
	})
}
