package agent

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/miekg/dns"

	"github.com/pharos-registry/pharos/cmd/client"
	"github.com/pharos-registry/pharos/cmd/nodetest"
	"github.com/pharos-registry/pharos/service/dns/resolve"
	st "github.com/pharos-registry/pharos/service/servicetest"
	"github.com/pharos-registry/pharos/test/support/need"
	"github.com/pharos-registry/pharos/test/support/wait"
)

func TestChecks(t *testing.T) {
	need.Process(t)
	need.Linux(t, "to read /proc")
	web := httptest.NewServer(http.FileServer(http.Dir(t.TempDir())))
	defer web.Close()
	secure := httptest.NewTLSServer(web.Config.Handler)
	defer secure.Close()
	pidFile := func(pid int) string {
		path := filepath.Join(t.TempDir(), "pid")
		st.Must(t, os.WriteFile(path, []byte(strconv.Itoa(pid)+"\nmore\n"), 0o600))
		return path
	}
	for c, want := range map[*Check]string{
		{}:                                   "<nil>",
		{TCP: "127.0.0.1:1"}:                 "refused",
		{HTTP: web.URL}:                      "<nil>",
		{HTTP: secure.URL}:                   "<nil>",
		{HTTP: web.URL + "/none"}:            "returned status 404",
		{Process: filepath.Base(os.Args[0])}: "<nil>",
		{Process: "no-such-name"}:            "no process named",
		{PIDFile: pidFile(os.Getpid())}:      "<nil>",
		{PIDFile: pidFile(1 << 30)}:          "is not running",
		{PIDFile: pidFile(-1)}:               "does not contain a valid process ID",
		{Command: []string{"true"}}:          "<nil>",

		{Command: []string{"sh", "-c", "echo full; exit 3"}}:              "exit status 3: full",
		{Command: []string{"sh", "-c", "sleep 99"}, Timeout: minInterval}: "deadline exceeded",
	} {
		if c.Timeout == 0 {
			c.Timeout = wait.Limit
		}
		if err := c.run(t.Context(), web.Listener.Addr().String(), ""); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%+v: %v, want %s", c, err, want)
		}
	}
}

func TestTLSVerificationSkippedOnlyForOwnHost(t *testing.T) {
	for host, want := range map[string]bool{"localhost": true, "::1": true, "10.0.0.7": true, "10.0.0.8": false, "web.example": false} {
		st.Equal(t, host, isOwnHost(host, "10.0.0.7:443"), want)
	}
}

// A background process can still write to its inherited output after the command exits.
func TestDaemonOutlivesItsCommand(t *testing.T) {
	need.Process(t)
	need.Program(t, "sh")
	dir := t.TempDir()
	const daemon = `(while [ -d "$PWD" ] && [ ! -e go ]; do sleep 0.05; done; echo out && echo err >&2 && : >alive) &`
	st.Must(t, execute(t.Context(), []string{"sh", "-c", daemon}, dir))
	st.Must(t, os.WriteFile(filepath.Join(dir, "go"), nil, 0o600))
	wait.Equal(t, "it goes on after writing", true, func() bool {
		_, err := os.Stat(filepath.Join(dir, "alive"))
		return err == nil
	})
}

// A name keeps resolving through an hour-long outage, and through the grace period after a server
// restarts without its data.
func TestCacheThroughAnOutage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lab, log := nodetest.Cluster(t, 1), slog.New(slog.NewTextHandler(t.Output(), nil))
		node := lab.Nodes[0]
		f, err := parse(t, "servers: ["+node.Addr()+"]\nip: 10.9.0.1\ndns:", t.TempDir())
		st.Must(t, err)
		servers, err := newServerPool(t.Context(), f, Options{Dial: dialer(lab), Log: log})
		st.Must(t, err)
		c := newServiceCache(f, servers, log)
		var work sync.WaitGroup
		work.Go(func() { c.run(t.Context()) })
		t.Cleanup(work.Wait)
		r := resolve.New(resolve.Options{Directory: c.directory, Source: c})
		after := func(d time.Duration, rcode int) {
			t.Helper()
			time.Sleep(d)
			for asked := time.Now(); ; {
				a := r.Resolve(resolve.Question{Name: "orders.nacos.", Type: dns.TypeA})
				if p, ok := errors.AsType[*resolve.PendingError](a.Err); ok {
					<-p.Done
					continue
				}
				st.Equal(t, "code", a.Rcode, rcode)
				st.Equal(t, "in time", time.Since(asked) < 2*staleWaitTimeout, true)
				return
			}
		}
		after(0, dns.RcodeNameError)
		node.Call("POST", "/v1/ns/instance", url.Values{"serviceName": {"orders"}, "ip": {"10.0.0.1"}, "port": {"80"}})
		after(2*time.Second, dns.RcodeSuccess)
		node.Crash()
		after(5*time.Minute, dns.RcodeSuccess)
		after(time.Hour, dns.RcodeSuccess)
		st.Must(t, os.RemoveAll(node.Dir()))
		node.Start()
		node.Ready()
		after(outageGracePeriod/2, dns.RcodeSuccess)
		after(outageGracePeriod, dns.RcodeNameError)
	})
}

func dialer(lab *nodetest.Lab) func(context.Context, string, string) (net.Conn, error) {
	return func(ctx context.Context, _, to string) (net.Conn, error) {
		return lab.Net.Host("10.9.0.1:1").Dial(ctx, to)
	}
}

func TestDeniedLoginIsNotRetriedImmediately(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lab := nodetest.Cluster(t, 1)
		node := lab.Nodes[0]
		servers, err := newServerPool(t.Context(), &File{Servers: []string{"http://" + node.Addr() + "/nacos"}, User: "ann"}, Options{Password: "wrong", Dial: dialer(lab)})
		st.Must(t, err)
		rejected := func() bool {
			_, err := servers.session.Load().clients[0].SDK().ServiceNames(t.Context(), "", "")
			_, ok := errors.AsType[*client.Error](err)
			return ok
		}
		st.Equal(t, "refused", rejected(), true)
		servers.http.CloseIdleConnections()
		servers.http.Transport = &http.Transport{DialContext: func(context.Context, string, string) (net.Conn, error) { return nil, net.ErrClosed }}
		st.Equal(t, "refused without a call", rejected(), true)
		time.Sleep(minLoginInterval)
		st.Equal(t, "refused without a call after the pause", rejected(), false)
	})
}
