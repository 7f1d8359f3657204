package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/pharos-registry/pharos/controller/rpc/message"
)

// Each instance in a storm has one of two marker bytes in its metadata. These bytes occur nowhere
// else in an instance list, so counting them gives the list's state without parsing it.
const (
	markOld = '~'
	markNew = '^'
)

// hotConfig is the data ID that storm clients listen to.
const hotConfig = "hot"

// clientPool is the state shared by the gRPC clients of a storm.
type clientPool struct {
	hosts   []string // gRPC addresses of the nodes
	running sync.WaitGroup

	pushes     atomic.Int64                  // instance list and config pushes received
	incomplete atomic.Int64                  // lists with fewer instances than the service ever had
	empty      atomic.Int64                  // incomplete lists that were empty
	outage     atomic.Pointer[chan struct{}] // non-nil during a network outage; closed when it ends
	failure    atomic.Pointer[error]         // first unexpected call failure
}

// stormClient is one simulated SDK client in a storm.
type stormClient struct {
	pool          *clientPool
	index         int
	registrations []string // request bodies
	lists         []subscription
	listens       bool

	disconnect func() // closes the connection

	mu  sync.Mutex // guards md5 and the state in lists
	md5 string     // of hotConfig, as last read
}

// subscription is a storm client's view of one service.
type subscription struct {
	name         string
	minInstances int // the service never has fewer instances than this

	old, fresh int  // instance counts by marker
	pushed     bool // a push has arrived on this connection, so the subscribe response may be stale
}

// batchRegisterBody returns a request body that registers n instances of a service, at consecutive
// addresses starting at index from.
func batchRegisterBody(service string, from, n int, mark byte) string {
	all := make([]string, n)
	for i := range all {
		all[i] = fmt.Sprintf(`{"ip":%q,"port":80,"weight":1,"healthy":true,"enabled":true,"ephemeral":true,"clusterName":"DEFAULT","metadata":{"v":"%c"}}`, loopback(from+i), mark)
	}
	return serviceBody(service, `"type":"batchRegisterInstance","instances":[`+strings.Join(all, ",")+`]`)
}

func serviceBody(name, members string) string {
	return `{"namespace":"public","groupName":"DEFAULT_GROUP","serviceName":"` + name + `",` + members + `}`
}

// newClientPool returns a pool whose clients connect to the given nodes.
func newClientPool(nodes []*target) *clientPool {
	c := &clientPool{}
	for _, n := range nodes {
		c.hosts = append(c.hosts, "127.0.0.1:"+strconv.Itoa(n.port+1000))
	}
	return c
}

// newClients returns n unconnected clients, each initialized by configure.
func (c *clientPool) newClients(n int, configure func(*stormClient)) []*stormClient {
	all := make([]*stormClient, n)
	for i := range all {
		all[i] = &stormClient{pool: c, index: i}
		configure(all[i])
	}
	return all
}

// forEachClient calls do for every client, with limited concurrency. It stops after an error.
func forEachClient(all []*stormClient, concurrency int, do func(*stormClient) error) error {
	var wg sync.WaitGroup
	var next atomic.Int64
	var failure atomic.Pointer[error]
	for range concurrency {
		wg.Go(func() {
			for i := next.Add(1); i <= int64(len(all)) && failure.Load() == nil; i = next.Add(1) {
				if err := do(all[i-1]); err != nil {
					failure.Store(&err)
				}
			}
		})
	}
	wg.Wait()
	if err := failure.Load(); err != nil {
		return *err
	}
	return nil
}

// waitOutage reports whether a network outage is in progress, and if so, blocks until it ends.
func (c *clientPool) waitOutage(ctx context.Context) bool {
	over := c.outage.Load()
	if over == nil {
		return false
	}
	select {
	case <-*over:
	case <-ctx.Done():
	}
	return true
}

// join connects to a random node, and then registers, subscribes and listens. The client stays
// connected until disconnect is called or ctx is canceled.
func (g *stormClient) join(ctx context.Context) error {
	ctx, cancel := context.WithCancel(ctx)
	g.disconnect = cancel
	g.mu.Lock()
	for i := range g.lists {
		g.lists[i].pushed = false
	}
	g.mu.Unlock()
	configChanged := make(chan struct{}, 1)
	s, err := g.connect(ctx, configChanged)
	if err != nil {
		return err
	}
	context.AfterFunc(ctx, func() { _ = s.conn.Close() })
	if err := g.setUp(s); err != nil {
		return err
	}
	g.pool.running.Go(func() {
		if err := g.keepAlive(ctx, s, configChanged); ctx.Err() == nil && !g.pool.waitOutage(ctx) {
			g.pool.failure.CompareAndSwap(nil, &err)
		}
	})
	return nil
}

