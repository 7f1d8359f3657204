//go:build linux

package nodetest_test

import (
	"fmt"
	"math/rand/v2"
	"net/http"
	"strings"
	"time"

	"github.com/pharos-registry/pharos/controller/rpc/message"
)

// pause waits for d. It returns false if done is closed first.
func pause(done <-chan struct{}, d time.Duration) bool {
	select {
	case <-done:
		return false
	case <-time.After(d):
		return true
	}
}

// stayConnected keeps one connection as an SDK does, starting at node, until done is closed. When the
// connection fails or the server asks it to move, it connects to the next node. It calls step every
// few seconds, with fresh set until step has succeeded once on the connection.
func (s *simulation) stayConnected(done <-chan struct{}, node int, module string, pushed func(c *sdk, node int, p message.Payload), step func(c *sdk, node int, fresh bool) bool) {
	for ; pause(done, 100*time.Millisecond); node = (node + 1) % len(s.up) {
		c, err := tryDial(s.t, s.lab, s.lab.Nodes[node], module)
		if err != nil {
			continue
		}
		c.header = map[string]string{"accessToken": s.admin}
		tick := time.NewTicker(3 * time.Second)
		for fresh, alive := !step(c, node, true), true; alive; {
			select {
			case <-done:
				alive = false
			case <-c.closed:
				alive = false
			case p := <-c.pushes:
				pushed(c, node, p)
				alive = p.Type != "ConnectResetRequest"
			case <-tick.C:
				alive = c.succeeds("HealthCheckRequest", `{}`)
				if alive {
					fresh = !step(c, node, fresh) && fresh
				}
			}
		}
		tick.Stop()
		c.close()
	}
}

// canarySubnet is the prefix of the addresses of the first gRPC provider.
const canarySubnet = "10.20."

// provideOverGRPC publishes a batch of instances, and now and then replaces one of them. The first
// provider is the canary of the rollout.
func (s *simulation) provideOverGRPC(done <-chan struct{}, r *rand.Rand, id int) {
	serial := 0
	next := func() string {
		serial++
		return fmt.Sprintf("10.2%d.%d.%d", id, serial/250, serial%250)
	}
	var ips, leaving []string
	for range []int{1, 1, 1, 12, 5, 12}[id] {
		ips = append(ips, next())
	}
	version := 1
	if id == 0 {
		version = 2
	}
	s.stayConnected(done, id%len(s.up), "naming", func(*sdk, int, message.Payload) {}, func(c *sdk, _ int, fresh bool) bool {
		if !fresh && len(leaving) == 0 {
			if r.IntN(10) > 0 {
				return true
			}
			i := r.IntN(len(ips))
			leaving, ips[i] = []string{ips[i]}, next()
			s.report(unknown, leaving...)
		}
		r.Shuffle(len(ips), func(i, j int) { ips[i], ips[j] = ips[j], ips[i] })
		if !registerBatch(c, version, ips) {
			return false
		}
		s.report(registered, ips...)
		if !fresh { // a new connection cannot deregister an instance of the old one
			s.report(deregistered, leaving...)
		}
		leaving = nil
		return true
	})
}

// connectRetiringProvider registers a batch at node, over a connection that is not replaced when it
// fails. retire deregisters the instances one by one, as an operator does over HTTP at another node.
func (s *simulation) connectRetiringProvider(round, node int) (retire func(via int), disconnect func()) {
	var ips []string
	for i := range 6 {
		ips = append(ips, fmt.Sprintf("10.4%d.0.%d", round, i))
	}
	c := dial(s.t, s.lab, s.lab.Nodes[node], "naming")
	c.header = map[string]string{"accessToken": s.admin}
	if !registerBatch(c, 1, ips) {
		s.failf("node %d rejects a batch", node)
	}
	done, ended := make(chan struct{}), make(chan struct{})
	go func() {
		defer close(ended)
		for pause(done, 3*time.Second) {
			c.succeeds("HealthCheckRequest", `{}`)
		}
	}()
	retire = func(via int) {
		for i, ip := range ips {
			if status, _ := s.call(via, http.MethodDelete, "/v1/ns/instance", "serviceName", "x", "ip", ip, "port", "80"); status == http.StatusOK {
				s.report(deregistered, ip)
			}
			time.Sleep(time.Millisecond << (2 * i))
		}
	}
	return retire, func() {
		close(done)
		<-ended
		c.close()
	}
}

func (s *simulation) subscribe(done <-chan struct{}, node int) {
	s.stayConnected(done, node, "naming", func(_ *sdk, node int, p message.Payload) {
		if p.Type == "NotifySubscriberRequest" {
			s.checkList("a push", node, string(p.Body))
		}
	}, func(c *sdk, _ int, fresh bool) bool {
		return !fresh || c.succeeds("SubscribeServiceRequest", serviceRequest("x", `"subscribe":true,"clusters":""`))
	})
}

// provideOverHTTP registers one instance after the other and sends its heartbeats. It changes to the
// next node only when a request fails.
func (s *simulation) provideOverHTTP(done <-chan struct{}, r *rand.Rand, id int) {
	node := id % len(s.up)
	send := func(method, path, ip string) (body string, ok bool) {
		for range s.up {
			status, body := s.call(node, method, path, "serviceName", "DEFAULT_GROUP@@x", "ip", ip, "port", "80")
			if status == http.StatusOK {
				return body, true
			}
			node = (node + 1) % len(s.up)
		}
		return "", false
	}
	for serial := 0; ; serial++ {
		ip := fmt.Sprintf("10.3%d.%d.%d", id, serial/250, serial%250)
		for known := false; !known || r.IntN(20) > 0; {
			if known {
				body, _ := send(http.MethodPut, "/v1/ns/instance/beat", ip)
				known = !strings.Contains(body, "20404")
			}
			if !known {
				_, known = send(http.MethodPost, "/v1/ns/instance", ip)
				if known {
					s.report(registered, ip)
				}
			}
			if !pause(done, 5*time.Second) {
				return
			}
		}
		s.report(unknown, ip)
		if _, ok := send(http.MethodDelete, "/v1/ns/instance", ip); ok {
			s.report(deregistered, ip)
		}
	}
}
