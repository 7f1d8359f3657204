package alarm_test

import (
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"
	"runtime"
	"runtime/debug"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/service/base/peers"
	"github.com/pharos-registry/pharos/service/base/records"
	"github.com/pharos-registry/pharos/service/base/store"
	"github.com/pharos-registry/pharos/service/config"
	"github.com/pharos-registry/pharos/service/monitoring/alarm"
	"github.com/pharos-registry/pharos/service/monitoring/notify"
	"github.com/pharos-registry/pharos/service/monitoring/sla"
	"github.com/pharos-registry/pharos/service/naming"
	"github.com/pharos-registry/pharos/service/operations/nodes"
	st "github.com/pharos-registry/pharos/service/servicetest"
	"github.com/pharos-registry/pharos/test/support/faketime"
)

// Fake time wakes goroutines about a million times, which is much cheaper on one thread.
func TestMain(m *testing.M) {
	runtime.GOMAXPROCS(1)
	debug.SetGCPercent(400)
	m.Run()
}

type message struct {
	Title, Text string
	Alarms      []alarm.View
}

// inbox collects the notifications sent to receivers.
type inbox struct {
	mu  sync.Mutex // guards the following field
	all []message
}

func (i *inbox) add(m message) {
	i.mu.Lock()
	defer i.mu.Unlock()
	i.all = append(i.all, m)
}

func (i *inbox) drain() (all []message) {
	i.mu.Lock()
	defer i.mu.Unlock()
	all, i.all = i.all, nil
	return all
}

func describeAlarm(v alarm.View) string {
	return strings.TrimSpace(v.State + " " + v.Condition + " " + v.Subject.Name)
}

// expect advances time by within, and requires exactly the given notifications to arrive.
func (i *inbox) expect(t *testing.T, within time.Duration, want ...string) []message {
	t.Helper()
	faketime.Pass(within)
	all := i.drain()
	var got []string
	for _, m := range all {
		got = append(got, st.Join(m.Alarms, describeAlarm))
	}
	st.Equal(t, "messages", got, want)
	if t.Failed() {
		t.FailNow()
	}
	return all
}

// fixture holds the services of a standalone node that has the receiver "ops".
type fixture struct {
	inbox

	t         *testing.T
	dir       string
	naming    *naming.Service
	lags      *config.Lags
	db        *persistence.DB
	sla       *sla.Service
	alarms    *alarm.Service
	stop      func()
	configure func(*alarm.Options)
	source    func() []alarm.Finding

	retired, unreachable atomic.Bool
}

// newFixture starts a node and returns half a second out of phase with its tickers. Call it in fake
// time.
func newFixture(t *testing.T) *fixture {
	t.Helper()
	registry, err := naming.New(naming.Options{})
	st.Must(t, err)
	l := &fixture{t: t, dir: t.TempDir(), naming: registry, lags: new(config.Lags), configure: func(*alarm.Options) {}}
	l.start()
	t.Cleanup(func() { l.stop() })
	l.saveReceiver(alarm.Receiver{Name: "ops", Language: "en"}, notify.Webhook)
	return l
}

func (l *fixture) saveReceiver(r alarm.Receiver, kind string) {
	r.Target = notify.Target{Type: kind, URL: "http://localhost"} // never dialed; see send
	st.Must(l.t, l.alarms.SaveReceiver(l.t.Context(), r))
}

func (l *fixture) send(_ context.Context, _ *notify.Target, m notify.Message) error {
	if l.unreachable.Load() {
		return errors.New("unreachable")
	}
	views, _ := m.Alarms.([]alarm.View)
	l.add(message{m.Title, m.Text, views})
	return nil
}

func (l *fixture) start() {
	t, log, self := l.t, slog.New(slog.DiscardHandler), peers.Alone("node")
	ctx, cancel := context.WithCancel(t.Context())
	var err error
	l.db, err = persistence.Open(filepath.Join(l.dir, "db"))
	st.Must(t, err)
	store := records.Store{Store: store.Plain(l.db), Log: log}
	l.sla, err = sla.New(ctx, sla.Options{
		Naming: l.naming, Timings: new(sla.Timings), Store: store, Peers: self, File: filepath.Join(l.dir, "sla"), Log: log,
		Exempt: func(naming.Key) bool { return l.retired.Load() }, Majority: func() bool { return true },
	})
	st.Must(t, err)
	o := alarm.Options{
		SLA: l.sla, Lags: l.lags, Send: l.send, Store: store, Peers: self, File: filepath.Join(l.dir, "alarms"), Log: log,
		Certificates: func() []*x509.Certificate { return nil }, Self: func() nodes.State { return nodes.State{} },
		Owner: func(k naming.Key) (string, string) { return "ann", "team-" + k.Service },
	}
	l.configure(&o)
	l.alarms, err = alarm.New(ctx, o)
	st.Must(t, err)
	if l.source != nil {
		l.alarms.Watch(l.source)
	}
	var loops sync.WaitGroup
	for _, loop := range []func(context.Context) error{l.sla.Run, l.alarms.Run} {
		loops.Go(func() { _ = loop(ctx) })
		faketime.Pass(time.Second / 4) // offset the tickers so that their order is deterministic
	}
	l.stop = func() {
		cancel()
		loops.Wait()
		_ = l.db.Close()
		faketime.Pass(time.Second / 2)
	}
}

// closeDatabase closes the database, so that its timers do not run through days of fake time.
func (l *fixture) closeDatabase() { st.Must(l.t, l.db.Close()) }

func key(name string) naming.Key { return st.Service("public", name) }
func ip(n int) string            { return fmt.Sprint("10.0.0.", n) }

type health int

const (
	healthy health = iota
	unhealthy
	disabled
	deregistered
)

// setInstances sets the health of a service's instances in the range [from, to).
func (l *fixture) setInstances(name string, from, to int, h health) {
	for n := from; n < to; n++ {
		id := name + "_" + ip(n)
		if h == deregistered {
			l.naming.Disconnect(id, false)
			continue
		}
		l.naming.Connect(id, ip(n))
		st.Must(l.t, l.naming.Publish(id, key(name), []naming.Registration{
			{IP: ip(n), Port: 80, Cluster: "DEFAULT", Weight: 1, Healthy: h != unhealthy, Enabled: h != disabled},
		}))
	}
}

// setFirstInstance sets the health of each service's first instance, and waits for the next SLA
// sample.
func (l *fixture) setFirstInstance(h health, names ...string) {
	for _, name := range names {
		l.setInstances(name, 0, 1, h)
	}
	faketime.Pass(time.Second)
}

func (l *fixture) report(name string) sla.Report { return l.sla.Report(l.t.Context(), key(name)) }
