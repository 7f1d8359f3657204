package naming_test

import (
	"fmt"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/pharos-registry/pharos/service/naming"
)

// TestUses checks that a subscriber is identified by its service if possible, then by application,
// then by IP.
func TestUses(t *testing.T) {
	withFakeTime(t, naming.Options{}, func(w fixture) {
		t, s := w.t, w.s
		connect := func(id, ip, app string, publishes []string, follows ...string) {
			t.Helper()
			s.Connect(id, ip)
			for _, name := range publishes {
				if err := s.Publish(id, keyOf(name), []naming.Registration{*reg(name, ip, 80), *reg(name, ip, 81)}); err != nil {
					t.Fatal(err)
				}
			}
			for _, name := range follows {
				if err := s.Follow(id, naming.Subscriber{Key: keyOf(name), App: app}); err != nil {
					t.Fatal(err)
				}
			}
		}
		udp := func(ip, app, name string, clusters ...string) {
			for _, c := range append(clusters, "") {
				s.Subscribe(naming.Subscriber{Key: keyOf(name), IP: ip, Port: 4000, App: app, Clusters: c, Agent: "Nacos-Java-Client:v1.4.6"})
			}
		}
		connect("c1", "10.0.0.1", "shop", []string{"order"}, "stock", "price")
		connect("c2", "10.0.0.2", "shop", []string{"order", "user"}, "stock")
		connect("c3", "10.0.0.3", "web", nil, "order")
		connect("c4", "10.0.0.4", "web", nil, "order")
		connect("c5", "10.0.0.5", "unknown", nil, "order")
		var many []string
		for i := range 9 {
			many = append(many, fmt.Sprint("m", i))
		}
		connect("c6", "10.0.0.6", "all", many, "order")
		register(t, s, reg("stock", "10.0.0.7", 80))
		udp("10.0.0.7", "", "price", "A", "B") // three cluster lists, one subscriber
		udp("10.0.0.2", "job", "price")        // this IP has two services
		all := func(naming.Key) bool { return true }
		want := map[naming.Use]int{
			{To: keyOf("stock"), Service: keyOf("order")}:                 2,
			{To: keyOf("stock"), Service: keyOf("user")}:                  1,
			{To: keyOf("price"), Service: keyOf("order")}:                 1,
			{To: keyOf("order"), App: "web"}:                              2,
			{To: keyOf("order"), IP: "10.0.0.5"}:                          1,
			{To: keyOf("order"), App: "all"}:                              1,
			{To: keyOf("price"), Service: keyOf("stock"), Inferred: true}: 1,
			{To: keyOf("price"), App: "job"}:                              1,
		}
		if d := cmp.Diff(want, countUses(s, all, false)); d != "" {
			t.Errorf("-want +got\n%s", d)
		}
		want = map[naming.Use]int{{To: keyOf("price"), IP: "10.0.0.1"}: 1, {To: keyOf("price"), IP: "10.0.0.7"}: 1, {To: keyOf("price"), IP: "10.0.0.2"}: 1}
		if d := cmp.Diff(want, countUses(s, func(k naming.Key) bool { return k.Service == "price" }, true)); d != "" {
			t.Errorf("by address: -want +got\n%s", d)
		}
		// The names of services that the user may not see are not revealed.
		want = map[naming.Use]int{{To: keyOf("price"), App: "shop"}: 1, {To: keyOf("price"), IP: "10.0.0.7"}: 1, {To: keyOf("price"), App: "job"}: 1}
		if d := cmp.Diff(want, countUses(s, func(k naming.Key) bool { return k.Service == "price" }, false)); d != "" {
			t.Errorf("-want +got\n%s", d)
		}
	})
}

// A subscriber that logs in is not mistaken for a neighbor whose service it may not register.
func TestUsesOfAccountsAtOneAddress(t *testing.T) {
	withFakeTime(t, naming.Options{}, func(w fixture) {
		t, s := w.t, w.s
		register(t, s, reg("stock", "10.0.0.7", 80))
		for _, account := range []string{"stock", "job"} {
			s.Connect(account, "10.0.0.7")
			if err := s.Follow(account, naming.Subscriber{Key: keyOf("price"), By: naming.Caller{User: account}}); err != nil {
				t.Fatal(err)
			}
		}
		want := map[naming.Use]int{
			{To: keyOf("price"), Service: keyOf("stock"), Inferred: true}: 1,
			{To: keyOf("price"), App: "job"}:                              1,
		}
		if d := cmp.Diff(want, countUses(s, func(naming.Key) bool { return true }, false)); d != "" {
			t.Errorf("-want +got\n%s", d)
		}
	})
}

// countUses counts the subscribers of s per dependency. An account may register only the service of its name.
func countUses(s *naming.Service, isVisible func(naming.Key) bool, byAddress bool) map[naming.Use]int {
	out := map[naming.Use]int{}
	ownsService := func(account string, k naming.Key) bool { return account == k.Service }
	s.EachUse(isVisible, ownsService, byAddress, func(u naming.Use, _ string) { out[u]++ })
	return out
}
