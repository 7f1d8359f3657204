//go:build linux

package cluster

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"sync"
	"time"
)

// consumer is a gRPC client that stays with one node, subscribes to every service, and listens to
// the configs that are being written. It never polls, so a lost notification leaves it outdated.
type consumer struct {
	w       *workload
	node    *node
	ctx     context.Context
	changed chan struct{} // a config notification has arrived

	mu       sync.Mutex                 // guards the following fields
	lists    map[string]map[string]bool // by service
	pushed   map[string]bool            // the services with a push on this connection
	versions map[string]int             // by config
	stale    map[string]bool            // the configs that must be read again
}

// consume runs a consumer on a node until ctx ends.
func (w *workload) consume(ctx context.Context, n *node) {
	c := &consumer{
		w: w, node: n, ctx: ctx, changed: make(chan struct{}, 1),
		lists: map[string]map[string]bool{}, pushed: map[string]bool{}, versions: map[string]int{}, stale: map[string]bool{},
	}
	w.consumers = append(slices.DeleteFunc(w.consumers, func(old *consumer) bool { return old.ctx.Err() != nil }), c)
	w.wg.Go(func() {
		for ; w.l.awaitBackend(ctx, n); pause(ctx, retryDelay) {
			if conn, err := n.dialRPC(ctx, fmt.Sprint("10.4.0.", 1+n.number), c.handlePush); err == nil {
				c.serve(conn)
				conn.close()
				c.mu.Lock()
				clear(c.pushed)
				c.mu.Unlock()
			}
		}
	})
}

// serve follows services and configs until the connection ends. It waits for a paused node, in
// order to see what that node pushes when it resumes.
func (c *consumer) serve(conn *rpcConn) {
	unsubscribed, listening := slices.Clone(c.w.names), map[string]bool{}
	tick := time.NewTicker(retryDelay)
	defer tick.Stop()
	for c.node.pid.Load() == conn.pid {
		unsubscribed = slices.DeleteFunc(unsubscribed, func(service string) bool { return c.subscribe(conn, service) })
		for _, key := range c.w.configs.activeKeys() {
			listening[key] = listening[key] || c.listen(conn, key)
		}
		c.readStale(conn)
		select {
		case <-c.ctx.Done():
			return
		case <-conn.closed:
			return
		case <-c.changed:
		case <-tick.C:
		}
	}
}

func (c *consumer) subscribe(conn *rpcConn, service string) bool {
	sent := time.Now()
	body, err := conn.call(c.ctx, "SubscribeServiceRequest", namingRequest(service, `"subscribe":true,"clusters":""`))
	if err == nil {
		c.acceptList(body, sent, false)
	}
	return err == nil
}

func (c *consumer) listen(conn *rpcConn, key string) bool {
	if !conn.ok(c.ctx, "ConfigBatchListenRequest", fmt.Sprintf(`{"listen":true,"configListenContexts":[{"group":%q,"tenant":"","dataId":%q,"md5":""}]}`, group, key)) {
		return false
	}
	c.markStale(key)
	return true
}

func (c *consumer) markStale(key string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.stale[key] = true
}

func (c *consumer) readStale(conn *rpcConn) {
	c.mu.Lock()
	keys := slices.Collect(maps.Keys(c.stale))
	clear(c.stale)
	c.mu.Unlock()
	for _, key := range keys {
		floor := c.w.configs.floor(c.node, key)
		body, err := conn.call(c.ctx, "ConfigQueryRequest", fmt.Sprintf(`{"group":%q,"tenant":"","dataId":%q}`, group, key))
		const notFound = 300
		var found struct {
			Content   string
			ErrorCode int
		}
		if json.Unmarshal(body, &found) != nil || (err != nil && found.ErrorCode != notFound) {
			c.markStale(key)
			continue
		}
		version, _ := strconv.Atoi(found.Content) // 0 if the node does not have the config yet
		c.w.configs.observe(c.node, key, "read over gRPC", floor, version)
		c.mu.Lock()
		c.versions[key] = version
		c.mu.Unlock()
	}
}

func (c *consumer) handlePush(kind string, body []byte) {
	switch kind {
	case "NotifySubscriberRequest":
		c.w.ledger.countEvent("gRPC push")
		c.acceptList(body, time.Now(), true)
	case "ConfigChangeNotifyRequest":
		var push struct{ DataID string }
		if err := json.Unmarshal(body, &push); err != nil {
			c.w.violation("node %d pushed an invalid notification: %v", c.node.number, err)
		}
		c.markStale(push.DataID)
		select {
		case c.changed <- struct{}{}:
		default:
		}
	}
}

// acceptList checks and stores the instance list in a push, or in the response to a subscription.
func (c *consumer) acceptList(body []byte, asOf time.Time, isPush bool) {
	var message struct{ ServiceInfo json.RawMessage }
	var info struct{ Name string }
	if json.Unmarshal(body, &message) != nil || json.Unmarshal(message.ServiceInfo, &info) != nil {
		c.w.violation("node %d sent an invalid list: %s", c.node.number, body)
		return
	}
	got, err := parseHosts(info.Name, message.ServiceInfo)
	if err != nil {
		c.w.violation("node %d sent an invalid list: %v", c.node.number, err)
		return
	}
	c.w.checkList(fmt.Sprintf("a gRPC list from node %d (push: %t)", c.node.number, isPush), info.Name, got, asOf)
	c.mu.Lock()
	defer c.mu.Unlock()
	if isPush || !c.pushed[info.Name] { // a push can overtake the response
		c.lists[info.Name], c.pushed[info.Name] = got, isPush
	}
}

// outdated describes an instance list or config in which the consumer is behind, or returns "".
func (c *consumer) outdated() string {
	c.mu.Lock()
	defer c.mu.Unlock()
	who := fmt.Sprint("the gRPC client of node ", c.node.number)
	for _, service := range c.w.names {
		if reason := formatProblems(who, c.w.ledger.compare(service, c.lists[service])); reason != "" {
			return reason
		}
	}
	for _, key := range c.w.configs.activeKeys() {
		if want, ok := c.w.configs.isLatest(key, c.versions[key]); !ok {
			return fmt.Sprintf("%s has version %d of %s, want %d", who, c.versions[key], key, want)
		}
	}
	return ""
}

// outdatedConsumer describes a consumer that is outdated, or returns "".
func (w *workload) outdatedConsumer() string {
	for _, c := range w.consumers {
		if reason := c.outdated(); reason != "" && c.ctx.Err() == nil {
			return reason
		}
	}
	return ""
}
