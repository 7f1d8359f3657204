package rollout_test

import (
	"context"
	"maps"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/config"
	"github.com/pharos-registry/pharos/service/governance/rollout"
	"github.com/pharos-registry/pharos/service/naming"
	st "github.com/pharos-registry/pharos/service/servicetest"
)

const oldContent, newContent = "pool: 20", "pool: 0"

// fleet is a shop whose applications fetch each change.
type fleet struct {
	*shop

	author   auth.Viewer
	pathless bool
	to       string              // the clients that the user names
	reaction string              // a step such as "break", for each host that receives the new content
	only     string              // if set, only this host reacts
	received map[string][]string // the content that each host has fetched since its start
}

func newFleet(t *testing.T) *fleet {
	t.Helper()
	return &fleet{shop: newShop(t), received: map[string][]string{}}
}

func (f *fleet) served(host string) string {
	text, err := f.Config.Read(f.t.Context(), ordersConfig(), host, "", "")
	st.Must(f.t, err)
	return string(text.Content)
}

func (f *fleet) fetch() {
	for _, host := range slices.Sorted(maps.Keys(f.waiters)) {
		f.waiters[host].Cancel()
		f.Config.Lags().Caught(*listener(host).Client(), ordersConfig())
		f.waiters[host] = new(config.Waiter)
		f.Config.Cache().WatchAny(f.waiters[host], ordersConfig(), listener(host))
		content, earlier := f.served(host), append([]string{oldContent}, f.received[host]...)
		if content == earlier[len(earlier)-1] {
			continue
		}
		f.act("read", host)
		f.received[host] = append(f.received[host], content)
		if content == newContent && f.reaction != "" && (f.only == "" || f.only == host) {
			f.act(f.reaction, host)
		}
	}
}

// ship starts an automatic rollout with five stages of 30 seconds.
func (f *fleet) ship() {
	r := guard("back")
	r.Seconds = 150
	if f.pathless {
		r.HealthPath, r.HealthPort = nil, nil
	}
	r.User = f.author.User
	target, err := f.configs.ResolveTarget(f.t.Context(), ordersConfig(), "count:auto,"+f.to, r)
	st.Must(f.t, err)
	_, err = f.configs.Publish(f.t.Context(), ordersConfig(), target, r, f.author, func(ctx context.Context) (*config.Published, error) {
		return f.Config.PublishExpecting(ctx, config.Publish{Key: ordersConfig(), Content: newContent, BetaIPs: target}, config.ExpectAny)
	})
	st.Must(f.t, err)
}

// run is like play, with the steps of operators.
func (f *fleet) run(script string) {
	for step := range strings.SplitSeq(script, ", ") {
		switch verb, rest, _ := strings.Cut(step, " "); verb {
		case "wait":
			d, err := time.ParseDuration(rest)
			st.Must(f.t, err)
			for range d / time.Second {
				f.play("wait 1s", nil)
				f.fetch()
			}
		case "publish":
			f.Publish(ordersConfig(), rest)
		case "beta": // as the Nacos API does
			st.Must(f.t, f.Config.Publish(f.t.Context(), config.Publish{Key: ordersConfig(), Content: rest, BetaIPs: "a"}))
		case "abort":
			st.Must(f.t, f.Config.RemoveBeta(f.t.Context(), ordersConfig(), config.Author{}))
		case "to":
			f.to = rest
		case "pathless":
			f.pathless = true
		case "halt":
			st.Must(f.t, f.configs.Halt(f.t.Context(), ordersConfig()))
		default:
			f.play(step, f.ship)
		}
		f.fetch()
	}
}

func (f *fleet) status() *rollout.ConfigStatus {
	return f.configs.Status(f.t.Context(), ordersConfig(), auth.Viewer{})
}

func (f *fleet) alarms() (n int) {
	f.configs.Stopped(func(service.Subject, rollout.Stop, string) { n++ })
	return n
}

func (f *fleet) exposed() string {
	hosts := slices.Sorted(maps.Keys(f.received))
	return strings.Join(slices.DeleteFunc(hosts, func(host string) bool { return !slices.Contains(f.received[host], newContent) }), " ")
}

