package rollout_test

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"net/url"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/base/records"
	"github.com/pharos-registry/pharos/service/base/store"
	"github.com/pharos-registry/pharos/service/config"
	"github.com/pharos-registry/pharos/service/governance/rollout"
	"github.com/pharos-registry/pharos/service/governance/usage"
	"github.com/pharos-registry/pharos/service/naming"
	"github.com/pharos-registry/pharos/service/naming/health"
	st "github.com/pharos-registry/pharos/service/servicetest"
)

func ordersConfig() config.Key { return st.Config("", "orders.yaml") }

// shop is one node with applications that register and listen to a config as SDKs do.
type shop struct {
	*st.Node

	t        *testing.T
	cluster  *st.Cluster
	services *rollout.Service
	configs  *rollout.Configs
	queries  *usage.Queries
	waiters  map[string]*config.Waiter
	resign   func()

	mu        sync.Mutex // guards the following fields
	connected map[string]bool
	down      map[string]bool // the addresses whose health path fails
	slow      map[string]bool // the addresses whose health path times out
	protected map[string]bool // the addresses whose health path requires credentials
}

type listener string

func (listener) Changed(*config.Key)     {}
func (l listener) Viewer() config.Viewer { return config.Viewer{IP: string(l)} }

func newShop(t *testing.T) *shop {
	t.Helper()
	return newShopAmong(t, 1)
}

// newShopAmong returns a shop in a cluster whose other nodes respond to no rollout query.
func newShopAmong(t *testing.T, nodes int) *shop {
	t.Helper()
	c, log := st.New(t, nodes), slog.New(slog.DiscardHandler)
	s := &shop{
		Node: c.Nodes[0], t: t, cluster: c, queries: usage.NewQueries(), resign: func() {},
		waiters: map[string]*config.Waiter{}, connected: map[string]bool{}, down: map[string]bool{}, slow: map[string]bool{},
		protected: map[string]bool{},
	}
	store := records.Store{Store: store.Plain(c.DB), Log: log}
	var err error
	s.services, err = rollout.New(t.Context(), rollout.Options{
		Store: store, Naming: s.Naming, Peers: s.Peers, Leads: func() bool { return true }, Probe: s.probe, Auth: c.Auth,
	})
	st.Must(t, err)
	s.configs, err = rollout.NewConfigs(t.Context(), s.services, rollout.ConfigOptions{
		Store: store, Configs: s.Config, Listeners: s.Listeners, Auth: c.Auth,
		Usage: usage.New(usage.Options{Queries: s.queries, Peers: s.Peers, Naming: s.Naming, Log: log}),
		Connected: func() map[string]bool {
			s.mu.Lock()
			defer s.mu.Unlock()
			return maps.Clone(s.connected)
		},
	})
	st.Must(t, err)
	c.Start()
	s.Publish(ordersConfig(), "pool: 20")
	s.play("elect, start a b c, wait 5s", nil)
	return s
}

func (s *shop) probe(_ context.Context, t *health.Target) health.Result {
	s.mu.Lock()
	defer s.mu.Unlock()
	host, ok := strings.CutSuffix(t.Address, ":81")
	if s.slow[host] {
		return health.Unreachable(&url.Error{Err: context.DeadlineExceeded})
	}
	if s.protected[host] {
		return health.Result{Verdict: health.Hard, Err: errors.New("returned status 401")}
	}
	if !ok || t.Path != "/health" || s.down[host] {
		return health.Result{Verdict: health.Soft, Err: errors.New("returned status 503")}
	}
	return health.Result{Verdict: health.Pass}
}

func (l listener) Client() *config.Client {
	return &config.Client{Address: string(l) + ":1000", IP: string(l), Transport: "grpc", Agent: "Nacos-Java-Client:v3.0.3"}
}

func (s *shop) set(flags map[string]bool, host string, on bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	flags[host] = on
}

// serviceAt returns the service of a host, which is orders unless the host is named like billing-1.
func serviceAt(host string) naming.Key {
	k := orders()
	if name, _, ok := strings.Cut(host, "-"); ok {
		k.Service = name
	}
	return k
}

