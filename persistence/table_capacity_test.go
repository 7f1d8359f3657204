package persistence_test

import (
	"testing"

	"github.com/pharos-registry/pharos/persistence"
)

func testCapacity(t *testing.T, db *persistence.DB) {
	t.Helper()
	q := &persistence.Quotas{Cluster: 100, Group: 2, Tenant: 2, Percent: 100}
	for _, n := range []string{"a", "b"} {
		mustApply(t, db, publish(n, n)) // not counted
	}
	c := publish("c", "c")
	c.Count = q
	mustApply(t, db, c)
	group := must(db.Capacity(t.Context(), persistence.CapacityOf{Name: "G"}))(t)
	if group.Usage != 3 || group.Quota != 5 {
		t.Errorf("%+v", group)
	}
	mustApply(t, db, persistence.RemoveConfig{ConfigKey: key("a"), Writer: writer("x"), Count: q})
	whole := must(db.Capacity(t.Context(), persistence.CapacityOf{}))(t)
	if whole.Usage != 2 || whole.Quota != 0 {
		t.Errorf("%+v", whole)
	}
	mustApply(t, db, persistence.RemoveConfig{ConfigKey: key("b"), Writer: writer("x")})
	mustApply(t, db, persistence.CorrectUsage{Time: now})
	group = must(db.Capacity(t.Context(), persistence.CapacityOf{Name: "G"}))(t)
	if group.Usage != 1 {
		t.Errorf("%+v", group)
	}
	of := persistence.EnsureCapacity{Of: persistence.CapacityOf{Tenant: true, Name: "dev"}, Quotas: *q, Time: now}
	mustApply(t, db, persistence.UpdateCapacity{EnsureCapacity: of, MaxSize: new(int64(77))})
	if got := must(db.Capacity(t.Context(), of.Of))(t); got.MaxSize != 77 || got.Usage != 0 {
		t.Errorf("%+v", got)
	}
}

func testInitCapacity(t *testing.T, db *persistence.DB) {
	t.Helper()
	q := persistence.Quotas{Cluster: 100, Group: 2, Tenant: 2, Percent: 100}
	for _, n := range []string{"a", "b"} {
		mustApply(t, db, publish(n, n))
		c := publish(n, n)
		c.Tenant = "dev"
		mustApply(t, db, c)
	}
	c := publish("c", "c")
	c.Tenant, c.Group = "prod", "H"
	mustApply(t, db, c)
	h := publish("c", "c")
	h.Group = "H"
	mustApply(t, db, h)
	set := persistence.UpdateCapacity{Of: persistence.CapacityOf{Name: "H"}, Quotas: q, Time: now, Quota: new(int64(7))}
	mustApply(t, db, set)
	for range 2 { // the second run finds all rows present
		mustApply(t, db, persistence.InitCapacity{Quotas: q, Time: now})
		for of, want := range map[persistence.CapacityOf][2]int64{
			{Name: ""}: {6, 0}, {Name: "G"}: {2, 4}, {Name: "H"}: {1, 7}, {Tenant: true, Name: "dev"}: {2, 4}, {Tenant: true, Name: "prod"}: {1, 0},
		} {
			if got := must(db.Capacity(t.Context(), of))(t); got == nil || got.Usage != want[0] || got.Quota != want[1] {
				t.Errorf("%+v: %+v, want usage and quota %v", of, got, want)
			}
		}
	}
	if got := must(db.Capacity(t.Context(), persistence.CapacityOf{Tenant: true}))(t); got != nil {
		t.Errorf("the public namespace has a row of its own: %+v", got)
	}
}

// In the Nacos 3 layout, public configs count toward the namespace "public" instead of their group.
func testNacos3Capacity(t *testing.T, db *persistence.DB) {
	t.Helper()
	q := persistence.Quotas{Cluster: 100, Group: 2, Tenant: 2, Percent: 100}
	mustApply(t, db, publish("a", "a"))
	mustApply(t, db, persistence.InitCapacity{Quotas: q, Time: now})
	counted := publish("b", "b")
	counted.Count = &q
	mustApply(t, db, counted)
	if got := must(db.Usages(t.Context()))(t); got[persistence.CapacityOf{Tenant: true, Name: "public"}] != 2 {
		t.Errorf("usage counters are %v, want 2 for the namespace public", got)
	}
}
