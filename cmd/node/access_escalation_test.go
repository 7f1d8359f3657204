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
	"github.com/pharos-registry/pharos/service/review"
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

func (p *escalationFuzzer) pick(of ...string) string { return of[p.rng.IntN(len(of))] }

func (p *escalationFuzzer) namespace() string {
	return p.pick("shop", "shop", "shop", "hall", "hall", "", "public", "null", "*", "sh*", "shop.*", "SHOP", " shop", "shop:*")
}

func (p *escalationFuzzer) resource() string {
	if p.rng.IntN(8) == 0 {
		return p.pick("*", "*:*", "shop*", "console/users", "console/*", "nacos/admin")
	}
	return p.namespace() + ":" + p.pick("*", "*", "G") + ":" + p.pick("*", "config/*", "config/a", "naming/*", "discovery/*", "reveal/*", "owner/*", "own*", "*/*")
}

// attempt sends one random request. It returns the request's kind on success and "" otherwise.
func (p *escalationFuzzer) attempt(step int) string {
	caller, action := p.pick(p.names...), p.pick("r", "w", "rw", "rw")
	role, user := p.pick("shop/a", "shop/b", "hall/a", "olga", "carl", "treasury", "shop/wide", auth.AdminRole), p.pick("olga", "carl", "dora", p.principals[caller])
	scope, name := p.resource()+"="+action, fmt.Sprint("t", step)
	calls := map[string]request{
		"token":      formRequest(postToken, "name", name, "scope", scopeJSON(scope)),
		"admin":      formRequest(postToken, "name", name, "admin", "true"),
		"role":       formRequest("POST "+p.pick("/v1/auth/roles", "/v3/auth/role"), "role", role, "username", user),
		"permission": formRequest("POST "+p.pick("/v1/auth/permissions", "/v3/auth/permission"), "role", role, "resource", p.resource(), "action", action),
		"team": formRequest(putTeam, "name", role, "join", p.pick(`[]`, `["`+user+`"]`),
			"rights", fmt.Sprintf(`[{"namespaceId":%q,"config":"rw","owner":%s}]`, p.namespace(), p.pick("true", "false"))),
		"draft": formRequest("POST /v3/admin/cs/config/propose", "namespaceId", p.pick("shop", "hall", "public"), "groupName", "G", "dataId", name, "content", "1"),
	}
	kind := p.pick("token", "token", "admin", "role", "permission", "team", "draft", "draft")
	status, body := p.sendAs(caller, calls[kind])
	if status != http.StatusOK {
		return ""
	}
	switch kind {
	case "token", "admin":
		_, secret, _ := strings.Cut(body, `"secret":"`)
		p.tokens[name], _, _ = strings.Cut(secret, `"`)
		p.names, p.scopes[name] = append(p.names, name), strings.Split(scope, "=")
		p.principals[name] = p.principals[caller] + " (token " + name + ")"
	case "draft":
		p.review(caller, name)
	}
	return kind
}

// review has a random caller try to approve the change request for a config, and checks that the
// author and any successful approver were authorized.
func (p *escalationFuzzer) review(author, name string) {
	for _, d := range p.governance.changeRequests.List(review.Actor{}, "", false) {
		if d.Targets[0].DataID != name {
			continue
		}
		target, reviewer := config.Resource(config.Key{Tenant: config.Namespace(d.Namespace), Group: "G", DataID: name}), p.pick(p.names...)
		if err := p.auth.service.Authorize(p.principals[author], target, auth.Write); err != nil {
			p.t.Errorf("%s has proposed a change of %s", p.principals[author], target)
		}
		status, _ := p.sendAs(reviewer, formRequest("POST /v3/admin/cs/draft/approve", "draftId", d.ID))
		if status == http.StatusOK && (p.scopes[reviewer] != nil || reviewer == auth.Person(p.principals[author]) || p.auth.service.Authorize(reviewer, target, auth.Write) != nil) {
			p.t.Errorf("%s has approved the draft of %s", p.principals[reviewer], p.principals[author])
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
func (p *escalationFuzzer) permissionsOutsideShop() (rights []string) {
	for _, user := range []string{"olga", "carl", "dora"} {
		for _, r := range probeResources() {
			if may := p.auth.service.Actions(user, r); r.Namespace != "shop" && may != "" {
				rights = append(rights, fmt.Sprint(user, " ", r, " ", may))
			}
		}
	}
	return rights
}

// checkToken checks that a token's permissions are the intersection of its creator's permissions
// and its scope. The user "model" stands in for the scope.
func (p *escalationFuzzer) checkToken(name string) {
	ctx, scope := p.t.Context(), p.scopes[name]
	st.Must(p.t, p.auth.service.AddPermission(ctx, "model", scope[0], scope[1]))
	for _, r := range probeResources() {
		for _, action := range []auth.Action{auth.Read, auth.Write} {
			may := func(user string) bool { return p.auth.service.Authorize(user, r, action) == nil }
			if got := may(p.principals[name]); got != (may("model") && may(auth.Person(p.principals[name]))) {
				p.t.Errorf("%s with %v, %c on %s: %v", p.principals[name], scope, action, r, got)
			}
		}
	}
	st.Must(p.t, p.auth.service.RemovePermission(ctx, "model", scope[0], scope[1]))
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
