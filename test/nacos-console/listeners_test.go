package nacosconsole

import (
	"context"
	"crypto/md5"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"testing"

	"github.com/pharos-registry/pharos/test/support/server"
	"github.com/pharos-registry/pharos/test/support/wait"
)

// poller is a long-polling (Nacos 1.x) config client with a chosen source address.
type poller struct {
	http.Client

	s *server.Server
}

func newPoller(s *server.Server, ip string, noKeepAlive bool) *poller {
	d := net.Dialer{LocalAddr: &net.TCPAddr{IP: net.ParseIP(ip)}}
	return &poller{http.Client{Transport: &http.Transport{DialContext: d.DialContext, DisableKeepAlives: noKeepAlive}}, s}
}

func (p *poller) send(ctx context.Context, method, path, body string) (string, error) {
	r, err := http.NewRequestWithContext(ctx, method, p.s.URL(path), strings.NewReader(body))
	if err != nil {
		return "", err
	}
	r.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	r.Header.Set("Long-Pulling-Timeout", "30000")
	res, err := p.Do(r)
	if err != nil {
		return "", err
	}
	defer func() { _ = res.Body.Close() }()
	b, err := io.ReadAll(res.Body)
	return string(b), err
}

// follow listens to a config as an SDK does: it long-polls and fetches the config after each
// change.
func (p *poller) follow(ctx context.Context) {
	digest := ""
	for ctx.Err() == nil {
		changed, err := p.send(ctx, http.MethodPost, "/v1/cs/configs/listener", "Listening-Configs="+url.QueryEscape("rollout\x02G\x02"+digest+"\x01"))
		if err != nil || changed == "" {
			continue
		}
		if content, err := p.send(ctx, http.MethodGet, "/v1/cs/configs?dataId=rollout&group=G", ""); err == nil {
			sum := md5.Sum([]byte(content))
			digest = hex.EncodeToString(sum[:])
		}
	}
}

// A client counts as one listener even if it opens a new connection for each poll, and even after
// changes in quick succession.
func TestEveryPollerIsOneListener(t *testing.T) {
	t.Parallel()
	for name, noKeepAlive := range map[string]bool{"a connection for each request": true, "connections that stay": false} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := server.Start(t, server.Options{})
			console := newPoller(s, "127.0.0.1", false)
			publish := func(content string) {
				if out, err := console.send(t.Context(), http.MethodPost, "/v1/cs/configs", "dataId=rollout&group=G&content="+content); err != nil || out != "true" {
					t.Fatal(out, err)
				}
			}
			publish("one")
			for _, ip := range []string{"127.10.0.1", "127.10.0.2", "127.10.0.3", "127.10.0.4", "127.10.0.4"} {
				go newPoller(s, ip, noKeepAlive).follow(t.Context())
			}
			awaitListenerCounts(t, console)
			for _, content := range slices.Repeat([]string{"two", "one"}, 25) {
				publish(content)
				awaitListenerCounts(t, console)
			}
		})
	}
}

// awaitListenerCounts waits until the console API reports that all five clients have the latest
// version. It fails if the API ever reports more than five.
func awaitListenerCounts(t *testing.T, console *poller) {
	t.Helper()
	wait.Eventually(t, func() error {
		var tab struct {
			Data struct{ Counts map[string]int }
		}
		var row struct {
			Data struct{ Listeners, Behind int }
		}
		for path, into := range map[string]any{"/convergence": &tab, "": &row} {
			out, err := console.send(t.Context(), http.MethodGet, "/v3/console/ext/config"+path+"?groupName=G&dataId=rollout", "")
			if err != nil || json.Unmarshal([]byte(out), into) != nil {
				t.Fatal(out, err)
			}
		}
		c, r := tab.Data.Counts, row.Data
		if c["total"] > 5 || r.Listeners > 5 || r.Behind > r.Listeners {
			t.Fatalf("more than there are: %v, %+v", c, r)
		}
		if c["total"] == 5 && c["behind"] == 0 && r.Listeners == 5 && r.Behind == 0 {
			return nil
		}
		return fmt.Errorf("the console says %v, %+v", c, r)
	})
}
