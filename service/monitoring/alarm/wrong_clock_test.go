package alarm_test

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pharos-registry/pharos/persistence"
	st "github.com/pharos-registry/pharos/service/servicetest"
)

func TestSilenceFromAFastClockEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, ahead := newFixture(t), time.Now().AddDate(1, 0, 0)
		body := fmt.Sprintf(`{"id":"x","name":"*","until":%d}`, ahead.Add(5*time.Minute).UnixMilli())
		doc := persistence.Document{Kind: "silence", Key: "x", Modified: ahead.UnixMilli(), Body: body}
		_, err := l.db.Apply(t.Context(), persistence.PutDocument{Document: doc, Rows: 9})
		st.Must(t, err)
		l.setFirstInstance(healthy, "orders")
		l.setFirstInstance(deregistered, "orders")
		l.expect(t, 4*time.Minute)
		l.expect(t, 2*time.Minute, "firing service_down orders")
	})
}

func TestSilenceFromAFastClockDoesNotReturn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, ahead := newFixture(t), time.Now().Add(10*time.Minute)
		body := fmt.Sprintf(`{"id":"x","name":"*","until":%d}`, ahead.Add(5*time.Minute).UnixMilli())
		doc := persistence.Document{Kind: "silence", Key: "x", Modified: ahead.UnixMilli(), Body: body}
		_, err := l.db.Apply(t.Context(), persistence.PutDocument{Document: doc, Rows: 9})
		st.Must(t, err)
		l.setFirstInstance(healthy, "orders")
		l.expect(t, 10*time.Minute) // the silence has ended, and the clock reaches its modification time
		l.setFirstInstance(deregistered, "orders")
		l.expect(t, 2*time.Minute, "firing service_down orders")

		stored, err := l.db.Documents(t.Context(), "silence")
		st.Must(t, err)
		st.Equal(t, "silences that a restart would load", len(stored), 0)
	})
}