// connect tries random nodes until one accepts the connection, as SDKs do.
func (g *stormClient) connect(ctx context.Context, configChanged chan<- struct{}) (*sdk, error) {
	for start := time.Now(); ; {
		s, err := connect(ctx, g.pool.hosts[rand.N(len(g.pool.hosts))], loopback(g.index), func(p *message.Payload) {
			if !g.pool.waitOutage(ctx) {
				g.handlePush(p, configChanged)
			}
		})
		if err == nil || time.Since(start) > readyTimeout || !pause(ctx, retryDelay) {
			return s, err
		}
	}
}

func (g *stormClient) setUp(s *sdk) error {
	for _, body := range g.registrations {
		if _, err := s.call("BatchInstanceRequest", body); err != nil {
			return err
		}
	}
	for i := range g.lists {
		list, err := s.call("SubscribeServiceRequest", serviceBody(g.lists[i].name, `"subscribe":true,"clusters":""`))
		if err != nil {
			return err
		}
		g.recordList(&g.lists[i], list, false)
	}
	if !g.listens {
		return nil
	}
	return g.refresh(s)
}

// keepAlive sends health checks and refetches the config after each change notification, until the
// connection closes.
func (g *stormClient) keepAlive(ctx context.Context, s *sdk, configChanged <-chan struct{}) (err error) {
	for wait := rand.N(healthCheckInterval); err == nil; wait = healthCheckInterval {
		select {
		case <-s.responses:
			return net.ErrClosed
		case <-configChanged:
			err = g.refresh(s)
		case <-time.After(wait):
			if g.pool.waitOutage(ctx) {
				return net.ErrClosed
			}
			_, err = s.call("HealthCheckRequest", `{"module":"internal"}`)
		}
	}
	return err
}

// refresh updates the config as the Java SDK does: it listens, reads the config if it has changed,
// and repeats until it is current.
func (g *stormClient) refresh(s *sdk) error {
	const named = `"group":"G","tenant":"","dataId":"` + hotConfig + `"`
	for {
		changed, err := s.call("ConfigBatchListenRequest", `{"listen":true,"configListenContexts":[{`+named+`,"md5":"`+g.configMD5()+`"}]}`)
		if err != nil || !bytes.Contains(changed, []byte(hotConfig)) {
			return err
		}
		read, err := s.call("ConfigQueryRequest", "{"+named+"}")
		if err != nil {
			return err
		}
		g.mu.Lock()
		g.md5 = jsonString(read, "md5")
		g.mu.Unlock()
	}
}

func (g *stormClient) configMD5() string {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.md5
}

// jsonString returns the value of the first string field with the given name in body.
func jsonString(body []byte, name string) string {
	_, rest, _ := bytes.Cut(body, []byte(`"`+name+`":"`))
	text, _, _ := bytes.Cut(rest, []byte(`"`))
	return string(text)
}

func (g *stormClient) handlePush(p *message.Payload, configChanged chan<- struct{}) {
	switch p.Type {
	case "ConfigChangeNotifyRequest":
		g.pool.pushes.Add(1)
		select {
		case configChanged <- struct{}{}:
		default:
		}
	case "NotifySubscriberRequest":
		g.pool.pushes.Add(1)
		name := jsonString(p.Body, "name")
		for i := range g.lists {
			if g.lists[i].name == name {
				g.recordList(&g.lists[i], p.Body, true)
			}
		}
	}
}

// recordList updates a subscription from an instance list, and counts the list if it is incomplete.
func (g *stormClient) recordList(l *subscription, body []byte, pushed bool) {
	old, fresh := bytes.Count(body, []byte{markOld}), bytes.Count(body, []byte{markNew})
	if old+fresh < l.minInstances {
		g.pool.incomplete.Add(1)
		if old+fresh == 0 {
			g.pool.empty.Add(1)
		}
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	if pushed || !l.pushed {
		l.old, l.fresh, l.pushed = old, fresh, pushed
	}
}

// hasCounts reports whether subscription i has exactly these numbers of instances with each marker.
func (g *stormClient) hasCounts(i, old, fresh int) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.lists[i].old == old && g.lists[i].fresh == fresh
}

var errStorm = errors.New("a promise was broken")

// await waits until wanted is true for all clients in the same pass.
func (c *clientPool) await(ctx context.Context, all []*stormClient, wanted func(*stormClient) bool) error {
	for start := time.Now(); ; {
		if err := c.failure.Load(); err != nil {
			return fmt.Errorf("%w: a client lost its connection: %w", errStorm, *err)
		}
		behind := 0
		for _, g := range all {
			if !wanted(g) {
				behind++
			}
		}
		if behind == 0 {
			return nil
		}
		if time.Since(start) > convergenceTimeout || !pause(ctx, 50*time.Millisecond) {
			return fmt.Errorf("%w: %d of %d clients lack the last state", errStorm, behind, len(all))
		}
	}
}
