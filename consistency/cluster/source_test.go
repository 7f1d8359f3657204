package cluster_test

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/pharos-registry/pharos/consistency/cluster"
	"github.com/pharos-registry/pharos/test/support/faketime"
)

func TestFileIsWatched(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newTestCluster(t)
		path := filepath.Join(t.TempDir(), "cluster.conf")
		write := func(text string) {
			if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
				t.Fatal(err)
			}
		}
		write("# ours\n10.0.0.0\n10.0.0.1:8848\n")
		n := []*node{
			l.start(0, "id0", cluster.Options{Source: cluster.File{Path: path, Port: 8848}}),
			l.start(1, "id1", cluster.Options{Source: cluster.Static(addrs(0, 1))}),
		}
		for _, x := range n {
			l.waitForStates(x, "UP UP", 3*time.Second)
		}
		l.start(2, "id2", cluster.Options{Source: cluster.Static(addrs(2))})
		write("10.0.0.0\n10.0.0.1\n10.0.0.2\n")
		l.waitForStates(n[0], "UP UP UP", 5*time.Second)
		for _, bad := range []string{"", "10.0.0.0,,:::\n", "#\n"} {
			write(bad)
			faketime.Pass(5 * time.Second)
			l.waitForStates(n[0], "UP UP UP", time.Second)
		}
		write("10.0.0.0\n10.0.0.2\n") // An operator's removal spreads to all nodes.
		l.waitForStates(n[0], "UP UP", 5*time.Second)
		if _, err := n[1].Wait(t.Context(), func(v *cluster.View) bool { return v.Removed }); err != nil {
			t.Error(err)
		}
		write("10.0.0.0\n10.0.0.1\n10.0.0.2\n")
		l.waitForStates(n[0], "UP UP UP", 5*time.Second)
		if n[0].SourceName() != "file" {
			t.Error(n[0].SourceName())
		}
		n[0].SetSource(cluster.Static(addrs(0, 1)))
		l.waitForStates(n[0], "UP UP", 5*time.Second)
	})
}

type resolver struct{ ips atomic.Pointer[[]string] }

func (r *resolver) LookupHost(context.Context, string) ([]string, error) {
	if p := r.ips.Load(); p != nil {
		return *p, nil
	}
	return nil, errors.New("no such host")
}

// A running node stays a member when DNS stops listing it.
func TestDNS(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newTestCluster(t)
		var r resolver
		r.ips.Store(&[]string{"10.0.0.1", "10.0.0.0"})
		o := cluster.Options{Source: cluster.DNS{Host: "pharos", Port: 8848, Resolver: &r}}
		n := []*node{l.start(0, "id0", o), l.start(1, "id1", o)}
		l.waitForStates(n[0], "UP UP", 3*time.Second)
		r.ips.Store(&[]string{"10.0.0.0"})
		faketime.Pass(20 * time.Second)
		l.waitForStates(n[0], "UP UP", time.Second)
		n[1].stop()
		l.waitForStates(n[0], "UP", 20*time.Second)
		r.ips.Store(nil)
		faketime.Pass(20 * time.Second)
		l.waitForStates(n[0], "UP", time.Second)
		if n[0].View().Left("id1", addr(1)) {
			t.Error("DNS removed a node for good")
		}
	})
}

func TestAddressServer(t *testing.T) {
	var ok atomic.Bool
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		if !ok.Load() {
			w.WriteHeader(http.StatusNotFound)
			return
		}
		_, _ = w.Write([]byte("10.0.0.2\n10.0.0.1:8849\n"))
	}))
	defer s.Close()
	a := &cluster.AddressServer{URL: s.URL, Port: 8848, Client: s.Client()}
	if _, err := a.Load(t.Context()); err == nil {
		t.Fatal("404 was taken for a list")
	}
	ok.Store(true)
	list, err := a.Load(t.Context())
	if diff := cmp.Diff([]string{"10.0.0.1:8849", "10.0.0.2:8848"}, list); diff != "" || err != nil {
		t.Error(diff, err)
	}
}

func TestLoadFails(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m, err := cluster.New(cluster.Options{
			ID: "a", Self: addr(0), Source: cluster.File{Path: "/nowhere/cluster.conf"},
			Meta: func() cluster.Meta { return cluster.Meta{} }, Logger: slog.New(slog.DiscardHandler),
		})
		if err != nil {
			t.Fatal(err)
		}
		if err := m.Load(t.Context()); !errors.Is(err, os.ErrNotExist) {
			t.Error(err)
		}
		if stateLine(m.View()) != "UP" { // A standalone node is up from the start.
			t.Error(stateLine(m.View()))
		}
	})
}

func TestParseList(t *testing.T) {
	for _, tt := range []struct {
		name, text string
		want       []string
		bad        bool
	}{
		{name: "forms", text: "b\n a:9000 ,[::1]:8849\n[::2]\n::3\n", want: []string{"[::1]:8849", "[::2]:8848", "[::3]:8848", "a:9000", "b:8848"}},
		{name: "comments", text: "#x\n\n   \n1.1.1.1 # first\n2.2.2.2:8848?raft_port=7\n", want: []string{"1.1.1.1:8848", "2.2.2.2:8848"}},
		{name: "twice", text: "a,a:8848\na", want: []string{"a:8848"}},
		{name: "windows", text: "a\r\nb\r\n", want: []string{"a:8848", "b:8848"}},
		{name: "carriage returns", text: "a # first\r# second\rb\r", want: []string{"a:8848", "b:8848"}},
		{name: "nothing", text: "\n"},
		{name: "no port", text: "a:", bad: true},
		{name: "no host", text: ":8848", bad: true},
		{name: "port without a peer port", text: "a:1000", bad: true},
		{name: "port too high", text: "a:65536", bad: true},
		{name: "no list", text: "http://a:8848/nacos", bad: true},
		{name: "two words", text: "a b", bad: true},
		{name: "too long", text: strings.Repeat("#", 2<<20), bad: true},
	} {
		t.Run(tt.name, func(t *testing.T) {
			got, err := cluster.ParseList(tt.text, 8848)
			if diff := cmp.Diff(tt.want, got); diff != "" || (err != nil) != tt.bad {
				t.Errorf("%s%v", diff, err)
			}
		})
	}
}

