//go:build linux

package cluster

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/pharos-registry/pharos/test/support/server"
	"github.com/pharos-registry/pharos/test/support/wait"
)

// listenerPage is the console's list of listeners.
type listenerPage struct {
	Data struct {
		TotalCount int
		PageItems  []struct{ DataID, Node string }
		Nodes      []struct {
			Address string
			OK      bool
		}
	}
}

// String returns the listeners and the unresponsive nodes on one line.
func (l listenerPage) String() string {
	var all []string
	for _, x := range l.Data.PageItems {
		all = append(all, x.DataID+" at "+x.Node)
	}
	slices.Sort(all)
	for _, n := range l.Data.Nodes {
		if !n.OK {
			all = append(all, n.Address+" is silent")
		}
	}
	return strings.Join(all, ", ")
}

// getJSON fetches a URL and decodes the response into out.
func getJSON(t *testing.T, address string, out any) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), wait.Limit)
	defer cancel()
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, address, nil)
	if err != nil {
		t.Fatal(err)
	}
	a, err := http.DefaultClient.Do(r)
	if err != nil {
		t.Fatal(err)
	}
	body, err := io.ReadAll(a.Body)
	_ = a.Body.Close() // the body is fully read
	if err != nil || a.StatusCode != http.StatusOK {
		t.Fatalf("%s: %d %s, %v", address, a.StatusCode, body, err)
	}
	if err := json.Unmarshal(body, out); err != nil {
		t.Fatalf("%s: %v: %s", address, err, body)
	}
}

// longPollForever repeatedly long-polls the API at base for a config that does not exist, until ctx is done.
func longPollForever(ctx context.Context, base, dataID string) {
	form := url.Values{"Listening-Configs": {dataID + "\x02G\x02\x01"}}
	for ctx.Err() == nil {
		r, err := http.NewRequestWithContext(ctx, http.MethodPost, base+"/v1/cs/configs/listener", strings.NewReader(form.Encode()))
		if err != nil {
			return
		}
		r.Header.Set("Content-Type", "application/x-www-form-urlencoded")
		r.Header.Set("Long-Pulling-Timeout", "30000")
		a, err := http.DefaultClient.Do(r)
		if err != nil {
			pause(ctx, 100*time.Millisecond)
			continue
		}
		_, _ = io.Copy(io.Discard, a.Body) // poll again regardless of the response
		_ = a.Body.Close()
	}
}

// Each of three nodes lists the listeners of all nodes. After one node is killed, the others report
// it as unresponsive.
func TestConsoleShowsAllNodes(t *testing.T) {
	t.Parallel()
	nodes := server.StartCluster(t, 3, server.ClusterOptions{}).Nodes
	var want []string
	for i, s := range nodes {
		go longPollForever(t.Context(), s.URL(""), fmt.Sprint("config-", i))
		want = append(want, fmt.Sprintf("config-%d at %s", i, s.Addr()))
	}
	shows := func(s *server.Server, want string) {
		t.Helper()
		wait.Equal(t, "the listeners that "+s.Addr()+" shows", want, func() string {
			var seen listenerPage
			getJSON(t, s.URL("/v3/console/ext/listeners"), &seen)
			return seen.String()
		})
	}
	for _, s := range nodes {
		shows(s, strings.Join(want, ", "))
	}
	nodes[2].Kill()
	want[2] = nodes[2].Addr() + " is silent"
	for _, s := range nodes[:2] {
		shows(s, strings.Join(want, ", "))
	}
}