func (s *shop) act(verb, host string) {
	in := naming.Registration{Key: serviceAt(host), IP: host, Port: 80, Cluster: naming.DefaultCluster, Weight: 1, Healthy: verb != "sicken", Enabled: true, Ephemeral: true}
	switch verb {
	case "read":
		s.set(s.connected, host, true)
		s.queries.Config(ordersConfig(), host, "", "")
	case "listen":
		s.act("read", host)
		s.waiters[host] = new(config.Waiter)
		s.Config.Cache().WatchAny(s.waiters[host], ordersConfig(), listener(host))
	case "start":
		s.act("listen", host)
		s.act("register", host)
	case "register":
		s.Naming.Connect(host, host)
		s.act("heal", host)
	case "heal", "sicken":
		st.Must(s.t, s.Naming.Publish(host, in.Key, []naming.Registration{in}))
	case "double": // a second instance at the same address
		second := in
		second.Port = 8080
		st.Must(s.t, s.Naming.Publish(host, in.Key, []naming.Registration{in, second}))
	case "stop":
		st.Must(s.t, s.Naming.Withdraw(s.t.Context(), host, &in))
		s.act("kill", host)
	case "kill":
		s.act("vanish", host)
		s.Naming.Disconnect(host, false)
	case "vanish": // like an HTTP client, whose instance stays until it expires
		if w := s.waiters[host]; w != nil {
			w.Cancel()
			delete(s.waiters, host)
		}
		s.set(s.connected, host, false)
	case "stall", "resume":
		s.set(s.slow, host, verb == "stall")
	case "protect", "permit":
		s.set(s.protected, host, verb == "protect")
	case "break", "repair":
		s.set(s.down, host, verb == "break")
	default:
		s.t.Fatalf("unknown step %q", verb)
	}
}

// play performs comma-separated steps. The step "roll" calls roll, and "elect" restarts the leader's work.
func (s *shop) play(script string, roll func()) {
	for step := range strings.SplitSeq(script, ", ") {
		switch verb, rest, _ := strings.Cut(step, " "); verb {
		case "roll":
			roll()
		case "elect":
			s.resign()
			a, b := st.Go(s.t, s.services.Run), st.Go(s.t, s.configs.Run)
			s.resign = func() { a(); b() }
		case "wait":
			d, err := time.ParseDuration(rest)
			st.Must(s.t, err)
			<-time.After(d)
		default:
			for host := range strings.FieldsSeq(rest) {
				s.act(verb, host)
			}
		}
		synctest.Wait()
	}
}

func guard(action string) rollout.GuardRequest {
	return rollout.GuardRequest{Action: &action, HealthPath: new("/health"), HealthPort: new(81)}
}

func (s *shop) rollConfig(host string, r rollout.GuardRequest, author auth.Viewer) error {
	_, err := s.configs.Publish(s.t.Context(), ordersConfig(), host, r, author, func(ctx context.Context) (*config.Published, error) {
		return s.Config.PublishExpecting(ctx, config.Publish{Key: ordersConfig(), Content: "pool: 0", BetaIPs: host}, config.ExpectAny)
	})
	for host, w := range s.waiters { // the applications fetch the config, and listen again
		w.Cancel()
		s.Config.Lags().Caught(*listener(host).Client(), ordersConfig())
		s.act("listen", host)
	}
	return err
}

func (s *shop) state() string {
	return s.configs.Status(s.t.Context(), ordersConfig(), auth.Viewer{}).State
}

