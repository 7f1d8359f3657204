package naming_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/pharos-registry/pharos/service/naming"
)

func TestListTimeInABurstOfChanges(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, q := startRunning(t), naming.List{Key: keyOf("a")}
		s.Connect("provider", "10.0.0.1")
		previous := s.List(q)
		for port := range uint16(1000) {
			if err := s.Publish("provider", q.Key, []naming.Registration{*reg("a", "10.0.0.1", port+1)}); err != nil {
				t.Fatal(err)
			}
			list := s.List(q)
			if port < 20 && !list.At.After(previous.ForPush().At) {
				t.Fatalf("response %d is not dated after the previous push", port)
			}
			if !list.ForPush().At.After(previous.At) {
				t.Fatalf("push %d is not dated after the previous response", port)
			}
			previous = list
		}
		time.Sleep(time.Second)
		if at := s.List(q).At; at.After(time.Now()) {
			t.Errorf("the list is still %v ahead of the clock", time.Until(at))
		}
	})
}
