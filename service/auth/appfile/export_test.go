package appfile

import (
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/base/peers"
)

func config(name string) auth.Resource {
	return auth.Resource{Namespace: "prod", Group: "G", Kind: auth.Config, Name: name}
}

func discovery(name string) auth.Resource {
	return auth.Resource{Namespace: "prod", Group: "G", Kind: auth.Discovery, Name: name}
}

func observed(r auth.Resource, action auth.Action) auth.Use {
	return auth.Use{Resource: r, Action: action, Observed: 2}
}

// ordersFacts returns a server with the application orders and the person ann. Another role lets orders
// read the config "shared".
func ordersFacts(permissions string, uses ...auth.Use) *facts {
	app := auth.Application{Name: "orders"}
	for text := range strings.FieldsSeq(permissions) {
		resource, action, _ := strings.CutLast(text, "=")
		app.Permissions = append(app.Permissions, auth.Permission{Resource: resource, Action: action})
	}
	taken := map[string]bool{"orders": true, "ann": true}
	return &facts{
		applications: []auth.Application{app}, uses: map[string]auth.AccountUse{"orders": {Uses: uses}},
		allows: func(_ string, r auth.Resource, _ auth.Action) bool { return r.Name == "shared" },
		reserve: func(name string) bool {
			wasTaken := taken[strings.ToLower(name)]
			taken[strings.ToLower(name)] = true
			return !wasTaken
		},
	}
}

// export returns the text of an export, and what an apply would read from it.
func export(t *testing.T, f *facts, o Options) (string, *File) {
	t.Helper()
	o.IsMetadata = func(_, dataID string) bool { return dataID == "metadata" }
	text := newDocument(f, o).String()
	file, err := Parse(t.Context(), "f", text)
	if err != nil {
		t.Fatalf("%v in:\n%s", err, text)
	}
	return text, file
}

// expectPermissions compares the lines under the last application.
func expectPermissions(t *testing.T, f *facts, o Options, want string) {
	t.Helper()
	text, _ := export(t, f, o)
	_, got, _ := strings.CutLast(strings.ReplaceAll(text, "\n      ", "\n"), "permissions:")
	if strings.TrimSpace(got) != strings.TrimSpace(want) {
		t.Errorf("got:%s\nwant:%s", got, want)
	}
}

func TestApplicationCannotGrantItselfPermissions(t *testing.T) {
	f := ordersFacts("",
		observed(config("own"), auth.Read), observed(discovery("orders"), auth.Write), observed(discovery(""), auth.Read),
		observed(config("metadata"), auth.Write), observed(config("limits"), auth.Write), observed(config(""), auth.Read),
		observed(discovery(""), auth.Write), observed(auth.Resource{Fixed: "nacos/admin"}, auth.Write),
		observed(auth.Resource{Group: "G", Kind: auth.Naming, Name: "pay"}, auth.Write),
		auth.Use{Resource: config("console"), Action: auth.Read, Management: true, Observed: 2},
		auth.Use{Resource: config("denied"), Action: auth.Read, Denied: 2},
		auth.Use{Resource: config("denied-since"), Action: auth.Read, Observed: 1, Denied: 2},
		auth.Use{Resource: config("revoked"), Action: auth.Read, Observed: 1, Allowed: 2},
		auth.Use{Resource: config("shared"), Action: auth.Read, Allowed: 2})
	expectPermissions(t, f, Options{}, "")
	expectPermissions(t, f, Options{Observed: true}, `
- 'prod:G:config/metadata=w' # new
- 'prod:G:config/own=r' # new
- 'prod:G:config/shared=r' # new
- 'prod:G:discovery/*=r' # new, for a list of services
- 'prod:G:discovery/orders=w' # new
# - ':G:naming/pay=w' # management call
# - 'nacos/admin=w' # management call
# - 'prod:G:config/*=r' # the request covers all groups or names
# - 'prod:G:config/console=r' # management call
# - 'prod:G:config/denied=r' # denied
# - 'prod:G:config/denied-since=r' # denied
# - 'prod:G:config/limits=w' # config write
# - 'prod:G:config/revoked=r' # no longer allowed
# - 'prod:G:discovery/*=w' # the request covers all groups or names`)
}

func TestTextOfClientsStaysText(t *testing.T) {
	const injected = "      - '*:*:*=rw'"
	for _, text := range []string{
		"*", "a*", "a|.+", "x\n" + injected, "x\r" + injected, "x\u2028" + injected, "x\u0085" + injected, "x\xff", "x=r y", strings.Repeat("x", 600),
	} {
		f := ordersFacts("", observed(discovery(text), auth.Read),
			observed(auth.Resource{Group: text, Kind: auth.Discovery, Name: "a"}, auth.Read),
			observed(auth.Resource{Namespace: text, Group: "G", Kind: auth.Config, Name: "a"}, auth.Read))
		f.clients.Items = []Client{{App: text, IP: text}, {IP: text, Agent: text, Examples: []auth.Permission{{Resource: text, Action: "r"}}}}
		content, file := export(t, f, Options{Observed: true, Nacos: true})
		if len(file.Applications) != 2 || slices.ContainsFunc(file.Applications, func(a auth.ApplicationSpec) bool { return len(a.Permissions) > 0 }) {
			t.Errorf("%q gives:\n%s", text, content)
		}
	}
}

