package sla

import (
	"slices"
	"testing"
	"time"

	"github.com/pharos-registry/pharos/service/naming"
)

func TestMeasurementResumesAfterTheClockIsSetBack(t *testing.T) {
	s, _ := newLoadedService(t)
	feed := naming.OpenFeed(s.o.Naming.Registry)
	feed.Close()
	now := toUint32(time.Now().Unix())
	s.clock.skipTo(now + 365*day)
	s.graceEnd = s.clock.Now + reconnectGracePeriod
	s.sample(feed)
	if s.clock.Now > now+hour || s.graceEnd > now+hour {
		t.Errorf("time %d, grace period until %d, want about %d", s.clock.Now, s.graceEnd, now)
	}
}

func TestEarlierDayGetsItsOwnTally(t *testing.T) {
	one := Tally{Drops: 1}
	c := calendar{{one, 1, 3}, {one, 9, 9}}
	c.tallyFor(2).Drops++
	c.tallyFor(5).Drops++
	if want := (calendar{{one, 1, 1}, {Tally{Drops: 2}, 2, 2}, {one, 3, 3}, {one, 5, 5}, {one, 9, 9}}); !slices.Equal(c, want) {
		t.Errorf("got %v, want %v", c, want)
	}
}