// The instance a is the canary.
func TestGuardActsOnlyIfTheCanaryIsToBlame(t *testing.T) {
	for _, tt := range []struct {
		name, script     string
		acts, configOnly bool
	}{
		{name: "healthy", script: "roll, wait 2m"},
		{name: "immediate crash", script: "roll, kill a", acts: true},
		{name: "later crash", script: "roll, wait 3m, kill a", acts: true},
		{name: "unhealthy", script: "roll, sicken a", acts: true},
		{name: "health path", script: "roll, break a", acts: true},
		{name: "brief failure", script: "roll, break a, wait 7s, repair a"},
		{name: "intermittent failure", script: "roll" + strings.Repeat(", break a, wait 6s, repair a, wait 2s", 3), acts: true},
		{name: "crash loop", script: "roll, wait 2s, kill a, start a, wait 4s, kill a, start a, wait 4s, kill a, start a", acts: true},
		{name: "new leader", script: "roll, kill a, wait 5s, elect", acts: true},
		{name: "another instance fails", script: "roll, kill b, sicken c"},
		{name: "shared crash", script: "roll, wait 5s, kill a b c, wait 15m, start b c, wait 5s, start a"},
		{name: "shared health failure", script: "roll, wait 5s, break a b c, wait 3m"},
		{name: "only the others recover", script: "roll, wait 5s, break a b c, wait 1m, repair b c", acts: true},
		{name: "graceful stop", script: "roll, wait 5s, stop a, wait 5m, elect"},
		{name: "rolling restart", script: "roll, wait 5s, stop a, wait 40s, start a, stop b, wait 40s, start b"},
		{name: "new addresses", script: "roll, wait 5s, start d, wait 2s, kill a, wait 40s, start e, kill b, wait 3m"},
		{name: "unhealthy replacement", script: "roll, wait 5s, stop a, wait 2m, start a, break a, wait 1m", acts: true},
		{name: "slow warm-up", script: "roll, wait 5s, stop a, wait 5s, break a, start a, wait 45s, repair a"},
		{name: "failure after the warm-up", script: "roll, wait 5s, stop a, wait 5s, start a, wait 3s, break a", acts: true},
		{name: "restarts without a warm-up", script: "roll, wait 5s, stop a, wait 5s, break a, start a, wait 30s, stop a, wait 5s, start a, wait 30s", acts: true},
		{name: "slow first response", script: "stall a b c, roll, wait 2s, break a, resume a b c", acts: true},
		{name: "earlier path failure and a second step", script: "break a, roll, wait 5s, roll", configOnly: true},
		{name: "wrong path", script: "break a b c, roll"},
		{name: "crash with a wrong path", script: "break a b c, roll, wait 2s, kill a", acts: true},
		{name: "earlier failure", script: "sicken a, roll", configOnly: true},
		{name: "earlier failure of the others", script: "sicken b c, roll, kill a", acts: true, configOnly: true},
		{name: "slow restart", script: "roll, wait 5s, kill a, wait 3s, read a, wait 2m, start a", configOnly: true},
		{name: "replacement exits", script: "roll, wait 5s, stop a, wait 5s, read a, wait 5s, kill a", acts: true, configOnly: true},
		{name: "replacement hangs", script: "roll, wait 5s, stop a, wait 5s, read a, wait 302s", acts: true, configOnly: true},
	} {
		script := tt.script + ", wait 14s"
		t.Run("config/"+tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := newShop(t)
				s.play(script, func() { st.Must(t, s.rollConfig("a", guard("back"), auth.Viewer{})) })
				st.Equal(t, "rolled back", s.state() == "back", tt.acts)
				st.Equal(t, "rollout removed", s.Config.MD5(ordersConfig(), "beta") == "", tt.acts)
			})
		})
		if tt.configOnly {
			continue
		}
		t.Run("service/"+tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s, g := newShop(t), guard("back")
				s.play(script, func() {
					_, err := s.services.SetRollout(t.Context(), ref(), rollout.ServiceRequest{
						Instances: new("a:80"), Share: new(10.0), Guard: g.Action, HealthPath: g.HealthPath, HealthPort: g.HealthPort,
					})
					st.Must(t, err)
				})
				st.Equal(t, "rolled back", s.services.Traffic(t.Context(), orders()).State == "back", tt.acts)
			})
		})
	}
}

// Only the node that removed an instance knows whether it deregistered or was lost.
func TestGuardDoubtsALossWhileANodeIsUnresponsive(t *testing.T) {
	for nodes, rollsBack := range map[int]bool{1: true, 2: false} {
		synctest.Test(t, func(t *testing.T) {
			s := newShopAmong(t, nodes)
			s.play("roll, wait 5s, kill a, wait 1m", func() { st.Must(t, s.rollConfig("a", guard("back"), auth.Viewer{})) })
			st.Equal(t, "rolled back", s.state() == "back", rollsBack)
		})
	}
}

func TestSecondRolloutInheritsNoGuardAndWarnsOfItsFailure(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newShop(t)
		alarms := func() (n int) {
			s.configs.Stopped(func(service.Subject, rollout.Stop, string) { n++ })
			return n
		}
		s.play("roll, kill a, wait 14s", func() { st.Must(t, s.rollConfig("a", guard("back"), auth.Viewer{})) })
		st.Equal(t, "alarms", alarms(), 1)
		for content, want := range map[string]int{"pool: 0": 1, "pool: 1": 0} {
			st.Equal(t, "warnings about "+content, len(s.configs.RolledBackWarnings(ordersConfig(), config.Digest(content))), want)
		}
		s.play("start a, wait 1m", nil)
		st.Equal(t, "later alarms", alarms(), 0)

		s.play("roll, kill a, wait 1h", func() { st.Must(t, s.rollConfig("a", rollout.GuardRequest{}, auth.Viewer{})) })
		st.Equal(t, "state", s.state(), "failing")
		st.Equal(t, "warnings", st.Join(s.configs.Warnings(t.Context(), ordersConfig(), "beta", auth.Viewer{}), func(w service.Warning) string { return w.Key }), "canary_failing")
	})
}

