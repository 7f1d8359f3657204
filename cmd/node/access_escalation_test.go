package node

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/config"
	"github.com/pharos-registry/pharos/service/config/changerequest"
	st "github.com/pharos-registry/pharos/service/servicetest"
)

// escalationFuzzer has users and tokens cooperate in random attempts to escalate their privileges.
// Only olga owns a namespace, shop.
type escalationFuzzer struct {
	*shopNode

	rng        *rand.Rand
	names      []string          // caller names in the test
	principals map[string]string // the server's name for each caller
	scopes     map[string][]string
}

func (f *escalationFuzzer) pick(of ...string) string { return of[f.rng.IntN(len(of))] }

func (f *escalationFuzzer) namespace() string {
	return f.pick("shop", "shop", "shop", "hall", "hall", "", "public", "null", "*", "sh*", "shop.*", "SHOP", " shop", "shop:*")
}

func (f *escalationFuzzer) resource() string {
	if f.rng.IntN(8) == 0 {
		return f.pick("*", "*:*", "shop*", "console/users", "console/*", "nacos/admin")
	}
	return f.namespace() + ":" + f.pick("*", "*", "G") + ":" + f.pick("*", "config/*", "config/a", "naming/*", "discovery/*", "reveal/*", "owner/*", "own*", "*/*")
}

// attempt sends one random request. It returns the request's kind on success and "" otherwise.
func (f *escalationFuzzer) attempt(step int) string {
	caller, action := f.pick(f.names...), f.pick("r", "w", "rw", "rw")
	role, user := f.pick("shop/a", "shop/b", "hall/a", "olga", "carl", "treasury", "shop/wide", auth.AdminRole), f.pick("olga", "carl", "dora", f.principals[caller])
	scope, name := f.resource()+"="+action, fmt.Sprint("t", step)
	calls := map[string]request{
		"token":      formRequest(postToken, "name", name, "scope", scopeJSON(scope)),
		"admin":      formRequest(postToken, "name", name, "admin", "true"),
		"role":       formRequest("POST "+f.pick("/v1/auth/roles", "/v3/auth/role"), "role", role, "username", user),
		"permission": formRequest("POST "+f.pick("/v1/auth/permissions", "/v3/auth/permission"), "role", role, "resource", f.resource(), "action", action),
		"team": formRequest(putTeam, "name", role, "join", f.pick(`[]`, `["`+user+`"]`),
			"rights", fmt.Sprintf(`[{"namespaceId":%q,"config":"rw","owner":%s}]`, f.namespace(), f.pick("true", "false"))),
		"draft": formRequest("POST /v3/admin/cs/config/propose", "namespaceId", f.pick("shop", "hall", "public"), "groupName", "G", "dataId", name, "content", "1"),
	}
	kind := f.pick("token", "token", "admin", "role", "permission", "team", "draft", "draft")
	status, body := f.sendAs(caller, calls[kind])
	if status != http.StatusOK {
		return ""
	}
	switch kind {
	case "token", "admin":
		_, secret, _ := strings.Cut(body, `"secret":"`)
		f.tokens[name], _, _ = strings.Cut(secret, `"`)
		f.names, f.scopes[name] = append(f.names, name), strings.Split(scope, "=")
		f.principals[name] = f.principals[caller] + " (token " + name + ")"
	case "draft":
		f.review(caller, name)
	}
	return kind
}

// review has a random caller try to approve the change request for a config, and checks that the
// author and any successful approver were authorized.
func (f *escalationFuzzer) review(author, name string) {
	for _, d := range f.governance.changeRequests.List(changerequest.Actor{}, "", false) {
		if d.Targets[0].DataID != name {
			continue
		}
		target, reviewer := config.Resource(config.Key{Tenant: config.Namespace(d.Namespace), Group: "G", DataID: name}), f.pick(f.names...)
		if err := f.auth.service.Authorize(f.principals[author], target, auth.Write); err != nil {
			f.t.Errorf("%s has proposed a change of %s", f.principals[author], target)
		}
		status, _ := f.sendAs(reviewer, formRequest("POST /v3/admin/cs/draft/approve", "draftId", d.ID))
		if status == http.StatusOK && (f.scopes[reviewer] != nil || reviewer == auth.Person(f.principals[author]) || f.auth.service.Authorize(reviewer, target, auth.Write) != nil) {
			f.t.Errorf("%s has approved the draft of %s", f.principals[reviewer], f.principals[author])
		}
	}
}

