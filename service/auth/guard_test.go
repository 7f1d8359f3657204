package auth

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/pharos-registry/pharos/persistence"
)

// randomFleet is a set of random accounts, and of clients that have used them.
type randomFleet struct {
	*recordService

	random  *rand.Rand
	users   []string
	clients map[string]*fleetClient // by principal name
}

// fleetClient holds what a client needs to send its requests again.
type fleetClient struct {
	credential string // a login token, or the secret of a named token
	requests   []useKey
}

func pick[T any](random *rand.Rand, choices ...T) T { return choices[random.IntN(len(choices))] }

func (f *randomFleet) role() string { return pick(f.random, "red", "green", "blue") }

func (f *randomFleet) permission() Permission {
	resource := pick(f.random, "dev", "prod", "*") + ":" + pick(f.random, "G", "*") + ":" +
		pick(f.random, "*", "config/*", "config/a*", "config/b", "naming/*", "discovery/*", "discovery/a1")
	return Permission{resource, pick(f.random, "r", "w", "rw")}
}

func newRandomFleet(t *testing.T, seed uint64) *randomFleet {
	t.Helper()
	ctx := t.Context()
	f := &randomFleet{recordService: openRecordService(t, Options{}), random: rand.New(rand.NewPCG(seed, 0)), clients: map[string]*fleetClient{}}
	importer, hash := Importer{f.Service}, cheapHash(t, password)
	for range 8 {
		p := f.permission()
		f.apply(t, persistence.AddPermission{Role: f.role(), Resource: p.Resource, Action: p.Action})
	}
	for i := range 3 {
		app, person := fmt.Sprint("app", i), fmt.Sprint("person", i)
		secret := f.createApp(t, app, f.permission(), f.permission())
		requireNoError(t, importer.User(ctx, person, hash, false))
		f.apply(t, persistence.AddRole{Role: f.role(), User: app}, persistence.AddRole{Role: AdminRole, User: person})
		token, _, err := f.CreateToken(ctx, person, NamedToken{Name: "ci", Scope: []Permission{f.permission(), f.permission(), f.permission()}}, time.Hour)
		requireNoError(t, err)
		f.apply(t, persistence.AddRole{Role: f.role(), User: person}, persistence.AddRole{Role: f.role(), User: person})
		if i > 0 {
			f.apply(t, persistence.RemoveRole{Role: AdminRole, User: person})
		}
		f.users = append(f.users, app, person)
		f.addClient(app, f.loginToken(t, app, secret))
		f.addClient(person, f.loginToken(t, person, password))
		f.addClient(principalName(person, "ci"), token)
	}
	return f
}

// addClient sends random requests as an account, unless it chooses to leave the account unused.
func (f *randomFleet) addClient(name, credential string) {
	if f.random.IntN(5) == 0 {
		return
	}
	c := &fleetClient{credential: credential}
	for range 6 {
		r := Resource{Namespace: pick(f.random, "dev", "prod"), Group: pick(f.random, "G", "H"), Kind: pick(f.random, Config, Discovery), Name: pick(f.random, "a1", "a2", "b")}
		k, outcome := useKey{resource: r, action: pick(f.random, Read, Write)}, Allowed
		if f.Authorize(name, r, k.action) != nil {
			outcome = Denied
		}
		f.NoteRequest(name, r, k.action, Channel{}, outcome)
		c.requests = append(c.requests, k)
	}
	f.clients[name] = c
}

// apply writes ops as Nacos's endpoints do, without the guard.
func (f *randomFleet) apply(t *testing.T, ops ...persistence.Op) {
	t.Helper()
	for _, op := range ops {
		var err error
		switch op := op.(type) {
		case persistence.RemoveUser:
			err = f.removeName(t.Context(), op.Name)
		case persistence.UpdatePassword:
			err = f.setPassword(t.Context(), op.Name, cheapHash(t, "another password"), false)
		default:
			_, err = f.commitAll(t.Context(), []persistence.Op{op})
		}
		requireNoError(t, err)
	}
}

func (f *randomFleet) randomOp() persistence.Op {
	user, p := pick(f.random, f.users...), f.permission()
	switch n, grants := f.random.IntN(12), f.Permissions("", false); {
	case n == 0:
		return persistence.RemoveUser{Name: user, Roles: true}
	case n == 1:
		return persistence.UpdatePassword{Name: user}
	case n == 2:
		return persistence.RemoveRole{Role: f.role()}
	case n < 5:
		return persistence.RemoveRole{Role: pick(f.random, f.role(), f.role(), AdminRole), User: user}
	case n == 5:
		return persistence.AddRole{Role: f.role(), User: user}
	case n < 8 || len(grants) == 0:
		return persistence.AddPermission{Role: f.role(), Resource: p.Resource, Action: p.Action}
	default:
		return persistence.RemovePermission(pick(f.random, grants...))
	}
}