func TestAutomaticRolloutPromotesOnlyWithEvidence(t *testing.T) {
	const promoted, back = "promoted ", "rolledBack failing"
	for _, tt := range []struct{ name, reaction, only, script, want, exposed string }{
		{name: "good", script: "roll", want: promoted, exposed: "a b c"},
		{name: "new leaders", script: "roll, wait 20s, elect, wait 45s, elect", want: promoted},
		{name: "rolling restart", script: "roll, wait 5s, stop a, read a, wait 40s, start a, stop b, wait 40s, start b", want: promoted},
		{name: "rolling update", script: "roll, wait 5s, start d, stop a, wait 20s, start e, stop b, wait 20s, start f, stop c", want: promoted},
		{name: "rolling update by SIGKILL", script: "roll, wait 140s, start d, kill a, wait 9s, start e, kill b, wait 9s, start f, kill c", want: promoted},
		{name: "canary scaled in", script: "roll, wait 15s, stop a", want: promoted},
		{name: "scaling at 100%", script: "roll, wait 140s, kill c, wait 2m, read d, wait 40s, start d", want: promoted},
		{name: "shared outage", script: "roll, wait 5s, break a b c, wait 2m, repair a b c", want: promoted},
		{name: "earlier failure of one instance", script: "sicken a, roll", want: promoted},
		{name: "script that reads the config", script: "read x, kill x, wait 1s, roll" + strings.Repeat(", wait 1m, read x, kill x", 12), want: promoted},
		{name: "instance that does not listen", script: "read d, register d, roll", want: promoted, exposed: "a b c"},
		{name: "HTTP canary killed and replaced", script: "roll, start d, wait 7s, vanish a, break a, wait 15s, sicken a, wait 15s, kill a", want: promoted},
		{name: "one brief failure", script: "roll, wait 15s, break a, wait 3s, repair a", want: promoted},
		{name: "resumed after scaling in", script: "roll, stop a, wait 7m, roll", want: promoted},
		{name: "resumed", script: "break a b c, roll, wait 1m, repair a b c, roll", want: promoted},

		{name: "health path", reaction: "break", script: "roll", want: back, exposed: "a"},
		{name: "hanging health path", reaction: "stall", script: "roll", want: back, exposed: "a"},
		{name: "crash", reaction: "kill", script: "roll", want: back, exposed: "a"},
		{name: "crash and slow restart", reaction: "kill", script: "roll, wait 2s, read a, wait 3m, kill a", want: back, exposed: "a"},
		{name: "crash and replacement", reaction: "kill", script: "roll, wait 2s, start d", want: back, exposed: "a"},
		{name: "intermittent failure", script: "roll" + strings.Repeat(", break a, wait 6s, repair a, wait 2s", 3), want: back, exposed: "a"},
		{name: "rare brief failures", script: "roll" + strings.Repeat(", wait 25s, break a, wait 3s, repair a, wait 1m", 2), want: back, exposed: "a"},
		{name: "quick restarts without a path", script: "pathless, roll" + strings.Repeat(", wait 6s, vanish a, wait 2s, listen a", 2), want: back, exposed: "a"},
		{name: "HTTP crash and replacement", script: "roll, vanish a, break a, wait 2s, start d", want: back, exposed: "a"},
		{name: "shared config", reaction: "break", only: "billing-1", script: "start billing-1 billing-2, roll", want: back, exposed: "a billing-1"},
		{name: "service that starts later", reaction: "break", only: "billing-1", script: "roll, wait 25s, start billing-1", want: back, exposed: "a billing-1"},
		{name: "one later instance fails", reaction: "break", only: "c", script: "roll", want: back},
		{name: "one later instance crashes", reaction: "kill", only: "c", script: "roll", want: back},
		{name: "failure at 100%", script: "roll, wait 145s, break a b c", want: back},
		{name: "restarted canary cannot start", script: "roll, wait 5s, stop a, wait 5s, read a, wait 20s, kill a", want: back, exposed: "a"},
		{name: "rollback by a user", script: "roll, wait 5s, abort", want: "rolledBack ", exposed: "a"},

		{name: "crash on refresh only", reaction: "kill", script: "roll, wait 2s, start a", want: "paused crashed", exposed: "a"},
		{name: "clean shutdown", reaction: "stop", script: "roll", want: "paused left", exposed: "a"},
		{name: "later clean shutdowns", script: "roll, wait 15s, stop a, wait 80s, stop b", want: "paused left", exposed: "a b"},
		{name: "a whole service shuts down", script: "start billing-1, roll, wait 15s, stop billing-1", want: "paused left", exposed: "a billing-1"},
		{name: "one later instance shuts down", reaction: "stop", only: "c", script: "roll", want: "paused left"},
		{name: "status 503 everywhere", script: "break a b c, roll", want: "paused health_path", exposed: "a"},
		{name: "named client without an instance", script: "stop a b c, listen x y, wait 1s, to x, roll", want: "paused no_instance", exposed: "x"},
		{name: "unmatched canary crashes", reaction: "kill", script: "stop a b c, listen x y, wait 1s, to x, roll", want: "paused no_canary", exposed: "x"},
		{name: "new pods cannot start", script: "roll, wait 135s" + strings.Repeat(", read d, wait 5s, kill d, wait 5s", 2) + strings.Repeat(", wait 2m, read d, kill d", 3), want: "paused unregistered"},
		{name: "a colleague publishes", script: "roll, wait 145s, publish size: 1", want: "paused outdated"},
		{name: "content replaced", script: "roll, wait 25s, beta pool: 1", want: "paused changed", exposed: "a"},
		{name: "narrowed", script: "roll, wait 140s, beta " + newContent, want: "paused changed"},
		{name: "paused by a user", script: "roll, wait 5s, halt", want: "paused operator", exposed: "a"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f := newFleet(t)
				f.reaction, f.only = tt.reaction, tt.only
				f.run(tt.script + ", wait 9m")
				p := f.status().Progress
				st.Equal(t, "outcome", p.State+" "+p.Reason, tt.want)
				st.Equal(t, "promoted", f.Config.MD5(ordersConfig(), "") == config.Digest(newContent), tt.want == promoted)
				st.Equal(t, "suggested path", f.status().Suggested != nil, !f.pathless)
				if tt.exposed != "" {
					st.Equal(t, "hosts that received the new version", f.exposed(), tt.exposed)
				}
			})
		})
	}
}

