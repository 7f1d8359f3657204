package alarm_test

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	st "github.com/pharos-registry/pharos/service/servicetest"
	"github.com/pharos-registry/pharos/test/support/faketime"
)

func TestAlarmFloodIsBatched(t *testing.T) {
	for _, c := range []struct {
		name     string
		services int
		apart    time.Duration
		want     []string
	}{
		{"a flood over some rounds is one message", 100, 200 * time.Millisecond, []string{"100 firing, 0 resolved", "0 firing, 100 resolved"}},
		{"a few do not wait for each other", 2, 9 * time.Second, []string{"1 firing, 0 resolved", "1 firing, 0 resolved", "0 firing, 1 resolved", "0 firing, 1 resolved"}},
		{"a long flood is told before its end", 100, 500 * time.Millisecond, nil},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				l := newFixture(t)
				for _, h := range []health{healthy, deregistered, healthy} {
					for i := range c.services {
						l.setInstances(fmt.Sprint("s", i), 0, 1, h)
						faketime.Pass(c.apart)
					}
					faketime.Pass(2 * time.Minute)
				}
				var got []string
				for _, m := range l.drain() {
					got = append(got, strings.TrimPrefix(m.Title, "[Pharos] "))
				}
				if c.want == nil {
					st.Equal(t, fmt.Sprint("messages ", got), len(got), 4)
					return
				}
				st.Equal(t, "messages", got, c.want)
			})
		})
	}
}
