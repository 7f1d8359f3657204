package alarm_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/monitoring/alarm"
	st "github.com/pharos-registry/pharos/service/servicetest"
	"github.com/pharos-registry/pharos/test/support/faketime"
)

// deleteService applies a deletion, as if it had arrived from another node.
func (l *fixture) deleteService(name string) {
	k := key(name)
	_, err := l.db.Apply(l.t.Context(), persistence.RemoveService{Namespace: k.Namespace, Group: k.Group, Name: k.Service, ByHand: true})
	st.Must(l.t, err)
}

func TestDeletionOvertakesDeregistration(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newFixture(t)
		l.setFirstInstance(healthy, "late", "still-running")
		l.deleteService("late")
		l.deleteService("still-running")
		faketime.Pass(2 * time.Second)
		l.setFirstInstance(deregistered, "late")
		l.expect(t, time.Minute)
		l.setFirstInstance(deregistered, "still-running")
		l.expect(t, time.Minute, "firing service_down still-running")
	})
}

func TestRecreatedServiceAlarmsAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newFixture(t)
		l.setFirstInstance(healthy, "a")
		l.setFirstInstance(deregistered, "a")
		l.deleteService("a")
		l.setFirstInstance(healthy, "a")
		l.setFirstInstance(deregistered, "a")
		l.expect(t, time.Minute, "firing service_down a")
	})
}

func TestDeletionEndsAlarmWithoutMeasurements(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newFixture(t)
		l.setFirstInstance(healthy, "a", "b")
		l.setFirstInstance(deregistered, "a", "b")
		l.expect(t, 20*time.Second, "firing service_down a, firing service_down b")
		l.stop()
		st.Must(t, os.Remove(filepath.Join(l.dir, "sla")))
		l.start()
		st.Equal(t, "monitored", []bool{l.alarms.Monitors(key("a")), l.alarms.Monitors(key("unknown"))}, []bool{true, false})
		l.deleteService("a")
		st.Equal(t, "monitored after the deletion", l.alarms.Monitors(key("a")), false)
		l.expect(t, time.Minute)
		st.Equal(t, "firing", st.Join(l.alarms.List(false, "en", unrestricted), describeAlarm), "firing service_down b")
	})
}

func TestSuggestedCommandIsSafeToPaste(t *testing.T) {
	const generic = "NAME -n NAMESPACE -g GROUP"
	for _, c := range []struct{ group, name, want string }{
		{"DEFAULT_GROUP", "orders", "orders -n dev"},
		{"G", "providers:com.example.Orders:1.0:", "providers:com.example.Orders:1.0: -n dev -g G"},
		{"my group", "订单*", "'订单*' -n dev -g 'my group'"},
		{"G", "it's", generic},
		{"G", "a\n", generic},
		{"G", "a&b", generic},
		{"G", "a;b", generic},
		{"G", "--help", generic},
		{"$(b)", "a", generic},
		{"G", strings.Repeat("a", 300), generic},
	} {
		f := alarm.Found(alarm.ServiceDown, service.Subject{Kind: "service", Namespace: "dev", Group: c.group, Name: c.name})
		st.Equal(t, c.name, f.Parameters("en")["serviceArgs"], c.want)
	}
}
