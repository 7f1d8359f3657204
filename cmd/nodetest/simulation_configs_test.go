//go:build linux

package nodetest_test

import (
	"context"
	"crypto/md5"
	"encoding/json"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/pharos-registry/pharos/controller/rpc/message"
)

// The clock config holds a number that increases every few seconds, so that its content shows how
// old a copy is.

// maxListenerStaleness adds the time that a listener needs to give up on a node and find another.
const maxListenerStaleness = maxStaleness + 15*time.Second

type publication struct {
	version int
	at      time.Time // when the write was acknowledged
}

func (s *simulation) publishClock(done <-chan struct{}, r *rand.Rand) {
	for version := 1; ; version++ {
		status, _ := s.call(r.IntN(len(s.up)), http.MethodPost, "/v1/cs/configs", "group", "G", "dataId", "clock", "content", strconv.Itoa(version))
		if status == http.StatusOK {
			s.mu.Lock()
			s.published = append(s.published, publication{version, time.Now()})
			s.mu.Unlock()
		}
		if !pause(done, 5*time.Second) {
			return
		}
	}
}

// readClock returns the version of the clock config at a node, or 0 if the node has none.
func (s *simulation) readClock(node int) (version int, ok bool) {
	status, content := s.call(node, http.MethodGet, "/v1/cs/configs", "group", "G", "dataId", "clock")
	version, _ = strconv.Atoi(content)
	return version, status == http.StatusOK || status == http.StatusNotFound
}

// checkClock checks that version, which came from node, was not replaced more than limit ago.
func (s *simulation) checkClock(holder string, node, version int, limit time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if st := s.current; st != nil && st.node == node && st.effect >= isolatesNode {
		return
	}
	i := slices.IndexFunc(s.published, func(p publication) bool { return p.version > version })
	if i >= 0 && time.Since(s.published[i].at) > limit {
		s.failf("%s at node %d has version %d, which was replaced at %s", holder, node, version, s.published[i].at.Format(clockFormat))
	}
}

func clockDigest(version int) string {
	if version == 0 {
		return ""
	}
	return fmt.Sprintf("%x", md5.Sum([]byte(strconv.Itoa(version))))
}

// listenOverGRPC follows the clock config as an SDK does: it queries only when it is notified, or
// when a new connection reports a change.
func (s *simulation) listenOverGRPC(done <-chan struct{}, node int) {
	version, outdated := 0, false
	refresh := func(c *sdk) {
		p, err := c.tryRequest("ConfigQueryRequest", `{"group":"G","dataId":"clock"}`)
		var response struct{ Content string }
		if err == nil && json.Unmarshal(p.Body, &response) == nil && response.Content != "" {
			version, _ = strconv.Atoi(response.Content)
			outdated = false
		}
	}
	s.stayConnected(done, node, "config", func(c *sdk, _ int, p message.Payload) {
		if p.Type == "ConfigChangeNotifyRequest" {
			outdated = true
			refresh(c)
		}
	}, func(c *sdk, node int, fresh bool) bool {
		if fresh {
			p, err := c.tryRequest("ConfigBatchListenRequest", `{"listen":true,"configListenContexts":[{"group":"G","dataId":"clock","md5":"`+clockDigest(version)+`"}]}`)
			if err != nil || !strings.Contains(string(p.Body), `"resultCode":200`) {
				return false
			}
			outdated = strings.Contains(string(p.Body), `"dataId":"clock"`)
		}
		if outdated {
			refresh(c)
		}
		s.checkClock("a gRPC listener", node, version, maxListenerStaleness)
		return true
	})
}

// listenOverHTTP follows the clock config with long polls over real connections. It changes to the
// next node only when a request fails.
func (s *simulation) listenOverHTTP(done <-chan struct{}, node int) {
	client := &http.Client{Timeout: 15 * time.Second, Transport: &http.Transport{
		DialContext: func(ctx context.Context, _, addr string) (net.Conn, error) {
			return s.lab.Net.Host(clientHost).Dial(ctx, addr)
		},
	}}
	defer client.CloseIdleConnections()
	for version := 0; pause(done, 100*time.Millisecond); {
		changed, ok := s.longPoll(client, node, version)
		if changed {
			var read int
			if read, ok = s.readClock(node); ok {
				version = read
			}
		}
		if !ok {
			node = (node + 1) % len(s.up)
			continue
		}
		s.checkClock("a long poll", node, version, maxListenerStaleness)
	}
}

func (s *simulation) longPoll(client *http.Client, node, version int) (changed, ok bool) {
	form := query("Listening-Configs", "clock\x02G\x02"+clockDigest(version)+"\x01").Encode()
	r, err := http.NewRequestWithContext(s.t.Context(), http.MethodPost, "http://"+s.lab.Nodes[node].Addr()+"/nacos/v1/cs/configs/listener", strings.NewReader(form))
	if err != nil {
		s.failf("long poll: %v", err)
		return false, false
	}
	r.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	r.Header.Set("Long-Pulling-Timeout", "10000")
	r.Header.Set("accessToken", s.admin)
	response, err := client.Do(r)
	if err != nil {
		return false, false
	}
	defer func() { _ = response.Body.Close() }()
	body, err := io.ReadAll(response.Body)
	ok = err == nil && response.StatusCode == http.StatusOK
	return ok && strings.HasPrefix(string(body), "clock"), ok
}
