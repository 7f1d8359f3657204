package badinput_test

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/pharos-registry/pharos/test/support/need"
	"github.com/pharos-registry/pharos/test/support/server"
	"github.com/pharos-registry/pharos/test/support/wait"
)

// The server must reject malformed HTTP or close the connection, and its state must not change.
func TestBrokenHTTP(t *testing.T) {
	t.Parallel()
	const head = "POST /nacos/v1/ns/instance HTTP/1.1\r\nHost: x\r\nContent-Type: application/x-www-form-urlencoded\r\n"
	const form = "serviceName=bad-svc&ip=10.50.0.9&port=80"
	s := server.Start(t, server.Options{})
	seedInstance(t, s)
	before := namingState(t, s)
	for name, raw := range map[string]string{
		"no HTTP at all":                      "\x16\x03\x01\x02\x00\x01\x00\r\n\r\n",
		"a chunk size that is none":           head + "Transfer-Encoding: chunked\r\n\r\nzz\r\n" + form + "\r\n0\r\n\r\n",
		"a negative chunk size":               head + "Transfer-Encoding: chunked\r\n\r\n-5\r\n" + form + "\r\n0\r\n\r\n",
		"a chunk size past 64 bits":           head + "Transfer-Encoding: chunked\r\n\r\nffffffffffffffffff\r\n" + form,
		"a chunk longer than it says":         head + "Transfer-Encoding: chunked\r\n\r\n5\r\n" + form + "\r\n0\r\n\r\n",
		"an endless chunk extension":          head + "Transfer-Encoding: chunked\r\n\r\n28;" + strings.Repeat("x", 1<<20) + "\r\n",
		"two lengths":                         head + "Content-Length: 40\r\nContent-Length: 41\r\n\r\n" + form,
		"length and chunks, the second hides": head + "Content-Length: abc\r\nTransfer-Encoding: chunked\r\n\r\n28\r\n" + form + "\r\n0\r\n\r\n",
		"a length below zero":                 head + "Content-Length: -1\r\n\r\n" + form,
		"an unknown transfer encoding":        head + "Transfer-Encoding: gzip, chunked\r\n\r\n28\r\n" + form + "\r\n0\r\n\r\n",
		"headers of 2 MB":                     head + "X-A: " + strings.Repeat("a", 2<<20) + "\r\n\r\n",
		"100,000 headers":                     head + strings.Repeat("X-A: a\r\n", 100_000) + "\r\n",
		"a target of 2 MB":                    "GET /nacos/v1/ns/instance/list?serviceName=" + strings.Repeat("a", 2<<20) + " HTTP/1.1\r\nHost: x\r\n\r\n",
		"a header without a colon":            head + "Broken\r\nContent-Length: 40\r\n\r\n" + form,
		"a null byte in a header":             head + "X: a\x00b\r\nContent-Length: 40\r\n\r\n" + form,
		"no host":                             "GET /nacos/v1/ns/service/list HTTP/1.1\r\n\r\n",
		"a length of 11 MB and nothing more":  head + "Content-Length: 11534336\r\n\r\n",
		"a form cut short":                    head + "Content-Length: 400\r\n\r\n" + form,
	} {
		t.Run(name, func(t *testing.T) {
			status, text := sendRaw(t, s, raw)
			if status != 0 && (status < 400 || (status > 499 && status != http.StatusNotImplemented && status != http.StatusHTTPVersionNotSupported)) {
				t.Errorf("answered %d %.200s", status, text)
			}
			checkErrorText(t, text)
			if diff := cmp.Diff(before, namingState(t, s)); diff != "" {
				t.Errorf("it changed something (-before +after):\n%s", diff)
			}
		})
	}
}

// A form that exceeds the size limit is rejected, whether or not it is chunked.
func TestLargeForms(t *testing.T) {
	t.Parallel()
	const begin, size = "serviceName=bad-svc&ip=10.50.0.9&port=80&metadata=", 10 << 20
	s := server.Start(t, server.Options{})
	for name, length := range map[string]int64{"with a length": int64(len(begin)) + size, "in chunks": -1} {
		body := io.MultiReader(strings.NewReader(begin), io.LimitReader(endlessReader{}, size))
		req, err := http.NewRequestWithContext(t.Context(), http.MethodPost, s.URL("/v1/ns/instance"), body)
		if err != nil {
			t.Fatal(err)
		}
		req.Header.Set("Content-Type", formType)
		req.ContentLength = length
		if status, text := roundTrip(t, s, req); status != http.StatusRequestEntityTooLarge {
			t.Errorf("a form of 10 MB %s is answered %d %.200s", name, status, text)
		}
	}
	checkAlive(t, s)
}

// These are prefixes of requests that the client never completes.
const (
	partialHeader = "POST /nacos/v1/ns/instance HTTP/1.1\r\nHost: x\r\nX-Slow: "
	partialBody   = "POST /nacos/v1/ns/instance HTTP/1.1\r\nHost: x\r\nContent-Type: " + formType + "\r\nContent-Length: 10000000\r\n\r\nserviceName="
)

