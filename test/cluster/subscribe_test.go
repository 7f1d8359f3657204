//go:build linux

package cluster

import (
	"bytes"
	"compress/gzip"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"strconv"
	"sync"
	"time"
)

// renewInterval is how often a 1.x SDK polls a service that it subscribes to.
const renewInterval = 10 * time.Second

// subscriber maintains a service's instance list as a 1.x SDK does, from UDP pushes and by
// periodically polling a random node.
type subscriber struct {
	w       *workload
	service string
	conn    *net.UDPConn
	rand    *rand.Rand

	mu   sync.Mutex // guards the following field
	have map[string]bool
}

// subscribe starts one subscriber per service, which runs until ctx is done.
func (w *workload) subscribe(ctx context.Context) {
	for i := range w.services {
		conn, err := net.ListenUDP("udp", &net.UDPAddr{IP: net.IPv4(127, 0, 0, 1)})
		if err != nil {
			w.l.t.Fatal(err)
		}
		s := &subscriber{w: w, service: w.service(i), conn: conn, rand: rand.New(rand.NewPCG(w.seed, uint64(4000+i)))}
		w.subscribers = append(w.subscribers, s)
		context.AfterFunc(ctx, func() { _ = conn.Close() })
		w.wg.Go(s.receive)
		w.wg.Go(func() { s.renew(ctx) })
	}
}

// renew polls the instance list periodically. Each request also renews the subscription.
func (s *subscriber) renew(ctx context.Context) {
	port := strconv.Itoa(s.conn.LocalAddr().(*net.UDPAddr).Port)
	for ctx.Err() == nil {
		n, sent := s.w.randomNode(s.rand), time.Now()
		r := n.call(ctx, http.MethodGet, "/v1/ns/instance/list", values("serviceName", s.service, "udpPort", port, "clientIP", "127.0.0.1"), "User-Agent", "Nacos-Java-Client:v1.4.7")
		if !r.ok() {
			pause(ctx, 100*time.Millisecond)
			continue
		}
		s.acceptList([]byte(r.body), fmt.Sprintf("asked node %d", n.number), sent)
		pause(ctx, renewInterval)
	}
}

// receive acknowledges and applies pushes until the socket is closed.
func (s *subscriber) receive() {
	buf := make([]byte, 64<<10)
	for {
		n, from, err := s.conn.ReadFromUDP(buf)
		if err != nil {
			return
		}
		raw := bytes.Clone(buf[:n])
		if bytes.HasPrefix(raw, []byte{0x1f, 0x8b}) {
			z, err := gzip.NewReader(bytes.NewReader(raw))
			if err == nil {
				raw, err = io.ReadAll(z)
			}
			if err != nil {
				s.w.l.t.Errorf("a push to %s cannot be read: %v", s.service, err)
				continue
			}
		}
		var p struct {
			Data        string
			LastRefTime int64
		}
		if err := json.Unmarshal(raw, &p); err != nil {
			s.w.l.t.Errorf("a push to %s cannot be read: %v", s.service, err)
			continue
		}
		_, _ = s.conn.WriteToUDP(fmt.Appendf(nil, `{"type": "push-ack", "lastRefTime":"%d", "data":""}`, p.LastRefTime), from)
		s.w.ledger.countEvent("push")
		s.acceptList([]byte(p.Data), "pushed from "+from.String(), time.Now())
	}
}

func (s *subscriber) acceptList(list []byte, how string, asOf time.Time) {
	got, err := parseHosts(s.service, list)
	if err != nil {
		s.w.l.t.Errorf("a list of %s cannot be read (%s): %v", s.service, how, err)
		return
	}
	s.w.checkList("a list for a UDP subscriber ("+how+")", s.service, got, asOf)
	if len(got) == 0 && !s.w.memoryLost.Load() {
		s.w.l.t.Errorf("a subscriber was given nothing of %s (%s)", s.service, how)
		return
	}
	s.mu.Lock()
	s.have = got
	s.mu.Unlock()
}

// findStaleSubscriber describes a subscriber whose list differs from the live instances, or returns
// "".
func (w *workload) findStaleSubscriber() string {
	for _, s := range w.subscribers {
		s.mu.Lock()
		have := s.have
		s.mu.Unlock()
		if reason := formatProblems("the subscriber of "+s.service, w.ledger.compare(s.service, have)); reason != "" {
			return reason
		}
	}
	return ""
}
