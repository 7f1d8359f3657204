//go:build linux

package cluster

import (
	"context"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"net/http"
	"net/url"
	"slices"
	"time"
)

// credential is the login token of a user, or a named token.
type credential struct {
	name, secret string
	path         string // DELETE with these parameters revokes it
	params       url.Values
}

// revocations creates credentials before each fault and revokes them during the fault. Only the
// goroutine that injects faults uses it.
type revocations struct {
	w         *workload
	revoked   []credential
	attempts  int                // number of attempts to create a credential
	skipDelay context.CancelFunc // ends the delay before the current revocations
	done      chan struct{}      // closed when the current revocations are acknowledged
}

// create creates a user or a token, whose name is in the parameter key, and returns the response.
// Each attempt uses a new name, because a request that failed with 503 may have taken effect.
func (v *revocations) create(n *node, kind, path, key string, params ...string) (c credential, body string) {
	l := v.w.l
	l.waitUntil("a "+kind+" is created", func() string {
		v.attempts++
		name := fmt.Sprint("revoked-", v.attempts)
		r := n.callPatiently(v.w.ctx, http.MethodPost, path, values(append([]string{key, name}, params...)...), l.console()...)
		if r.status == http.StatusServiceUnavailable {
			return r.String()
		}
		if !r.ok() {
			l.t.Fatalf("failed to create a %s at node %d: %v", kind, n.number, r)
		}
		c, body = credential{name: kind + " " + name, path: path, params: values(key, name)}, r.body
		return ""
	})
	return c, body
}

// prepare creates a user and a named token that every node accepts, and revokes both after delay.
func (v *revocations) prepare(delay time.Duration) {
	l, n := v.w.l, v.w.pickNode()
	const password = "a-long-secret"
	user, _ := v.create(n, "user", "/v1/auth/users", "username", "password", password)
	token, created := v.create(n, "token", "/v3/console/ext/token", "name", "admin", "true")
	var response struct {
		AccessToken string
		Data        struct{ Secret string }
	}
	login := n.callPatiently(v.w.ctx, http.MethodPost, "/v1/auth/login", values("username", user.params.Get("username"), "password", password)).body
	for _, body := range []string{login, created} {
		if err := json.Unmarshal([]byte(body), &response); err != nil {
			l.t.Fatalf("failed to create a credential: %s", body)
		}
	}
	user.secret, token.secret = response.AccessToken, response.Data.Secret
	both := []credential{user, token}
	l.waitUntil("every node accepts the new credentials", func() string { return v.findUnexpected(both, http.StatusOK) })

	waiting, hurry := context.WithCancel(v.w.ctx)
	done, r := make(chan struct{}), rand.New(rand.NewPCG(v.w.seed, uint64(8000+len(v.revoked))))
	v.revoked, v.skipDelay, v.done = append(v.revoked, both...), hurry, done
	v.w.wg.Go(func() {
		defer close(done)
		pause(waiting, delay)
		for _, k := range r.Perm(len(both)) {
			v.revoke(both[k], r)
		}
	})
}

// revoke tries one node after another until the revocation is acknowledged.
func (v *revocations) revoke(c credential, r *rand.Rand) {
	for ctx := v.w.ctx; ctx.Err() == nil; pause(ctx, retryDelay) {
		n := v.w.randomNode(r)
		response := n.call(ctx, http.MethodDelete, c.path, c.params, v.w.l.console()...)
		if response.ok() || response.status == http.StatusNotFound { // an earlier attempt may have succeeded
			v.w.l.logf("%s is revoked at node %d: %v", c.name, n.number, response)
			v.w.ledger.countEvent("revoke")
			return
		}
		v.w.ledger.countEvent(fmt.Sprint("revoke failed with ", response.status))
	}
}

// findAccepted describes a revoked credential that some node does not deny, or returns "".
func (v *revocations) findAccepted() string {
	if v.done == nil {
		return ""
	}
	v.skipDelay()
	select {
	case <-v.done:
		return v.findUnexpected(v.revoked, http.StatusForbidden)
	default:
		return "a revocation is not acknowledged"
	}
}

// findUnexpected describes a request with one of the credentials that does not get the wanted
// status, or returns "".
func (v *revocations) findUnexpected(all []credential, want int) string {
	for _, c := range slices.Backward(all) { // the newest is the most likely to fail
		for _, n := range v.w.l.running() {
			if r := n.call(v.w.ctx, http.MethodGet, "/v1/console/namespaces", nil, "Authorization", "Bearer "+c.secret); r.status != want {
				return fmt.Sprintf("node %d responds to %s with %v", n.number, c.name, r)
			}
		}
	}
	return ""
}
