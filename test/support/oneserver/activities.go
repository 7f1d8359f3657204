package oneserver

import (
	"context"
	"crypto/md5"
	"fmt"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/pharos-registry/pharos/test/support/wait"
)

const (
	configPath     = "/v1/cs/configs"
	listenPath     = configPath + "/listener"
	instancePath   = "/v1/ns/instance"
	loginPath      = "/v1/auth/login"
	namespacePath  = "/v1/console/namespaces"
	permissionPath = "/v1/auth/permissions"
	tokenPath      = "/v3/console/ext/token"

	prefix          = "one-server-" // of the name of everything that the checker writes
	reader          = prefix + "reader"
	stableInstances = 5
	tokenLifetime   = 20 // in rounds
)

// activity is what one client does repeatedly.
type activity struct {
	period time.Duration
	round  func(ctx context.Context, n int) error
	waits  bool // a round lasts until another activity makes a change
}

// applicationActivities returns the activities that applications and deployment scripts perform.
func (c *Checker) applicationActivities() []activity {
	return []activity{
		{period: 200 * time.Millisecond, round: c.PublishAndRead},
		{period: 500 * time.Millisecond, round: c.publishAndDelete},
		{period: 500 * time.Millisecond, round: c.instanceLife("true")},
		{period: 500 * time.Millisecond, round: c.instanceLife("false")},
		{period: 200 * time.Millisecond, round: c.heartbeat},
		{period: 100 * time.Millisecond, round: c.listStable},
		{period: time.Second, round: c.notify},
		{period: 50 * time.Millisecond, round: c.listen, waits: true},
	}
}

// adminActivities returns the activities that require an administrator.
func (c *Checker) adminActivities() []activity {
	return []activity{
		{period: time.Second, round: c.createNamespace},
		{period: time.Second, round: c.grantAndRevoke},
		{period: time.Second, round: c.createAndRevokeToken},
	}
}

func values(pairs ...string) url.Values {
	v := url.Values{}
	for i := 0; i < len(pairs); i += 2 {
		v.Set(pairs[i], pairs[i+1])
	}
	return v
}

func config(name string, more ...string) url.Values {
	return values(append(more, "dataId", prefix+name, "group", "DEFAULT_GROUP")...)
}

func permission(tenant string) url.Values {
	return values("role", reader, "resource", tenant+":*:*", "action", "r")
}

func stableInstance(n int) url.Values {
	return values("serviceName", prefix+"stable", "ip", "127.77.0."+strconv.Itoa(1+n%stableInstances), "port", "9")
}

// prepare logs in, and registers the instances that send heartbeats.
func (c *Checker) prepare(ctx context.Context) (err error) {
	if c.token, err = c.login(ctx, c.user); err != nil {
		return err
	}
	for n := range stableInstances {
		if err := c.write(ctx, http.MethodPost, instancePath, stableInstance(n)); err != nil {
			return err
		}
	}
	return nil
}

// createAccounts creates the user, the role and the first tokens that the administrator's activities use.
func (c *Checker) createAccounts(ctx context.Context) error {
	for n := range tokenLifetime {
		if err := c.createToken(ctx, n); err != nil {
			return err
		}
	}
	if err := c.write(ctx, http.MethodPost, "/v1/auth/users", values("username", reader, "password", c.password)); err != nil {
		return err
	}
	return c.write(ctx, http.MethodPost, "/v1/auth/roles", values("username", reader, "role", reader))
}

func (c *Checker) login(ctx context.Context, user string) (token string, _ error) {
	var session struct{ AccessToken string }
	_, err := c.decode(ctx, &request{method: http.MethodPost, path: loginPath, params: values("username", user, "password", c.password)}, &session)
	return session.AccessToken, err
}

// read returns the number in a config, or 0 if the config does not exist.
func (c *Checker) read(ctx context.Context, name string) (version int, began time.Time, _ error) {
	r, err := c.send(ctx, &request{method: http.MethodGet, path: configPath, params: config(name), allowed: []int{http.StatusNotFound}})
	version, _ = strconv.Atoi(r.body)
	return version, r.began, err
}

// expectVersion reads a config twice, so that a round-robin proxy uses another node.
func (c *Checker) expectVersion(ctx context.Context, name string, want int) error {
	for range 2 {
		got, began, err := c.read(ctx, name)
		if err != nil {
			return err
		}
		c.reads.Add(1)
		if got != want {
			c.record(Stale, began, "the config %s has version %d, want %d", name, got, want)
		}
	}
	return nil
}