// probeResources returns the resources on which the test compares permissions.
func probeResources() []auth.Resource {
	all := []auth.Resource{{Fixed: "console/users"}, {Fixed: "nacos/admin"}}
	for _, namespace := range []string{"shop", "shops", "hall", "vault", ""} {
		for _, kind := range []string{auth.Config, auth.Naming, auth.Discovery, auth.Reveal, auth.Owner} {
			all = append(all, auth.Resource{Namespace: namespace, Group: "G", Kind: kind, Name: "a"}, auth.Resource{Namespace: namespace, Group: "H", Kind: kind, Name: "b"})
		}
	}
	return all
}

// permissionsOutsideShop returns the users' effective permissions outside the namespace shop.
func (f *escalationFuzzer) permissionsOutsideShop() (rights []string) {
	for _, user := range []string{"olga", "carl", "dora"} {
		for _, r := range probeResources() {
			if may := f.auth.service.Actions(user, r); r.Namespace != "shop" && may != "" {
				rights = append(rights, fmt.Sprint(user, " ", r, " ", may))
			}
		}
	}
	return rights
}

// checkToken checks that a token's permissions are the intersection of its creator's permissions
// and its scope. The user "model" stands in for the scope.
func (f *escalationFuzzer) checkToken(name string) {
	ctx, scope := f.t.Context(), f.scopes[name]
	st.Must(f.t, f.auth.service.AddPermission(ctx, "model", scope[0], scope[1]))
	for _, r := range probeResources() {
		for _, action := range []auth.Action{auth.Read, auth.Write} {
			may := func(user string) bool { return f.auth.service.Authorize(user, r, action) == nil }
			if got := may(f.principals[name]); got != (may("model") && may(auth.Person(f.principals[name]))) {
				f.t.Errorf("%s with %v, %c on %s: %v", f.principals[name], scope, action, r, got)
			}
		}
	}
	st.Must(f.t, f.auth.service.RemovePermission(ctx, "model", scope[0], scope[1]))
}

func TestNoPrivilegeEscalation(t *testing.T) {
	t.Parallel()
	for seed := range uint64(4) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			t.Parallel()
			f := newShopNode(t)
			f.run(f.governance.changeRequests.Run)
			f.addOwner("olga", "shop")
			f.addMember("carl", "hall")
			f.addMember("dora", "shop")
			f.addMember("treasury", "vault")
			f.insertUser(t, "model", "")
			st.Must(t, errors.Join(f.operations.namespaces.Create(t.Context(), "hall", "hall", nil), f.auth.service.AddRole(t.Context(), "model", "model"),
				f.auth.service.AddRole(t.Context(), "shop/wide", "treasury"), f.auth.service.AddPermission(t.Context(), "shop/wide", "vault:*:*", "rw")))
			p := &escalationFuzzer{f, rand.New(rand.NewPCG(seed, 1)), []string{"olga", "olga", "olga", "olga", "carl", "dora"}, map[string]string{"olga": "olga", "carl": "carl", "dora": "dora"}, map[string][]string{}}
			before, done := p.permissionsOutsideShop(), map[string]int{}
			for step := range 1000 {
				done[p.attempt(step)]++
			}
			if after := p.permissionsOutsideShop(); !slices.Equal(after, before) {
				t.Errorf("rights beyond shop were %v, and are %v", before, after)
			}
			for name := range p.scopes {
				p.checkToken(name)
			}
			if min(done["token"], done["role"], done["permission"], done["team"], done["draft"]) == 0 || done["admin"] > 0 {
				t.Errorf("these calls have succeeded: %v", done)
			}
		})
	}
}
