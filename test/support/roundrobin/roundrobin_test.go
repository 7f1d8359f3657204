package roundrobin_test

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/pharos-registry/pharos/test/support/need"
	"github.com/pharos-registry/pharos/test/support/roundrobin"
	"github.com/pharos-registry/pharos/test/support/server"
	"github.com/pharos-registry/pharos/test/support/wait"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// dial starts a proxy for three nodes, and connects to it from an IP address. Each node responds
// with its number, the client's IP address, the number of headers and the body.
func dial(t *testing.T, protocol roundrobin.Protocol, from string) (net.Conn, *bufio.Reader) {
	t.Helper()
	var nodes []netip.AddrPort
	for i := range 3 {
		node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			body, _ := io.ReadAll(r.Body)
			_, _ = fmt.Fprintf(w, "%d %s %d %s", i, netip.MustParseAddrPort(r.RemoteAddr).Addr(), len(r.Header), body)
		}))
		t.Cleanup(node.Close)
		nodes = append(nodes, netip.MustParseAddrPort(node.Listener.Addr().String()))
	}
	address := fmt.Sprint("127.0.0.1:", server.FreePort(t))
	proxy, err := roundrobin.Start(t.Context(), protocol, address, nodes)
	must(t, err)
	t.Cleanup(proxy.Wait)
	dialer := net.Dialer{LocalAddr: &net.TCPAddr{IP: net.ParseIP(from)}}
	conn, err := dialer.Dial("tcp", address)
	must(t, err)
	t.Cleanup(func() { _ = conn.Close() })
	must(t, conn.SetDeadline(time.Now().Add(wait.Limit)))
	return conn, bufio.NewReader(conn)
}

// exchange sends raw bytes, and checks the bodies of the responses.
func exchange(t *testing.T, conn net.Conn, in *bufio.Reader, raw string, want ...string) {
	t.Helper()
	_, err := io.WriteString(conn, raw)
	must(t, err)
	for _, w := range want {
		response, err := http.ReadResponse(in, nil)
		must(t, err)
		body, err := io.ReadAll(response.Body)
		must(t, err)
		must(t, response.Body.Close())
		if string(body) != w {
			t.Fatalf("%.80q: got %.80q, want %.80q", raw, body, w)
		}
	}
}

const (
	get  = "GET / HTTP/1.1\r\nHost: x\r\n\r\n"
	post = "POST / HTTP/1.1\r\nHost: x\r\n"
)

func TestEachRequestGoesToAnotherNode(t *testing.T) {
	conn, in := dial(t, roundrobin.HTTP, "127.0.0.1")
	large := strings.Repeat(get, 10_000)
	exchange(t, conn, in, get, "1 127.0.0.1 0 ")
	exchange(t, conn, in, post+fmt.Sprintf("Content-Length: %d\r\n\r\n", len(large))+large, "2 127.0.0.1 1 "+large)
	exchange(t, conn, in, post+"Transfer-Encoding: chunked\r\n\r\n1\r\na\r\n1\r\nb\r\n0\r\n\r\n", "0 127.0.0.1 0 ab")
	exchange(t, conn, in, post+"Expect: 100-continue\r\nContent-Length: 1\r\n\r\n", "")
	exchange(t, conn, in, "c", "1 127.0.0.1 2 c")
	exchange(t, conn, in, get+get, "2 127.0.0.1 0 ", "2 127.0.0.1 0 ")
	exchange(t, conn, in, "GET / HTTP/1.0\r\n\r\n", "0 127.0.0.1 0 ")
	if rest, err := io.ReadAll(in); err != nil || len(rest) > 0 {
		t.Errorf("after the node closed the connection: got %q, %v", rest, err)
	}
}

func TestTCPConnectionStaysOnOneNode(t *testing.T) {
	conn, in := dial(t, roundrobin.TCP, "127.0.0.1")
	exchange(t, conn, in, get, "1 127.0.0.1 0 ")
	exchange(t, conn, in, get, "1 127.0.0.1 0 ")
}

func TestNodeSeesTheClientAddress(t *testing.T) {
	need.Linux(t, "which has more than one loopback address")
	conn, in := dial(t, roundrobin.HTTP, "127.0.0.9")
	exchange(t, conn, in, get, "1 127.0.0.9 0 ")
}