func (c *Checker) publish(ctx context.Context, name string, version int) error {
	return c.write(ctx, http.MethodPost, configPath, config(name, "content", strconv.Itoa(version)))
}

// PublishAndRead publishes version n of a config, and records each later read that returns another version.
// A failed publish may still take effect, so the next call then uses another config. Calls must not overlap.
func (c *Checker) PublishAndRead(ctx context.Context, n int) error {
	name := "published-" + strconv.Itoa(c.failedPublishes)
	if err := c.publish(ctx, name, n); err != nil {
		c.failedPublishes++
		return err
	}
	return c.expectVersion(ctx, name, n)
}

func (c *Checker) publishAndDelete(ctx context.Context, n int) error {
	if err := c.publish(ctx, "deleted", n); err != nil {
		return err
	}
	if err := c.write(ctx, http.MethodDelete, configPath, config("deleted")); err != nil {
		return err
	}
	return c.expectVersion(ctx, "deleted", 0)
}

// list returns the weight of each listed instance, by IP address.
func (c *Checker) list(ctx context.Context, params url.Values) (weights map[string]float64, began time.Time, _ error) {
	var list struct {
		Hosts []struct {
			IP     string
			Weight float64
		}
	}
	r, err := c.decode(ctx, &request{method: http.MethodGet, path: instancePath + "/list", params: params}, &list)
	weights = map[string]float64{}
	for _, host := range list.Hosts {
		weights[host.IP] = host.Weight
	}
	return weights, r.began, err
}

// instanceLife returns the activity that registers, updates and deregisters an instance.
func (c *Checker) instanceLife(ephemeral string) func(context.Context, int) error {
	return func(ctx context.Context, n int) error {
		service, ip := prefix+"ephemeral-"+ephemeral, fmt.Sprintf("127.77.%d.%d", 1+n/250%250, 1+n%250)
		for _, step := range []struct {
			method string
			weight float64
		}{{http.MethodPost, 1}, {http.MethodPut, 2}, {http.MethodDelete, 0}} {
			method, weight := step.method, step.weight
			params := values("serviceName", service, "ip", ip, "port", "9", "ephemeral", ephemeral, "weight", fmt.Sprint(max(weight, 1)))
			if err := c.write(ctx, method, instancePath, params); err != nil {
				return err
			}
			weights, began, err := c.list(ctx, values("serviceName", service))
			if err != nil {
				return err
			}
			if weights[ip] != weight {
				c.record(Stale, began, "after %s, %s of %s has weight %v, want %v", method, ip, service, weights[ip], weight)
			}
		}
		return nil
	}
}

func (c *Checker) heartbeat(ctx context.Context, n int) error {
	const unknownInstance = 20404
	var beat struct{ Code int }
	r, err := c.decode(ctx, &request{method: http.MethodPut, path: instancePath + "/beat", params: stableInstance(n)}, &beat)
	if err != nil || beat.Code != unknownInstance {
		return err
	}
	c.record(Stale, r.began, "the instance of a heartbeat is unknown")
	return c.write(ctx, http.MethodPost, instancePath, stableInstance(n))
}

func (c *Checker) listStable(ctx context.Context, _ int) error {
	weights, began, err := c.list(ctx, values("serviceName", prefix+"stable", "healthyOnly", "true"))
	if err == nil && len(weights) != stableInstances {
		c.record(Short, began, "%d of %d instances", len(weights), stableInstances)
	}
	return err
}

// notify publishes a version, and waits until the listener has it.
func (c *Checker) notify(ctx context.Context, n int) error {
	const limit = 20 * time.Second // shorter than a long poll, whose end would hide a missed notification
	if err := c.publish(ctx, "watched", n); err != nil {
		return err
	}
	began := time.Now()
	waiting, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	err := wait.Poll(waiting, func() error {
		if has := c.heard.Load(); has != int64(n) {
			return fmt.Errorf("the listener has version %d, want %d", has, n)
		}
		return nil
	})
	if err != nil && ctx.Err() == nil {
		c.record(Stale, began, "%v", err)
	}
	return err
}