func TestRollbackEndsWhenTheCanaryHasRecovered(t *testing.T) {
	for _, ending := range []string{"repair a", "kill a, start d", "stop a", "halt"} {
		t.Run(ending, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f := newFleet(t)
				f.run("roll, break a, wait 25s, elect, wait 5m")
				st.Equal(t, "fetched content", f.received, map[string][]string{"a": {newContent, oldContent, oldContent + "\n", oldContent}})
				s := f.status()
				st.Equal(t, "status", []any{s.State, s.Recovery.Addresses, s.Recovery.Repair, s.Health.Canary.Failed, f.alarms()}, []any{"back", "a", "sent", 1, 1})
				f.run(ending + ", wait 10s")
				st.Equal(t, "recovering, and alarms", []any{f.status().Recovery != nil, f.alarms()}, []any{false, 0})
			})
		})
	}
}

func TestRollbackNamesTheKeysThatJavaClientsKeep(t *testing.T) {
	for _, tt := range []struct{ name, script, then, want string }{
		{"by the guard", "publish size: 1, roll, break a, wait 25s, elect, repair a", "publish size: 2", "pool at a"},
		{"by a user", "publish size: 1, roll, wait 5s, abort", "beta size: 2", "pool at a"},
		{"no added key", "roll, break a, wait 25s, repair a", "wait 1s", ""},
		{"promotion", "publish size: 1, roll, wait 3m", "wait 1s", ""},
	} {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f := newFleet(t)
				describe := func(w service.Warning) string { return w.Params["keys"] + " at " + w.Params["addresses"] }
				f.run(tt.script + ", wait 2m")
				st.Equal(t, "warnings", st.Join(f.status().Warnings, describe), tt.want)
				f.run(tt.then + ", wait 3s")
				st.Equal(t, "warnings after the next change", len(f.status().Warnings), 0)
			})
		})
	}
}

