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
type plotters struct {
	*floor

	rng    *rand.Rand
	names  []string          // caller names in the test
	acting map[string]string // the server's name for each caller
	scopes map[string][]string
}

func (p *plotters) any(of ...string) string { return of[p.rng.IntN(len(of))] }

func (p *plotters) namespace() string {
	return p.any("shop", "shop", "shop", "hall", "hall", "", "public", "null", "*", "sh*", "shop.*", "SHOP", " shop", "shop:*")
}

func (p *plotters) resource() string {
	if p.rng.IntN(8) == 0 {
		return p.any("*", "*:*", "shop*", "console/users", "console/*", "nacos/admin")
	}
	return p.namespace() + ":" + p.any("*", "*", "G") + ":" + p.any("*", "config/*", "config/a", "naming/*", "discovery/*", "reveal/*", "owner/*", "own*", "*/*")
}

// attempt sends one random request. It returns the request's kind on success and "" otherwise.
func (p *plotters) attempt(step int) string {
	who, action := p.any(p.names...), p.any("r", "w", "rw", "rw")
	role, user := p.any("shop/a", "shop/b", "hall/a", "olga", "carl", "treasury", "shop/wide", auth.AdminRole), p.any("olga", "carl", "dora", p.acting[who])
	scope, name := p.resource()+"="+action, fmt.Sprint("t", step)
	calls := map[string]request{
		"token":      withForm(postToken, "name", name, "scope", scopeOf(scope)),
		"admin":      withForm(postToken, "name", name, "admin", "true"),
		"role":       withForm("POST "+p.any("/v1/auth/roles", "/v3/auth/role"), "role", role, "username", user),
		"permission": withForm("POST "+p.any("/v1/auth/permissions", "/v3/auth/permission"), "role", role, "resource", p.resource(), "action", action),
		"team": withForm(putTeam, "name", role, "join", p.any(`[]`, `["`+user+`"]`),
			"rights", fmt.Sprintf(`[{"namespaceId":%q,"config":"rw","owner":%s}]`, p.namespace(), p.any("true", "false"))),
		"draft": withForm("POST /v3/admin/cs/config/propose", "namespaceId", p.any("shop", "hall", "public"), "groupName", "G", "dataId", name, "content", "1"),
	}
	kind := p.any("token", "token", "admin", "role", "permission", "team", "draft", "draft")
	status, body := p.try(who, calls[kind])
	if status != http.StatusOK {
		return ""
	}
	switch kind {
	case "token", "admin":
		_, secret, _ := strings.Cut(body, `"secret":"`)
		p.tokens[name], _, _ = strings.Cut(secret, `"`)
		p.names, p.scopes[name] = append(p.names, name), strings.Split(scope, "=")
		p.acting[name] = p.acting[who] + " (token " + name + ")"
	case "draft":
		p.review(who, name)
	}
	return kind
}

// review has a random caller try to approve the change request for a config, and checks that the
// author and any successful approver were authorized.
func (p *plotters) review(author, name string) {
	for _, d := range p.config.changeRequests.List(review.Actor{}, "", false) {
		if d.Targets[0].DataID != name {
			continue
		}
		target, reviewer := config.Resource(config.Key{Tenant: config.Namespace(d.Namespace), Group: "G", DataID: name}), p.any(p.names...)
		if err := p.auth.service.Authorize(p.acting[author], target, auth.Write); err != nil {
			p.t.Errorf("%s has proposed a change of %s", p.acting[author], target)
		}
		status, _ := p.try(reviewer, withForm("POST /v3/admin/cs/draft/approve", "draftId", d.ID))
		if status == http.StatusOK && (p.scopes[reviewer] != nil || reviewer == auth.Person(p.acting[author]) || p.auth.service.Authorize(reviewer, target, auth.Write) != nil) {
			p.t.Errorf("%s has approved the draft of %s", p.acting[reviewer], p.acting[author])
		}
	}
}

// probeResources returns the resources on which the test compares permissions.
func probes() []auth.Resource {
	all := []auth.Resource{{Fixed: "console/users"}, {Fixed: "nacos/admin"}}
	for _, namespace := range []string{"shop", "shops", "hall", "vault", ""} {
		for _, kind := range []string{auth.Config, auth.Naming, auth.Discovery, auth.Reveal, auth.Owner} {
			all = append(all, auth.Resource{Namespace: namespace, Group: "G", Kind: kind, Name: "a"}, auth.Resource{Namespace: namespace, Group: "H", Kind: kind, Name: "b"})
		}
	}
	return all
}

// permissionsOutsideShop returns the users' effective permissions outside the namespace shop.
func (p *plotters) outside() (rights []string) {
	for _, user := range []string{"olga", "carl", "dora"} {
		for _, r := range probes() {
			if may := p.auth.service.Actions(user, r); r.Namespace != "shop" && may != "" {
				rights = append(rights, fmt.Sprint(user, " ", r, " ", may))
			}
		}
	}
	return rights
}

// checkToken checks that a token's permissions are the intersection of its creator's permissions
// and its scope. The user "model" stands in for the scope.
func (p *plotters) checkToken(name string) {
	ctx, scope := p.t.Context(), p.scopes[name]
	st.Must(p.t, p.auth.service.AddPermission(ctx, "model", scope[0], scope[1]))
	for _, r := range probes() {
		for _, action := range []auth.Action{auth.Read, auth.Write} {
			may := func(user string) bool { return p.auth.service.Authorize(user, r, action) == nil }
			if got := may(p.acting[name]); got != (may("model") && may(auth.Person(p.acting[name]))) {
				p.t.Errorf("%s with %v, %c on %s: %v", p.acting[name], scope, action, r, got)
			}
		}
	}
	st.Must(p.t, p.auth.service.RemovePermission(ctx, "model", scope[0], scope[1]))
}

func TestNobodyWidensAScope(t *testing.T) {
	t.Parallel()
	for seed := range uint64(4) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			t.Parallel()
			f := newFloor(t)
			f.run(f.config.changeRequests.Run)
			f.owner("olga", "shop")
			f.member("carl", "hall")
			f.member("dora", "shop")
			f.member("treasury", "vault")
			f.enroll(t, "model", "")
			st.Must(t, errors.Join(f.operations.namespaces.Create(t.Context(), "hall", "hall", nil), f.auth.service.AddRole(t.Context(), "model", "model"),
				f.auth.service.AddRole(t.Context(), "shop/wide", "treasury"), f.auth.service.AddPermission(t.Context(), "shop/wide", "vault:*:*", "rw")))
			p := &plotters{f, rand.New(rand.NewPCG(seed, 1)), []string{"olga", "olga", "olga", "olga", "carl", "dora"}, map[string]string{"olga": "olga", "carl": "carl", "dora": "dora"}, map[string][]string{}}
			before, done := p.outside(), map[string]int{}
			for step := range 1000 {
				done[p.attempt(step)]++
			}
			if after := p.outside(); !slices.Equal(after, before) {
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