// listen sends one long poll. Its read may be old, because the write may not be acknowledged yet.
func (c *Checker) listen(ctx context.Context, _ int) error {
	digest := ""
	if has := c.heard.Load(); has > 0 {
		digest = fmt.Sprintf("%x", md5.Sum([]byte(strconv.FormatInt(has, 10))))
	}
	r, err := c.send(ctx, &request{method: http.MethodPost, path: listenPath, params: values("Listening-Configs", prefix+"watched\x02DEFAULT_GROUP\x02"+digest+"\x01")})
	if err != nil || strings.TrimSpace(r.body) == "" {
		return err
	}
	version, _, err := c.read(ctx, "watched")
	if err == nil {
		c.heard.Store(int64(version))
	}
	return err
}

func (c *Checker) createNamespace(ctx context.Context, n int) error {
	id := prefix + strconv.Itoa(n)
	if err := c.write(ctx, http.MethodPost, namespacePath, values("customNamespaceId", id, "namespaceName", id, "namespaceDesc", id)); err != nil {
		return err
	}
	r, err := c.send(ctx, &request{method: http.MethodGet, path: namespacePath})
	if err != nil {
		return err
	}
	if !strings.Contains(r.body, `"`+id+`"`) {
		c.record(Stale, r.began, "the namespace %s is not listed", id)
	}
	return c.write(ctx, http.MethodDelete, namespacePath, values("namespaceId", id))
}

// grantAndRevoke logs in, and uses the new token after a grant and after its revocation. Each round has
// its own namespace, so that a failed round does not affect the next.
func (c *Checker) grantAndRevoke(ctx context.Context, n int) error {
	token, err := c.login(ctx, reader)
	if err != nil {
		return err
	}
	tenant := prefix + "granted-" + strconv.Itoa(n)
	for _, step := range []struct {
		method string
		want   int
	}{{http.MethodPost, http.StatusNotFound}, {http.MethodDelete, http.StatusForbidden}} {
		if err := c.write(ctx, step.method, permissionPath, permission(tenant)); err != nil {
			return err
		}
		if err := c.expectAccess(ctx, "permission", token, tenant, step.want); err != nil {
			return err
		}
	}
	return nil
}

// namedToken is a token that the checker has created.
type namedToken struct{ name, secret string }

// createAndRevokeToken uses a new token, and then revokes and uses the oldest token, which even a node
// that has been behind for a while knows.
func (c *Checker) createAndRevokeToken(ctx context.Context, n int) error {
	if err := c.createToken(ctx, tokenLifetime+n); err != nil {
		return err
	}
	oldest, newest := c.tokens[0], c.tokens[len(c.tokens)-1]
	c.tokens = c.tokens[1:]
	if err := c.expectAccess(ctx, "token", newest.secret, "", http.StatusNotFound); err != nil {
		return err
	}
	if err := c.write(ctx, http.MethodDelete, tokenPath, values("name", oldest.name)); err != nil {
		return err
	}
	return c.expectAccess(ctx, "token", oldest.secret, "", http.StatusForbidden)
}

func (c *Checker) createToken(ctx context.Context, n int) error {
	t, err := c.newToken(ctx, prefix+strconv.Itoa(n))
	if err == nil {
		c.tokens = append(c.tokens, t)
	}
	return err
}

func (c *Checker) newToken(ctx context.Context, name string) (namedToken, error) {
	var created struct{ Data struct{ Secret string } }
	_, err := c.decode(ctx, &request{method: http.MethodPost, path: tokenPath, params: values("name", name, "scope", `[{"resource":":*:*","action":"r"}]`)}, &created)
	return namedToken{name, created.Data.Secret}, err
}

// expectAccess reads a missing config three times, so that a round-robin proxy uses other nodes.
func (c *Checker) expectAccess(ctx context.Context, subject, token, tenant string, want int) error {
	for range 3 {
		r, err := c.send(ctx, &request{
			method: http.MethodGet, path: configPath, params: config("absent", "tenant", tenant), token: token,
			allowed: []int{http.StatusNotFound, http.StatusForbidden},
		})
		if err != nil {
			return err
		}
		if want == http.StatusForbidden {
			c.revocations.Add(1)
		}
		switch {
		case r.status == want:
		case want == http.StatusForbidden:
			c.record(Revoked, r.began, "a read with a revoked %s gets %d", subject, r.status)
		default:
			c.record(Stale, r.began, "a read with a new %s gets %d %.100q", subject, r.status, r.body)
		}
	}
	return nil
}