// results returns whether each request of each client would succeed now. It leaves no trace of use.
func (f *randomFleet) results() map[string][]bool {
	all := map[string][]bool{}
	for name, c := range f.clients {
		d := f.snapshots.Load()
		isValid := d.findToken(c.credential, time.Now().UnixMilli()) != nil
		if !IsNamed(c.credential) {
			isValid = f.accepts(c.credential)
		}
		for _, k := range c.requests {
			all[name] = append(all[name], isValid && f.Authorize(name, k.resource, k.action) == nil)
		}
	}
	return all
}

func TestGuardNamesExactlyTheClientsThatWouldBeDenied(t *testing.T) {
	t.Parallel()
	var harmless, harmful int
	for seed := range uint64(40) {
		f := newRandomFleet(t, seed)
		if seed%2 == 0 { // the guard then has only the stored records, as after a restart
			f.storeUses(t.Context())
			f.requests.forget(anyAccount)
		}
		for range 5 {
			var ops []persistence.Op
			for range 1 + f.random.IntN(3) {
				ops = append(ops, f.randomOp())
			}
			var named, denied []string
			for _, c := range f.assess(t.Context(), &AccessChange{Ops: ops}).clients {
				named = append(named, c.Name)
			}
			before := f.results()
			f.apply(t, ops...)
			after := f.results()
			for _, name := range slices.Sorted(maps.Keys(before)) {
				for i, wasAllowed := range before[name] {
					if wasAllowed && !after[name][i] {
						denied = append(denied, name)
						break
					}
				}
				if f.clients[name].logInAgain(t, f, name, ops) {
					delete(f.clients, name)
				}
			}
			slices.Sort(named)
			if !slices.Equal(named, denied) {
				t.Fatalf("seed %d, %#v: the guard names %q, but %q are denied", seed, ops, named, denied)
			}
			if len(denied) == 0 {
				harmless++
			} else {
				harmful++
			}
		}
	}
	if min(harmless, harmful) < 40 {
		t.Errorf("the changes are one-sided: %d harmless, %d harmful", harmless, harmful)
	}
}

// logInAgain gives the client the password that ops have set, as a redeployment would. It reports whether
// the account is gone instead.
func (c *fleetClient) logInAgain(t *testing.T, f *randomFleet, name string, ops []persistence.Op) (isGone bool) {
	t.Helper()
	if slices.Contains(ops, persistence.Op(persistence.UpdatePassword{Name: name})) {
		c.credential = f.loginToken(t, name, "another password")
	}
	return f.hashOf(Person(name)) == ""
}

func TestPasswordChangeIsGuardedUnlessItIsTheCallersOwn(t *testing.T) {
	s, ctx := withDeveloper(t), t.Context()
	s.NoteRequest("li", configIn("dev", "a"), Read, Channel{}, Allowed)
	requireNoError(t, s.SetPassword(ctx, "root", "li", password)) // unchanged
	requireKey(t, s.SetPassword(ctx, "root", "li", "second password"), KeyAccessInUse)
	if s.loginToken(t, "li", password) == "" {
		t.Fatal("a refused change has ended the password")
	}
	var warning string
	requireNoError(t, s.SetPassword(WithWarnings(ctx, func(text string) { warning = text }), "li", "li", "second password"))
	if !strings.HasPrefix(warning, "this change cuts off user li (last used ") {
		t.Errorf("warning = %q", warning)
	}
}

func TestRevocationProceedsAndNamesTheToken(t *testing.T) {
	s := withDeveloper(t)
	var warnings []string
	ctx := WithWarnings(t.Context(), func(text string) { warnings = append(warnings, text) })
	createReadToken(t, s, "li", "unused", time.Hour)
	secret := createReadToken(t, s, "li", "ci", time.Hour)
	s.accepts(secret)
	for _, name := range []string{"unused", "ci"} {
		requireNoError(t, s.RevokeToken(ctx, Viewer{}, "li", name))
	}
	if len(warnings) != 1 || !strings.Contains(warnings[0], "cuts off token ci of li") || s.accepts(secret) {
		t.Errorf("warnings = %q", warnings)
	}
}
