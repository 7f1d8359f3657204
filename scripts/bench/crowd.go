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

	"github.com/pharos-registry/pharos/controller/rpc"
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
type crowd struct {
	hosts   []string // gRPC addresses of the nodes
	running sync.WaitGroup

	pushes  atomic.Int64                  // instance list and config pushes received
	lacking atomic.Int64                  // lists with fewer instances than the service ever had
	empty   atomic.Int64                  // incomplete lists that were empty
	network atomic.Pointer[chan struct{}] // non-nil during a network outage; closed when it ends
	failure atomic.Pointer[error]         // first unexpected call failure
}

// stormClient is one simulated SDK client in a storm.
type guest struct {
	of      *crowd
	index   int
	offers  []string // request bodies
	lists   []guestList
	listens bool

	leave func() // closes the connection

	mu  sync.Mutex // guards md5 and the state in lists
	md5 string     // of hotConfig, as last read
}

// subscription is a storm client's view of one service.
type guestList struct {
	name  string
	least int // the service never has fewer instances than this

	old, fresh int  // instance counts by marker
	pushed     bool // a push has arrived on this connection, so the subscribe response may be stale
}

// batchRegisterBody returns a request body that registers n instances of a service, at consecutive
// addresses starting at index from.
func offer(service string, from, n int, mark byte) string {
	all := make([]string, n)
	for i := range all {
		all[i] = fmt.Sprintf(`{"ip":%q,"port":80,"weight":1,"healthy":true,"enabled":true,"ephemeral":true,"clusterName":"DEFAULT","metadata":{"v":"%c"}}`, loopback(from+i), mark)
	}
	return aboutService(service, `"type":"batchRegisterInstance","instances":[`+strings.Join(all, ",")+`]`)
}

func aboutService(name, members string) string {
	return `{"namespace":"public","groupName":"DEFAULT_GROUP","serviceName":"` + name + `",` + members + `}`
}

// newClientPool returns a pool whose clients connect to the given nodes.
func newCrowd(nodes []*target) *crowd {
	c := &crowd{}
	for _, n := range nodes {
		c.hosts = append(c.hosts, "127.0.0.1:"+strconv.Itoa(n.port+1000))
	}
	return c
}

// newClients returns n unconnected clients, each initialized by configure.
func (c *crowd) guests(n int, describe func(*guest)) []*guest {
	all := make([]*guest, n)
	for i := range all {
		all[i] = &guest{of: c, index: i}
		describe(all[i])
	}
	return all
}

