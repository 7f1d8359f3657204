//go:build linux

package cluster

import (
	"context"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// renameInterval is how long the churn uses each service name.
	renameInterval = 30 * time.Second
	// shortLivedMetadata makes an instance expire soon after its last heartbeat.
	shortLivedMetadata = `{"preserved.heart.beat.interval":"1000","preserved.heart.beat.timeout":"2000","preserved.ip.delete.timeout":"4000"}`
)

// churn simulates short-lived clients that always use new addresses and names, so that any state a
// node leaks for them accumulates. Failed requests are counted but not retried.
type churn struct {
	w      *workload
	began  time.Time
	serial atomic.Uint32 // counter for unique addresses and config names
	stop   context.CancelFunc
	wg     sync.WaitGroup
}

// session runs one short-lived client against a node. It reports whether all requests succeeded.
type session func(ctx context.Context, n *node, r *rand.Rand) bool

func newChurn(w *workload) *churn {
	ctx, stop := context.WithCancel(w.ctx)
	c := &churn{w: w, began: time.Now(), stop: stop}
	w.l.t.Cleanup(c.finish)
	for i, kind := range []struct {
		name  string
		pause time.Duration
		do    session
	}{
		{"HTTP instance", 200 * time.Millisecond, c.overHTTP},
		{"gRPC client", 0, c.overGRPC},
		{"gRPC client", 0, c.overGRPC},
		{"config", time.Second, c.config},
		{"persistent instance", 2 * time.Second, c.persistent},
		{"login", 10 * time.Second, c.login},
	} {
		r := rand.New(rand.NewPCG(w.seed, uint64(5000+i)))
		c.wg.Go(func() {
			for ctx.Err() == nil && w.gate.enter(ctx) {
				name, minDelay := "churn: "+kind.name, kind.pause
				if !kind.do(ctx, w.randomNode(r), r) {
					name, minDelay = name+" failed", max(minDelay, 200*time.Millisecond)
				}
				w.ledger.countEvent(name)
				w.gate.leave()
				pause(ctx, minDelay)
			}
		})
	}
	return c
}

// finish stops the clients, and fails the test if one kind of client failed most of the time.
func (c *churn) finish() {
	c.stop()
	c.wg.Wait()
	c.w.ledger.mu.Lock()
	defer c.w.ledger.mu.Unlock()
	for what, failed := range c.w.ledger.count {
		kind, is := strings.CutSuffix(what, " failed")
		if done := c.w.ledger.count[kind]; is && strings.HasPrefix(kind, "churn") && failed > 3*done+3 {
			c.w.l.t.Errorf("%s: %d were answered and %d not", kind, done, failed)
		}
	}
}

// serviceCount returns how many service names the churn has used.
func (c *churn) serviceCount() int { return 1 + int(time.Since(c.began)/renameInterval) }

func (c *churn) service() string { return fmt.Sprint("churn-", c.serviceCount()) }

// newAddress returns an unused IP address. The nodes are not allowed to dial these addresses.
func (c *churn) newAddress() string {
	k := c.serial.Add(1)
	return fmt.Sprintf("10.%d.%d.%d", 16+byte(k>>16)%128, byte(k>>8), byte(k))
}

// overHTTP registers an instance and subscribes. It then either deregisters the instance or lets it
// expire.
func (c *churn) overHTTP(ctx context.Context, n *node, r *rand.Rand) bool {
	i := instance{c.service(), c.newAddress(), 80}
	subscription := values("serviceName", i.service, "udpPort", "5000", "clientIP", i.ip, "app", "churn")
	return n.call(ctx, http.MethodPost, "/v1/ns/instance", i.form("metadata", shortLivedMetadata)).ok() &&
		n.call(ctx, http.MethodGet, "/v1/ns/instance/list", subscription, "User-Agent", "Nacos-Java-Client:v1.4.7").ok() &&
		(r.IntN(2) == 0 || n.call(ctx, http.MethodDelete, "/v1/ns/instance", i.form()).ok())
}

