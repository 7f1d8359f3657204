package naming_test

import (
	"fmt"
	"path/filepath"
	"slices"
	"strconv"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pharos-registry/pharos/service/naming"
)

// idleTimes returns the idle times of open connections, of which some are silent.
func idleTimes(silent, open int) []time.Duration {
	return append(slices.Repeat([]time.Duration{20 * time.Second}, silent), make([]time.Duration, open-silent)...)
}

func TestMassDisconnect(t *testing.T) {
	for _, c := range []struct {
		name       string
		open, lost int
		apart      time.Duration
		kept       bool
		silent     bool
	}{
		{"all of a small fleet", 99, 99, 0, false, false},
		{"one of many", 500, 1, 0, false, false},
		{"a fifth", 600, 120, 0, false, false},
		{"one after the other", 300, 300, 50 * time.Millisecond, false, false},
		{"a third at once", 600, 200, 0, true, false},
		{"all within two seconds", 400, 400, 5 * time.Millisecond, true, false},
		{"one of many, after silence", 500, 1, 0, false, true},
		{"a fifth, after silence", 600, 120, 30 * time.Millisecond, false, true},
		{"all after a network break", 200, 200, 25 * time.Millisecond, true, true},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r := startStandalone(t, filepath.Join(t.TempDir(), "instances"))
				defer r.kill()
				after := func(d time.Duration, want int) {
					t.Helper()
					time.Sleep(d)
					if got := len(r.View(keyOf("s")).Instances); got != want {
						t.Errorf("%d instances after a further %v, want %d", got, d, want)
					}
				}
				at := func(i int) *naming.Registration { return reg("s", fmt.Sprintf("10.0.%d.%d", i/250, i%250), 1) }
				for i := range c.open {
					r.publish(t, strconv.Itoa(i), "s", at(i))
				}
				after(time.Minute, c.open)
				if c.silent {
					r.CountSilent(idleTimes(c.lost, c.open))
				}
				for i := range c.lost {
					time.Sleep(c.apart)
					if !c.silent {
						r.Alive(strconv.Itoa(i), time.Now().UnixMilli())
					}
					r.Lose(strconv.Itoa(i), c.open-i-1)
				}
				if !c.kept {
					after(101*time.Millisecond, c.open-c.lost)
					return
				}
				after(9*time.Second, c.open)
				r.publish(t, "back", "s", at(0))
				after(0, c.open)
				after(8*time.Second, c.open-c.lost+1)
			})
		})
	}
}

// Each application also has a config connection, and an unrelated connection closes normally during
// the outage.
func TestPartialOutageAmongNormalDisconnects(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := startStandalone(t, filepath.Join(t.TempDir(), "instances"))
		defer r.kill()
		const apps, cut = 400, 120
		for i := range apps {
			r.publish(t, strconv.Itoa(i), "s", reg("s", fmt.Sprintf("10.0.%d.%d", i/250, i%250), 1))
		}
		time.Sleep(time.Minute)
		r.CountSilent(idleTimes(2*cut, 2*apps))
		for i := range cut {
			if i%12 == 0 {
				time.Sleep(400 * time.Millisecond)
			}
			if i == cut-10 {
				time.Sleep(1200 * time.Millisecond)
				r.Lose("closed as always", 2*(apps-i))
			}
			r.Lose(strconv.Itoa(i), 2*(apps-i)-1)
			r.Lose("configs of "+strconv.Itoa(i), 2*(apps-i)-2)
		}
		time.Sleep(6 * time.Second)
		if got := len(r.View(keyOf("s")).Instances); got != apps {
			t.Errorf("%d instances, want all %d", got, apps)
		}
	})
}

// A few early disconnects belong to the wave that follows.
func TestMassDisconnectIncludesEarlyTimeouts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := startStandalone(t, filepath.Join(t.TempDir(), "instances"))
		defer r.kill()
		const early, wave = 10, 120
		for i := range early + wave {
			r.publish(t, strconv.Itoa(i), "s", reg("s", fmt.Sprint("10.0.0.", i), 1))
		}
		time.Sleep(time.Minute)
		for i := range early + wave {
			r.CountSilent(idleTimes(early+wave-i, early+wave-i))
			r.Lose(strconv.Itoa(i), early+wave-i-1)
			if i < early {
				time.Sleep(300 * time.Millisecond)
			} else {
				time.Sleep(4 * time.Second / wave)
			}
		}
		time.Sleep(7 * time.Second)
		if got := len(r.View(keyOf("s")).Instances); got != early+wave {
			t.Errorf("%d instances, want %d", got, early+wave)
		}
	})
}

// After a pause, the client of a closed connection may have registered on a peer whose update has
// not arrived yet. Further pauses do not restart its grace period.
func TestDisconnectAfterPause(t *testing.T) {
	var paused atomic.Bool
	withFakeTime(t, naming.Options{Paused: paused.Load}, func(w fixture) {
		w.s.Connect("c", "10.0.0.1")
		if err := w.s.Publish("c", keyOf("s"), []naming.Registration{*reg("s", "10.0.0.1", 1)}); err != nil {
			t.Error(err)
		}
		paused.Store(true)
		w.s.Lose("c", 0)
		time.Sleep(10 * time.Second)
		if len(w.s.View(keyOf("s")).Instances) != 1 {
			t.Error("the instance was removed right after the pause")
		}
		time.Sleep(7 * time.Second)
		if len(w.s.View(keyOf("s")).Instances) != 0 {
			t.Error("the instance is still listed although its client has not returned")
		}
	})
}

// The Java SDK can reconnect twice in a row, and registers again only every 3 s.
func TestDisconnectAfterReconnect(t *testing.T) {
	for name, c := range map[string]struct {
		firstIP string        // the address that the first connection has registered
		openFor time.Duration // how long the second connection is open
		kept    bool
	}{
		"second reconnect":  {"10.0.0.1", 3 * time.Second, true},
		"later exit":        {"10.0.0.1", 6 * time.Second, false},
		"exit of a new one": {"10.0.0.2", 3 * time.Second, false},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r := startStandalone(t, filepath.Join(t.TempDir(), "instances"))
				defer r.kill()
				after := func(d time.Duration, want bool) {
					t.Helper()
					time.Sleep(d)
					listed := slices.ContainsFunc(r.View(keyOf("s")).Instances, func(in *naming.Instance) bool { return in.IP == "10.0.0.1" })
					if listed != want {
						t.Errorf("after a further %v: listed is %v, want %v", d, listed, want)
					}
				}
				r.publish(t, "first", "s", reg("s", c.firstIP, 1))
				r.Moving("first")
				r.publish(t, "second", "s", reg("s", "10.0.0.1", 1))
				after(c.openFor, true)
				r.Lose("second", 0)
				after(0, c.kept)
				after(14*time.Second, c.kept)
				after(3*time.Second, false)
			})
		})
	}
}

func TestOtherClientsCannotExtendALease(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := startStandalone(t, filepath.Join(t.TempDir(), "instances"))
		defer r.kill()
		r.publish(t, "dead", "s", reg("s", "10.0.0.1", 1))
		r.Moving("dead")
		for second := range 18 {
			if listed := len(r.View(keyOf("s")).Instances) > 0; (second <= 15 && !listed) || (second > 16 && listed) {
				t.Errorf("after %d s: listed is %v, want a removal after 15 to 16 s", second, listed)
			}
			for i := range 120 {
				r.Lose("job", 120-i)
			}
			r.publish(t, strconv.Itoa(second), "other", reg("other", "10.0.0.2", 1))
			r.Moving(strconv.Itoa(second))
			time.Sleep(time.Second)
		}
	})
}