// Connections with incomplete requests must not block other clients. The timeouts are one hour, so
// the valid request cannot succeed by outwaiting those connections. The test is not parallel,
// because together with the next test it would exceed the open file limit.
func TestIncompleteRequestsDoNotBlockOthers(t *testing.T) {
	s := server.Start(t, withTimeouts("1h"))
	openStalledConns(t, s, need.Size(1000, 10_000), partialHeader)
	openStalledConns(t, s, need.Size(300, 1000), partialBody)
	checkAlive(t, s)
}

// The server eventually closes connections with incomplete requests, even if the client keeps
// trickling header or body bytes.
func TestIncompleteRequestsTimeOut(t *testing.T) {
	t.Parallel()
	s := server.Start(t, withTimeouts("1s"))
	silent := openStalledConns(t, s, need.Size(300, 10_000), partialHeader)
	for name, begin := range map[string]string{"headers": partialHeader, "body": partialBody} {
		conn := openStalledConns(t, s, 1, begin)[0]
		wait.True(t, "the server hangs up on slow "+name, func() bool {
			_, err := io.WriteString(conn, "a")
			return err != nil
		})
	}
	limit := time.Now().Add(wait.Limit)
	for i, c := range silent {
		if !isClosedBy(c, limit) {
			t.Fatalf("connection %d is still open", i)
		}
	}
	s.WaitReady(wait.Limit) // retries, because the short timeouts also apply to valid requests
}

// withTimeouts returns server options that set the header and body timeouts to d.
func withTimeouts(d string) server.Options {
	return server.Options{Settings: map[string]string{"pharos.limits.header-timeout": d, "pharos.limits.body-timeout": d}}
}

// sendRaw sends raw and half-closes the connection. It returns the status and body of the first
// response, or status 0 if the server closes the connection without responding.
func sendRaw(t *testing.T, s *server.Server, raw string) (status int, text string) {
	t.Helper()
	conn := dial(t, s)
	go func() { // the server may close the connection during the write
		_, _ = io.WriteString(conn, raw)
		if tcp, ok := conn.(*net.TCPConn); ok {
			_ = tcp.CloseWrite()
		}
	}()
	return readResponse(t, conn)
}

// roundTrip sends a request and returns the response. Unlike an http.Client, it receives the
// response even if the server closes the connection before the whole request is sent.
func roundTrip(t *testing.T, s *server.Server, req *http.Request) (status int, text string) {
	t.Helper()
	conn := dial(t, s)
	go func() { _ = req.Write(conn) }()
	status, text = readResponse(t, conn)
	if status == 0 {
		t.Fatal("the server hangs up without an answer")
	}
	return status, text
}

func readResponse(t *testing.T, conn net.Conn) (status int, text string) {
	t.Helper()
	if err := conn.SetReadDeadline(time.Now().Add(wait.Limit)); err != nil {
		t.Fatal(err)
	}
	r, err := http.ReadResponse(bufio.NewReader(conn), nil)
	if errors.Is(err, os.ErrDeadlineExceeded) {
		t.Fatal("the server neither answers nor hangs up")
	}
	if err != nil {
		return 0, ""
	}
	defer func() { _ = r.Body.Close() }()
	b, _ := io.ReadAll(io.LimitReader(r.Body, 64<<10))
	return r.StatusCode, string(b)
}

func dial(t *testing.T, s *server.Server) net.Conn {
	t.Helper()
	conn, err := (&net.Dialer{}).DialContext(t.Context(), "tcp", "127.0.0.1:"+strconv.Itoa(s.Port))
	if err != nil {
		if errors.Is(err, syscall.EMFILE) {
			need.Missing(t, "more open files (ulimit -n)")
		}
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = conn.Close() })
	return conn
}

// openStalledConns opens n connections and sends an incomplete request on each.
func openStalledConns(t *testing.T, s *server.Server, n int, begin string) []net.Conn {
	t.Helper()
	conns := make([]net.Conn, n)
	for i := range conns {
		conns[i] = dial(t, s)
		if _, err := io.WriteString(conns[i], begin); err != nil {
			t.Fatal(fmt.Errorf("connection %d: %w", i, err))
		}
	}
	return conns
}

// isClosedBy reports whether the server closes c before the given time.
func isClosedBy(c net.Conn, until time.Time) bool {
	if err := c.SetReadDeadline(until); err != nil {
		return true
	}
	_, err := io.Copy(io.Discard, c)
	return !errors.Is(err, os.ErrDeadlineExceeded)
}

// endlessReader returns an unlimited number of 'x' bytes.
type endlessReader struct{}

// Read implements io.Reader.
func (endlessReader) Read(p []byte) (int, error) {
	for i := range p {
		p[i] = 'x'
	}
	return len(p), nil
}