func TestRollbackRetainsItsReason(t *testing.T) {
	for _, tt := range []struct{ name, failure, resource, fault, pathError string }{
		{"health path", "break a", "public:*:*", "health_path", "returned status 503"},
		{"hidden service", "break a", "public:*:config/*", "health_path", ""},
		{"crash", "break a, wait 2s, kill a", "public:*:*", "lost", ""},
	} {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := newShop(t)
				s.play("roll, "+tt.failure+", wait 14s, repair a, elect", func() { st.Must(t, s.rollConfig("a", guard("back"), auth.Viewer{})) })
				stop := s.configs.Status(t.Context(), ordersConfig(), s.cluster.User("r", tt.resource)).Guard.Stopped
				st.Equal(t, "reason", []string{stop.Fault, stop.PathError}, []string{tt.fault, tt.pathError})
			})
		})
	}
}

func TestChangingARolloutKeepsItsGuardAndItsFailures(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newShop(t)
		s.play("roll, break a, wait 5s", func() { st.Must(t, s.rollConfig("a", guard("hold"), auth.Viewer{})) })
		again := func() { st.Must(t, s.rollConfig("a", rollout.GuardRequest{}, auth.Viewer{})) }
		s.play("roll, wait 14s", again)
		st.Equal(t, "state", s.state(), "held")
		s.play("roll, wait 1m", again)
		st.Equal(t, "state after an operator has continued", s.state(), "failing")
	})
}

func TestListenerWithoutAnInstanceIsUnguarded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newShop(t)
		s.play("listen nat, roll", func() { st.Must(t, s.rollConfig("nat", guard("back"), auth.Viewer{})) })
		h := s.configs.Status(t.Context(), ordersConfig(), auth.Viewer{}).Health
		st.Equal(t, "unguarded canaries and healthy others", []int{h.Canary.Unguarded, h.Others.Healthy}, []int{1, 3})
	})
}

func TestApproverAuthorizesTheHealthPath(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newShop(t)
		developer, lead := s.cluster.User("rw", "public:*:config/*"), s.cluster.User("rw", "public:*:*")
		publish := func(ctx context.Context) (*config.Published, error) {
			return s.Config.PublishExpecting(ctx, config.Publish{Key: ordersConfig(), Content: "pool: 0", BetaIPs: "a"}, config.ExpectAny)
		}
		proposal := s.Config.NewDryRunSet(func(context.Context, *config.Write) error { return nil })
		dry, _ := service.WithPlan(t.Context(), service.ForProposal, proposal)
		_, err := s.configs.Publish(dry, ordersConfig(), "a", guard("back"), developer, publish)
		st.Must(t, err)
		approve := func(by auth.Viewer) error {
			set := s.Config.NewSet("draft", "", config.Author{Approver: *by.User})
			set.Extras = proposal.Extras
			_, err := publish(set.Plan(t.Context()))
			st.Must(t, err)
			_, err = set.Apply(t.Context())
			return err
		}
		st.Refused(t, "an approver without the permission", approve(developer), service.Forbidden)
		st.Must(t, approve(lead))
		s.play("break a, wait 14s", nil)
		st.Equal(t, "state", s.state(), "back")
	})
}

func TestInvalidGuardsStartNoRollout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newShop(t)
		for what, r := range map[string]rollout.GuardRequest{
			"an unknown action":     {Action: new("x")},
			"a path without action": {HealthPath: new("/health")},
			"a URL":                 {Action: new("back"), HealthPath: new("http://127.0.0.1/health")},
			"a port without a path": {Action: new("back"), HealthPort: new(81)},
			"a large port":          {Action: new("back"), HealthPath: new("/"), HealthPort: new(1 << 16)},
		} {
			st.Refused(t, what, s.rollConfig("a", r, auth.Viewer{}), service.BadParam)
		}
		configsOnly := s.cluster.User("rw", "public:*:config/*")
		st.Refused(t, "a path on another team's service", s.rollConfig("a", guard("back"), configsOnly), service.Forbidden)
		status := s.configs.Status(t.Context(), ordersConfig(), configsOnly)
		st.Equal(t, "state and service", []string{status.State, status.Health.Instances[0].Service}, []string{"none", ""})
	})
}