// config publishes a new config that a long poll waits for, and deletes it. A second long poll
// times out. Both clients disconnect, because a notified client that stays connected without fetching
// the config raises an alarm.
func (c *churn) config(ctx context.Context, n *node, r *rand.Rand) bool {
	name := fmt.Sprint("churn-", c.serial.Add(1))
	var polls sync.WaitGroup
	defer polls.Wait()
	for _, key := range []string{name, name + "-never"} {
		polls.Go(func() {
			n.callWithTimeout(ctx, 300*time.Millisecond, http.MethodPost, "/v1/cs/configs/listener",
				values("Listening-Configs", key+"\x02"+group+"\x02\x01"), "Long-Pulling-Timeout", "30000", "Connection", "close")
		})
	}
	form := values("dataId", name, "group", group, "content", name)
	return n.call(ctx, http.MethodPost, "/v1/cs/configs", form).ok() && c.w.randomNode(r).call(ctx, http.MethodDelete, "/v1/cs/configs", form).ok()
}

// persistent registers a persistent instance, and deregisters it at a random node.
func (c *churn) persistent(ctx context.Context, n *node, r *rand.Rand) bool {
	form := values("serviceName", "churn-persistent", "ip", c.newAddress(), "port", "80", "ephemeral", "false")
	return n.call(ctx, http.MethodPost, "/v1/ns/instance", form).ok() && c.w.randomNode(r).call(ctx, http.MethodDelete, "/v1/ns/instance", form).ok()
}

// login logs in as the user that harness.login created, and logs out at a random node.
func (c *churn) login(ctx context.Context, n *node, r *rand.Rand) bool {
	var in struct{ AccessToken string }
	a := n.call(ctx, http.MethodPost, "/v1/auth/login", values("username", "ann", "password", "secret"))
	return json.Unmarshal([]byte(a.body), &in) == nil && a.ok() &&
		c.w.randomNode(r).call(ctx, http.MethodPost, "/v1/auth/logout", nil, "Authorization", "Bearer "+in.AccessToken).ok()
}

// overGRPC connects, registers, subscribes and listens. It disconnects a second later, with or
// without deregistering.
func (c *churn) overGRPC(ctx context.Context, n *node, r *rand.Rand) bool {
	ctx, cancel := context.WithTimeout(ctx, 2*requestTimeout)
	defer cancel()
	ip := c.newAddress()
	conn, err := n.dialRPC(ctx, ip, nil)
	if err != nil {
		return false
	}
	defer conn.close()
	call := func(kind, body string) bool { return conn.ok(ctx, kind, body) }
	named := fmt.Sprintf(`{"namespace":"public","groupName":"DEFAULT_GROUP","serviceName":%q,`, c.service())
	own := fmt.Sprintf(`"instance":{"ip":%q,"port":80,"weight":1,"healthy":true,"enabled":true,"ephemeral":true,"clusterName":"DEFAULT"}}`, ip)
	listen := fmt.Sprintf(`{"listen":true,"configListenContexts":[{"group":%q,"tenant":"","dataId":"churn-%d","md5":""}]}`, group, c.serial.Load()+1)
	if !call("InstanceRequest", named+`"type":"registerInstance",`+own) ||
		!call("SubscribeServiceRequest", named+`"subscribe":true,"clusters":""}`) || !call("ConfigBatchListenRequest", listen) {
		return false
	}
	pause(ctx, time.Second)
	return r.IntN(2) == 0 || call("InstanceRequest", named+`"type":"deregisterInstance",`+own)
}

// findLeftover describes a node that still lists an ephemeral instance of the churn, or returns "".
func (c *churn) findLeftover() string {
	for k := c.serviceCount(); k > 0; k-- { // the newest instances expire last
		for _, n := range c.w.l.running() {
			got, err := n.listInstances(c.w.ctx, fmt.Sprint("churn-", k))
			if err != nil || len(got) > 0 {
				return fmt.Sprintf("node %d lists %v, %v", n.number, got, err)
			}
		}
	}
	return ""
}