func FuzzParseList(f *testing.F) {
	f.Add("a:1,b\n#c\n[::1]:8848?x")
	f.Fuzz(func(t *testing.T, text string) {
		list, err := cluster.ParseList(text, 8848)
		if err != nil {
			return
		}
		pingAgain, err := cluster.ParseList(strings.Join(list, "\n"), 1)
		if err != nil || !slices.Equal(list, pingAgain) {
			t.Fatalf("%q became %q: %v", list, pingAgain, err)
		}
	})
}

// A cluster.conf with a common encoding or typo is either parsed correctly or rejected with its
// path. A misparsed address would count toward the quorum size.
func TestFileEncodingsAndTypos(t *testing.T) {
	path := filepath.Join(t.TempDir(), "cluster.conf")
	for _, tt := range []struct{ text, want, refused string }{
		{text: "\uFEFF10.0.0.1:8848\r\n10.0.0.2\r\n", want: "10.0.0.1:8848 10.0.0.2:8848"},
		{text: "\xff\xfea\x00\n\x00b\x00:\x009\x000\x000\x001\x00", want: "a:8848 b:9001"},
		{text: "# \xbc\xaf\xc8\xba\r\n10.0.0.1 # \xc5\xe4\r\n", want: "10.0.0.1:8848"},
		{text: "a\x00\n\x00", refused: "save it as UTF-8"},
		{text: "10.0.0.1\n10.0.0.2\uff1a8848\n", refused: "line 2"},
		{text: "10.0.0.1\uff0c10.0.0.2\n", refused: "non-ASCII character"},
		{text: "10.0.0.1;10.0.0.2\n", refused: "line 1"},
		{text: "http://10.0.0.1:8848\n", refused: "line 1"},
	} {
		if err := os.WriteFile(path, []byte(tt.text), 0o600); err != nil {
			t.Fatal(err)
		}
		got, err := cluster.File{Path: path, Port: 8848}.Load(t.Context())
		switch {
		case tt.refused == "" && (err != nil || strings.Join(got, " ") != tt.want):
			t.Errorf("%q: %q %v, want %q", tt.text, got, err, tt.want)
		case tt.refused != "" && (err == nil || !strings.Contains(err.Error(), tt.refused) || !strings.Contains(err.Error(), path)):
			t.Errorf("%q: %q %v, want an error with %q and the file's name", tt.text, got, err, tt.refused)
		}
	}
}

// hostList is a Resolver for which only the listed hosts exist.
type hostList []string

func (l hostList) LookupHost(_ context.Context, host string) ([]string, error) {
	if slices.Contains(l, host) {
		return []string{"10.0.0.1"}, nil
	}
	return nil, &net.DNSError{Err: "no such host", Name: host, IsNotFound: true}
}

// A pod that Kubernetes has not created yet has no DNS name. A member listed by IP address is
// assumed to exist.
func TestExisting(t *testing.T) {
	for _, tt := range []struct {
		source   cluster.Source
		existing int
	}{
		{cluster.Static{"p-0.x:8848", "p-1.x:8848", "p-2.x:8848"}, 1},
		{cluster.Static{"p-0.x:8848", "p-1.x:8848", "known:8848"}, 2},
		{cluster.Static{"p-0.x:8848", "10.0.0.2:8848", "10.0.0.3:8848"}, 3},
	} {
		m, err := cluster.New(cluster.Options{
			ID: "id0", Self: "p-0.x:8848", Source: tt.source, Resolver: hostList{"known"}, Logger: slog.New(slog.DiscardHandler),
			Meta: func() cluster.Meta { return cluster.Meta{} },
		})
		if err != nil {
			t.Fatal(err)
		}
		if err := m.Load(t.Context()); err != nil {
			t.Fatal(err)
		}
		if existing, all := m.Existing(t.Context()); existing != tt.existing || all != 3 {
			t.Errorf("%v: %d of %d exist, want %d of 3", tt.source, existing, all, tt.existing)
		}
	}
}

// A new pod can get a cached DNS answer that lists only deleted pods. When the answer changes, the
// pod must at no time appear to be alone, or it would bootstrap a cluster of its own.
func TestStaleDNSAnswer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newTestCluster(t)
		var r resolver
		r.ips.Store(&[]string{"10.0.0.3", "10.0.0.4", "10.0.0.5"})
		n := l.start(0, "id0", cluster.Options{Source: cluster.DNS{Host: "pharos", Port: 8848, Resolver: &r}})
		l.waitForStates(n, "UP DOWN DOWN DOWN", time.Minute)
		r.ips.Store(&[]string{"10.0.0.0", "10.0.0.1", "10.0.0.2"})
		for second := range 15 {
			if existing, _ := n.Existing(t.Context()); existing != 3 {
				t.Errorf("after %d s, %d members exist, want 3", second, existing)
			}
			if _, ok := n.View().Member(addr(1)); !ok && !n.Lists(addr(3)) {
				t.Errorf("after %d s, the old pods are delisted, but the new pods are not members", second)
			}
			faketime.Pass(time.Second)
		}
	})
}