func TestRepairServesOnlyEqualValuesAndYields(t *testing.T) {
	for _, tt := range []struct{ name, content, then, want string }{
		{"YAML", "a: 1", "wait 14s", "a: 1\n"},
		{"block scalar", "a: |\n  x", "wait 1s", "\na: |\n  x"},
		{"unchanged publish", "a: 1", "publish a: 1", "a: 1\n"},
		{"deadline", "a: 1", "wait 16s", "a: 1"},
		{"publish", "a: 1", "publish a: 2", "a: 2"},
		{"rollout", "a: 1", "beta a: 3, abort", "a: 1"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f := newFleet(t)
				f.run("publish " + tt.content)
				n, err := f.configs.Repair(t.Context(), ordersConfig(), false)
				st.Must(t, err)
				st.Equal(t, "clients, and content of others", []any{n, f.served("x")}, []any{3, tt.content})
				f.run(tt.then)
				st.Equal(t, "content", f.served("a"), tt.want)
			})
		})
	}
	synctest.Test(t, func(t *testing.T) {
		f := newFleet(t)
		for name, p := range map[string]config.Publish{
			"invalid.yaml": {Content: "a: ["}, "plain.txt": {Content: "a"}, "cipher-a.properties": {Content: "YQ=="}, "key.properties": {Content: "YQ==", EncryptedKey: "k"},
		} {
			p.Key = st.Config("", name)
			st.Must(t, f.Config.Publish(t.Context(), p))
			_, err := f.configs.Repair(t.Context(), p.Key, false)
			st.Refused(t, name, err, service.BadParam)
		}
	})
}

func TestWarningsFollowTheVerdict(t *testing.T) {
	for _, tt := range []struct{ before, after, want string }{
		{"wait 1s", "wait 12s", "healthy  "},
		{"wait 1s", "wait 1s", "unknown too_early health_unknown"},
		{"wait 1s", "kill a, wait 2s, read a, wait 20s", "failing failing canary_failing"},
		{"wait 1s", "wait 12s, stop a, wait 2s", "unknown no_canary canary_absent"},
		{"break a b c", "wait 12s", "unknown health_path health_path_failing"},
		{"start billing-1", "wait 12s", "healthy  services_without_canary"},
	} {
		synctest.Test(t, func(t *testing.T) {
			s := newShop(t)
			s.play(tt.before+", roll, "+tt.after, func() { st.Must(t, s.rollConfig("a", guard("back"), auth.Viewer{})) })
			h := s.configs.Status(t.Context(), ordersConfig(), auth.Viewer{}).Health
			keys := st.Join(s.configs.Warnings(t.Context(), ordersConfig(), "beta", auth.Viewer{}), func(w service.Warning) string { return w.Key })
			st.Equal(t, tt.before+", roll, "+tt.after, h.Verdict+" "+h.Reason+" "+keys, tt.want)
		})
	}
}

func TestGuardDoesNotProbeThePortOfAnotherNamespace(t *testing.T) {
	for resource, want := range map[string]string{"public:*:*": "paused health_path", "*:*:*": "rolledBack failing"} {
		synctest.Test(t, func(t *testing.T) {
			f, k := newFleet(t), orders()
			f.author, f.reaction, k.Namespace = f.cluster.User("rw", resource), "break", "other"
			f.Naming.Connect("neighbor", "a")
			st.Must(t, f.Naming.Publish("neighbor", k, []naming.Registration{{Key: k, IP: "a", Port: 81, Cluster: naming.DefaultCluster, Ephemeral: true}}))
			f.run("to a, roll, wait 1m")
			p := f.status().Progress
			st.Equal(t, resource, p.State+" "+p.Reason, want)
		})
	}
}
