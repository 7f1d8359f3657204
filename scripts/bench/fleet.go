package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/pharos-registry/pharos/controller/rpc/message"
)

// The behavior of each application in a fleet.
const (
	configsPerApp       = 20              // all applications share the first config
	sharedName          = "common"        // name of the service and config that all applications watch
	healthCheckInterval = 5 * time.Second // the SDKs' health check interval
	retryDelay          = time.Second     // average delay before connecting
)

// fleet is a set of simulated applications, each with one connection.
type fleet struct {
	apps    []*app
	ready   atomic.Int64           // applications that have registered, subscribed and started listening
	joins   atomic.Int64           // total number of times an application became ready
	empty   atomic.Int64           // empty instance lists received
	content atomic.Pointer[string] // content of the shared config
}

// app is one simulated application in a fleet.
type app struct {
	fleet          *fleet
	index          int
	conn           atomic.Pointer[net.Conn]
	notifiedAt     atomic.Int64    // Unix nanoseconds of the first notification for the shared name; 0 after a reset
	instanceCounts [2]atomic.Int64 // instance counts of the two other services that it subscribes to
}

// newFleet starts n applications that run until stop is called. Each reconnects whenever its
// connection closes.
func newFleet(ctx context.Context, n int, live func(*app, context.Context) error) (f *fleet, stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	var all sync.WaitGroup
	f = &fleet{apps: make([]*app, n)}
	f.content.Store(new(""))
	for i := range n {
		a := &app{fleet: f, index: i}
		f.apps[i] = a
		all.Go(func() {
			for pause(ctx, rand.N(2*retryDelay)) {
				_ = live(a, ctx) // persistent failures surface as a convergence timeout
			}
		})
	}
	return f, func() {
		cancel()
		all.Wait()
	}
}

// disconnectAll closes all connections, as a proxy restart would.
func (f *fleet) disconnectAll() {
	for _, a := range f.apps {
		if c := a.conn.Load(); c != nil {
			_ = (*c).Close()
		}
	}
}

// attach records c as the application's connection. The connection is closed when release is called
// or ctx is canceled.
func (a *app) attach(ctx context.Context, c net.Conn) (release func()) {
	a.conn.Store(&c)
	stop := context.AfterFunc(ctx, func() { _ = c.Close() })
	return func() {
		stop()
		_ = c.Close()
	}
}

// markReady counts the application as ready until leave is called.
func (a *app) markReady() (leave func()) {
	a.fleet.ready.Add(1)
	a.fleet.joins.Add(1)
	return func() { a.fleet.ready.Add(-1) }
}

// service returns the name of the application's own service if next is 0, or of a subsequent
// service.
func (a *app) service(next int) string {
	return "svc-" + strconv.Itoa((a.index+next)%(len(a.fleet.apps)/instancesPerService))
}

// configs returns the data IDs and MD5s of the configs that the application listens to.
func (a *app) configs() [][2]string {
	all := [][2]string{{sharedName, digest(*a.fleet.content.Load())}}
	for i := 1; i < configsPerApp; i++ {
		all = append(all, [2]string{fmt.Sprintf("%s-part-%d.yaml", a.service(0), i), ""})
	}
	return all
}

// runGRPC simulates a 2.x SDK until the connection closes.
func (a *app) runGRPC(ctx context.Context, host string) error {
	s, err := connect(ctx, host, address(a.index), func(p *message.Payload) { a.handlePush(p.Body) })
	if err != nil {
		return err
	}
	defer a.attach(ctx, s.conn)()
	held := a.fleet.content.Load()
	if err := a.setUp(s); err != nil {
		return err
	}
	defer a.markReady()()
	for wait := rand.N(healthCheckInterval); err == nil; wait = healthCheckInterval {
		select {
		case <-s.responses:
			return net.ErrClosed
		case <-time.After(wait):
			if now := a.fleet.content.Load(); now != held { // report the new MD5
				held, err = now, a.listen(s, 1)
			} else {
				_, err = s.call("HealthCheckRequest", `{"module":"internal"}`)
			}
		}
	}
	return err
}

// appService is the format of the start of a naming request body.
const appService = `{"namespace":"public","groupName":"DEFAULT_GROUP","serviceName":%q,`

// appInstance returns the request body that registers an application's instance.
func appInstance(service, ip string) string {
	const instance = `"type":"registerInstance","instance":{"ip":%q,"port":8080,"weight":1,"healthy":true,"enabled":true,"ephemeral":true,"clusterName":"DEFAULT"}}`
	return fmt.Sprintf(appService+instance, service, ip)
}

// setUp registers the instance, subscribes to services and listens to configs.
func (a *app) setUp(s *sdk) error {
	if _, err := s.call("InstanceRequest", appInstance(a.service(0), address(a.index))); err != nil {
		return err
	}
	for _, name := range []string{sharedName, a.service(1), a.service(2)} {
		list, err := s.call("SubscribeServiceRequest", fmt.Sprintf(appService+`"subscribe":true,"clusters":""}`, name))
		if err != nil {
			return err
		}
		a.countEmpty(list)
	}
	return a.listen(s, configsPerApp)
}

// listen listens to the first n configs.
func (a *app) listen(s *sdk, n int) error {
	var contexts []string
	for _, c := range a.configs()[:n] {
		contexts = append(contexts, fmt.Sprintf(`{"group":"G","tenant":"","dataId":%q,"md5":%q}`, c[0], c[1]))
	}
	_, err := s.call("ConfigBatchListenRequest", `{"listen":true,"configListenContexts":[`+strings.Join(contexts, ",")+`]}`)
	return err
}

func (a *app) countEmpty(body []byte) {
	if bytes.Contains(body, []byte(`"hosts":[]`)) {
		a.fleet.empty.Add(1)
	}
}

// handlePush records a config or instance list notification.
func (a *app) handlePush(body []byte) {
	a.countEmpty(body)
	if bytes.Contains(body, []byte(`"`+sharedName+`"`)) {
		a.notifiedAt.CompareAndSwap(0, time.Now().UnixNano())
		return
	}
	for i := range a.instanceCounts {
		if bytes.Contains(body, []byte(`"name":"`+a.service(i+1)+`"`)) {
			a.instanceCounts[i].Store(int64(bytes.Count(body, []byte(`"ip":`))))
		}
	}
}

// runHTTP simulates the long polling of a 1.x SDK until the connection closes.
func (a *app) runHTTP(ctx context.Context, host string) error {
	w, err := dial(ctx, host)
	if err != nil {
		return err
	}
	defer a.attach(ctx, w.conn)()
	if err := a.poll(w, host, "Long-Pulling-Timeout-No-Hangup: true"); err != nil {
		return err
	}
	defer a.markReady()()
	for err == nil {
		if err = a.poll(w, host); a.notifiedAt.Load() != 0 {
			pause(ctx, time.Second) // new polls would compete with the fan-out for CPU
		}
	}
	return err
}

func (a *app) poll(w *httpConn, host string, headers ...string) error {
	var keys strings.Builder
	for _, c := range a.configs() {
		keys.WriteString(c[0] + "\x02G\x02" + c[1] + "\x01")
	}
	request := post(host, "/v1/cs/configs/listener", url.Values{"Listening-Configs": {keys.String()}}, append(headers, pollTimeout)...)
	status, body, err := w.call(request, time.Minute)
	if err != nil || status != http.StatusOK {
		return errors.Join(errRejected, err)
	}
	if bytes.Contains(body, []byte(sharedName)) {
		a.notifiedAt.CompareAndSwap(0, time.Now().UnixNano())
	}
	return nil
}