func TestUnusedPermissionsAreDroppedOnlyOnCompleteData(t *testing.T) {
	const permissions = "prod:*:config/a*=rw prod:*:config/old=r prod:*:discovery/*=r"
	uses := []auth.Use{
		{Resource: config("a1"), Action: auth.Read, Allowed: 1},
		{Resource: discovery("pay"), Action: auth.Read, Allowed: 1},
		{Resource: config("old"), Action: auth.Read, Denied: 1},
	}
	const marked = `
- 'prod:*:config/a*=rw' # w not seen in use
- 'prod:*:config/old=r' # not seen in use
- 'prod:*:discovery/*=r'`
	drop := Options{Observed: true, DropUnused: true}
	expectPermissions(t, ordersFacts(permissions, uses...), Options{Observed: true}, marked)
	expectPermissions(t, ordersFacts(permissions, uses...), drop, `
- 'prod:*:config/a*=r' # new, replaces rw
- 'prod:*:discovery/*=r'
# - 'prod:G:config/old=r' # denied`)
	for name, damage := range map[string]func(*facts){
		"10.0.0.2":     func(f *facts) { f.nodes = peers.Statuses{{Address: "10.0.0.2"}} },
		"incomplete":   func(f *facts) { f.uses["orders"] = auth.AccountUse{Uses: uses, Dropped: true} },
		"recorded use": func(f *facts) { f.uses = nil },
	} {
		f := ordersFacts(permissions, uses...)
		damage(f)
		if text, file := export(t, f, drop); !strings.Contains(text, name) || !slices.Equal(file.Applications[0].Permissions, f.applications[0].Permissions) {
			t.Errorf("%s:\n%s", name, text)
		}
	}
}

func TestPermissionsForNacos(t *testing.T) {
	poll := observed(config("own"), auth.Read)
	poll.LongPoll = true
	expectPermissions(t, ordersFacts("public:*:naming/old=w", poll, observed(discovery("orders"), auth.Write)), Options{Observed: true, Nacos: true}, `
- ':*:config/*=r' # new, for 1.x long polls on Nacos
- ':*:naming/old=w' # new, for Nacos
- 'prod:*:config/*=r' # new, for listening on Nacos
- 'prod:G:config/own=r' # new
- 'prod:G:discovery/orders=w' # new
- 'prod:G:naming/orders=w' # new, for Nacos
- 'public:*:naming/old=w' # not seen in use`)
	expectPermissions(t, ordersFacts(":*:config/*=r prod:*:*=rw prod:G:discovery/x=r", poll), Options{Observed: true, Nacos: true, DropUnused: true}, `
- ':*:config/*=r' # for 1.x long polls on Nacos
- 'prod:*:*=r' # new, replaces rw`)
	expectPermissions(t, ordersFacts("", poll), Options{Nacos: true}, "") // only --observed grants a use
}

func TestDroppingUnusedPermissionsUndoesThoseForNacos(t *testing.T) {
	poll := auth.Use{Resource: config("own"), Action: auth.Read, LongPoll: true, Allowed: 1}
	registration := auth.Use{Resource: discovery("orders"), Action: auth.Write, Allowed: 1}
	const forNacos = ":*:config/*=r prod:*:config/*=r prod:G:config/own=r prod:G:discovery/orders=w prod:G:naming/orders=w"
	expectPermissions(t, ordersFacts(forNacos, poll, registration), Options{Observed: true, DropUnused: true}, `
- 'prod:G:config/own=r'
- 'prod:G:discovery/orders=w'`)
	expectPermissions(t, ordersFacts(forNacos, poll, registration), Options{Observed: true, DropUnused: true, Nacos: true}, `
- ':*:config/*=r' # for 1.x long polls on Nacos
- 'prod:*:config/*=r' # for listening on Nacos
- 'prod:G:config/own=r'
- 'prod:G:discovery/orders=w'
- 'prod:G:naming/orders=w' # for Nacos`)
}

func TestExportStaysWithinTheLimitOfPermissions(t *testing.T) {
	var uses []auth.Use
	for i := range maxPermissions {
		uses = append(uses, observed(config(strconv.Itoa(i)), auth.Read))
	}
	text, file := export(t, ordersFacts("z:*:*=r", uses...), Options{Observed: true})
	if got := file.Applications[0].Permissions; len(got) != maxPermissions || got[len(got)-1].Resource != "z:*:*" || strings.Count(text, "exceeds the limit") != 1 {
		t.Errorf("%d permissions, ending in %v", len(got), got[len(got)-1])
	}
}

func TestProposedNames(t *testing.T) {
	f := ordersFacts("")
	f.clients.Items = []Client{
		{App: "orders", IP: "10.0.0.1"},
		{App: "Orders"},
		{App: "ann"},
		{App: "a b"},
		{App: "a-b"},
		{App: "null"},
		{App: "007"},
		{App: "订单"},
		{App: "pay", Registers: []auth.Resource{discovery("ignored")}},
		{Registers: []auth.Resource{discovery("stock"), discovery("cart"), discovery("providers:Stock::")}},
		{IP: "10.0.0.9", Agent: "curl", Examples: []auth.Permission{{Resource: "prod:G:config/report", Action: "r"}}},
		{IP: "10.0.0.1", Agent: "Java/25", LongPolls: true, Failures: []string{"failed login as orders"}},
	}
	text, file := export(t, f, Options{Observed: true})
	var names []string
	for _, a := range file.Applications {
		names = append(names, a.Name)
	}
	if got, want := strings.Join(names, " "), "007 a-b app-Orders app-a-b app-ann cart null orders pay stock 订单"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
	for _, want := range []string{
		`"orders" still have no valid credentials, at 10.0.0.1.`, `# - 10.0.0.9, "curl", last seen 1970-01-01, uses 'prod:G:config/report=r'`,
		"probably part of it.\n  # - 10.0.0.1, \"Java/25\", last seen 1970-01-01, failed login as orders\n  # These clients have no",
	} {
		if !strings.Contains(text, want) {
			t.Errorf("no %s in:\n%s", want, text)
		}
	}
}
