// Package traffic tests rollout plans and intentions against the pharos binary, over all
// protocols.
package traffic

import (
	"bytes"
	"compress/gzip"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"regexp"
	"strings"
	"sync"
	"testing"

	"github.com/pharos-registry/pharos/test/support/grpcclient"
	"github.com/pharos-registry/pharos/test/support/server"
	"github.com/pharos-registry/pharos/test/support/wait"
)

const (
	password   = "A-long-pass-42"
	governance = "/v3/admin/governance"
	orders     = `"namespace":"public","groupName":"DEFAULT_GROUP","serviceName":"orders"`
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// awaitMatch waits until the result of get matches pattern, and returns the submatches.
func awaitMatch(t *testing.T, pattern string, get func() string) (match []string) {
	t.Helper()
	re := regexp.MustCompile(pattern)
	wait.Eventually(t, func() error {
		text := get()
		match = re.FindStringSubmatch(text)
		if match == nil {
			return fmt.Errorf("%s is not in %s", pattern, text)
		}
		return nil
	})
	return match
}

// caller sends requests to a server as one user.
type caller struct {
	*server.Server

	t     *testing.T
	token string
}

func logIn(t *testing.T, s *server.Server, user string) caller {
	t.Helper()
	return caller{s, t, caller{s, t, ""}.await("POST", "/v1/auth/users/login?password="+password+"&username="+user, `"accessToken":"([^"]+)`)[1]}
}

// call sends a request and returns the status and the response body, separated by a space.
func (n caller) call(method, target string) string {
	req, _ := http.NewRequestWithContext(n.t.Context(), method, n.URL(target), http.NoBody)
	req.Header = http.Header{"User-Agent": {"Nacos-Java-Client:v1.4.6"}, "Accesstoken": {n.token}, "X-Console": {"1"}}
	if n.token != "" { // creating the first administrator requires a direct local request
		req.Header.Set("X-Forwarded-For", "10.1.0.1")
	}
	res, err := http.DefaultClient.Do(req)
	if err != nil {
		return err.Error()
	}
	defer func() { _ = res.Body.Close() }()
	b, _ := io.ReadAll(res.Body)
	return fmt.Sprintf("%d %s", res.StatusCode, b)
}

func (n caller) await(method, target, pattern string) []string {
	n.t.Helper()
	return awaitMatch(n.t, pattern, func() string { return n.call(method, target) })
}

func (n caller) awaitOK(method, target string) { n.t.Helper(); n.await(method, target, "^200") }

// register registers an instance of the service orders that needs no heartbeats for an hour.
func (n caller) register(params string) {
	n.t.Helper()
	n.awaitOK("POST", "/v1/ns/instance?serviceName=orders&port=80&metadata=preserved.heart.beat.timeout=3600000,preserved.ip.delete.timeout=3600000&"+params)
}

// subscriber records pushes. It acknowledges the latest push only when acknowledge is called.
type subscriber struct {
	request func(kind, fields string) string // sends a gRPC request; nil for UDP subscribers

	mu     sync.Mutex
	pushes []string
	ack    func()
}

func (s *subscriber) recordPush(push string, ack func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.pushes, s.ack = append(s.pushes, push), ack
}

func (s *subscriber) all() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return strings.Join(s.pushes, "\n")
}

func (s *subscriber) last() string {
	all := s.all()
	return all[strings.LastIndex(all, "\n")+1:]
}

func (s *subscriber) acknowledge() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.ack != nil {
		s.ack()
	}
}

// subscribeUDP subscribes to the service orders as a 1.x SDK. Calling poll renews the subscription.
func (n caller) subscribeUDP(app string) (s *subscriber, poll func() string) {
	c, err := net.ListenUDP("udp", &net.UDPAddr{IP: net.IPv4(127, 0, 0, 1)})
	must(n.t, err)
	n.t.Cleanup(func() { _ = c.Close() })
	s = &subscriber{}
	go func() {
		for b := make([]byte, 1<<16); ; {
			size, from, err := c.ReadFrom(b)
			if err != nil {
				return
			}
			var p struct {
				Data string `json:"data"`
				Seq  int64  `json:"lastRefTime"`
			}
			_ = json.NewDecoder(maybeGunzip(b[:size])).Decode(&p)
			s.recordPush(p.Data, func() { _, _ = c.WriteTo(fmt.Appendf(nil, `{"type":"push-ack","lastRefTime":%d}`, p.Seq), from) })
		}
	}()
	_, port, _ := net.SplitHostPort(c.LocalAddr().String())
	poll = func() string {
		return n.call("GET", "/v1/ns/instance/list?serviceName=orders&clientIP=127.0.0.1&udpPort="+port+"&app="+app)
	}
	awaitMatch(n.t, "^200", poll)
	return s, poll
}

func maybeGunzip(b []byte) io.Reader {
	if r, err := gzip.NewReader(bytes.NewReader(b)); err == nil {
		return r
	}
	return bytes.NewReader(b)
}

// subscribeGRPC subscribes to the service orders as a 2.x SDK.
func (n caller) subscribeGRPC(app string) *subscriber {
	conn, stream := grpcclient.Connect(n.t, fmt.Sprint("127.0.0.1:", n.Port+1000), grpcclient.Options{IP: "10.1.0.1"}, grpcclient.Setup{Module: "naming"})
	s := &subscriber{request: func(kind, fields string) string {
		p, err := conn.Call(n.t.Context(), kind, "{"+fields+"}", map[string]string{"app": app, "accessToken": n.token})
		must(n.t, err)
		return string(p.Body)
	}}
	go func() {
		for p := range stream.Pushes {
			if p.Type == "ClientDetectionRequest" {
				stream.Ack(p)
			} else {
				s.recordPush(string(p.Body), func() { stream.Ack(p) })
			}
		}
	}()
	awaitMatch(n.t, `"resultCode":200`, func() string { return s.request("SubscribeServiceRequest", orders+`,"subscribe":true`) })
	return s
}