// forEachClient calls do for every client, with limited concurrency. It stops after an error.
func eachGuest(all []*guest, atOnce int, do func(*guest) error) error {
	var wg sync.WaitGroup
	var next atomic.Int64
	var failure atomic.Pointer[error]
	for range atOnce {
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
func (c *crowd) broken(ctx context.Context) bool {
	over := c.network.Load()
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
func (g *guest) join(ctx context.Context) error {
	ctx, cancel := context.WithCancel(ctx)
	g.leave = cancel
	g.mu.Lock()
	for i := range g.lists {
		g.lists[i].pushed = false
	}
	g.mu.Unlock()
	bell := make(chan struct{}, 1)
	s, err := g.connect(ctx, bell)
	if err != nil {
		return err
	}
	context.AfterFunc(ctx, func() { _ = s.conn.Close() })
	if err := g.introduce(s); err != nil {
		return err
	}
	g.of.running.Go(func() {
		if err := g.stay(ctx, s, bell); ctx.Err() == nil && !g.of.broken(ctx) {
			g.of.failure.CompareAndSwap(nil, &err)
		}
	})
	return nil
}

// connect tries random nodes until one accepts the connection, as SDKs do.
func (g *guest) connect(ctx context.Context, bell chan<- struct{}) (*sdk, error) {
	for began := time.Now(); ; {
		s, err := connect(ctx, g.of.hosts[rand.N(len(g.of.hosts))], loopback(g.index), func(p *rpc.Payload) {
			if !g.of.broken(ctx) {
				g.take(p, bell)
			}
		})
		if err == nil || time.Since(began) > readyLimit || !pause(ctx, retryEvery) {
			return s, err
		}
	}
}

func (g *guest) introduce(s *sdk) error {
	for _, body := range g.offers {
		if _, err := s.call("BatchInstanceRequest", body); err != nil {
			return err
		}
	}
	for i := range g.lists {
		list, err := s.call("SubscribeServiceRequest", aboutService(g.lists[i].name, `"subscribe":true,"clusters":""`))
		if err != nil {
			return err
		}
		g.see(&g.lists[i], list, false)
	}
	if !g.listens {
		return nil
	}
	return g.refresh(s)
}

// keepAlive sends health checks and refetches the config after each change notification, until the
// connection closes.
func (g *guest) stay(ctx context.Context, s *sdk, bell <-chan struct{}) (err error) {
	for wait := rand.N(checkEvery); err == nil; wait = checkEvery {
		select {
		case <-s.answers:
			return net.ErrClosed
		case <-bell:
			err = g.refresh(s)
		case <-time.After(wait):
			if g.of.broken(ctx) {
				return net.ErrClosed
			}
			_, err = s.call("HealthCheckRequest", `{"module":"internal"}`)
		}
	}
	return err
}

// refresh updates the config as the Java SDK does: it listens, reads the config if it has changed,
// and repeats until it is current.
func (g *guest) refresh(s *sdk) error {
	const named = `"group":"G","tenant":"","dataId":"` + hotConfig + `"`
	for {
		changed, err := s.call("ConfigBatchListenRequest", `{"listen":true,"configListenContexts":[{`+named+`,"md5":"`+g.holds()+`"}]}`)
		if err != nil || !bytes.Contains(changed, []byte(hotConfig)) {
			return err
		}
		read, err := s.call("ConfigQueryRequest", "{"+named+"}")
		if err != nil {
			return err
		}
		g.mu.Lock()
		g.md5 = textMember(read, "md5")
		g.mu.Unlock()
	}
}

func (g *guest) holds() string {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.md5
}

// jsonString returns the value of the first string field with the given name in body.
func textMember(body []byte, name string) string {
	_, rest, _ := bytes.Cut(body, []byte(`"`+name+`":"`))
	text, _, _ := bytes.Cut(rest, []byte(`"`))
	return string(text)
}

func (g *guest) take(p *rpc.Payload, bell chan<- struct{}) {
	switch p.Type {
	case "ConfigChangeNotifyRequest":
		g.of.pushes.Add(1)
		select {
		case bell <- struct{}{}:
		default:
		}
	case "NotifySubscriberRequest":
		g.of.pushes.Add(1)
		name := textMember(p.Body, "name")
		for i := range g.lists {
			if g.lists[i].name == name {
				g.see(&g.lists[i], p.Body, true)
			}
		}
	}
}

// recordList updates a subscription from an instance list, and counts the list if it is incomplete.
func (g *guest) see(l *guestList, body []byte, pushed bool) {
	old, fresh := bytes.Count(body, []byte{markOld}), bytes.Count(body, []byte{markNew})
	if old+fresh < l.least {
		g.of.lacking.Add(1)
		if old+fresh == 0 {
			g.of.empty.Add(1)
		}
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	if pushed || !l.pushed {
		l.old, l.fresh, l.pushed = old, fresh, pushed
	}
}

// hasCounts reports whether subscription i has exactly these numbers of instances with each marker.
func (g *guest) sees(i, old, fresh int) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.lists[i].old == old && g.lists[i].fresh == fresh
}

var errStorm = errors.New("a promise was broken")

// await waits until wanted is true for all clients in the same pass.
func (c *crowd) await(ctx context.Context, all []*guest, wanted func(*guest) bool) error {
	for began := time.Now(); ; {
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
		if time.Since(began) > settleLimit || !pause(ctx, 50*time.Millisecond) {
			return fmt.Errorf("%w: %d of %d clients lack the last state", errStorm, behind, len(all))
		}
	}
}
