package main

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

const (
	jdkMaxIdle     = 5                // idle connections per server
	jdkIdleTimeout = 5 * time.Second  // unless a response names another timeout
	jdkTimeout     = 45 * time.Second // of a long poll; applied to all requests, so that a busy machine causes no retries
)

// traffic counts the HTTP traffic of a fleet.
type traffic struct{ requests, dials, bodyBytes atomic.Int64 }

// jdkClient reuses connections like the HttpURLConnection of one JVM.
type jdkClient struct {
	ip      net.IP
	traffic *traffic

	mu   sync.Mutex            // guards idle
	idle map[string][]*jdkConn // by host; the most recently used is last
}

// jdkConn is a connection of a jdkClient.
type jdkConn struct {
	httpConn

	discard func()
	expires time.Time
}

// jdkRequest is a request to the v1 API. Each header ends with CRLF.
type jdkRequest struct{ host, method, path, headers, body string }

// jdkResponse is a response with a decoded body.
type jdkResponse struct {
	status                          int
	body                            []byte
	connection, keepAlive, encoding string // lowercase headers
}

func (r *jdkResponse) setHeader(name, value []byte) {
	text := func() string { return string(bytes.ToLower(bytes.TrimSpace(value))) }
	switch string(bytes.ToLower(name)) {
	case "connection":
		r.connection = text()
	case "keep-alive":
		r.keepAlive = text()
	case "content-encoding":
		r.encoding = text()
	}
}

// idleTimeout returns how long the JDK would reuse the connection after this response.
func (r *jdkResponse) idleTimeout() time.Duration {
	switch r.connection {
	case "close":
		return 0
	case "keep-alive": // otherwise the JDK ignores the Keep-Alive header
		var seconds int
		if _, err := fmt.Sscanf(r.keepAlive, "timeout=%d", &seconds); err == nil {
			return time.Duration(seconds) * time.Second
		}
	}
	return jdkIdleTimeout
}

// do sends a request. If the server has closed an idle connection, it retries on a new connection, which
// stays open no longer than ctx.
func (c *jdkClient) do(ctx context.Context, r jdkRequest) (jdkResponse, error) {
	defer c.traffic.requests.Add(1)
	if w := c.takeIdle(r.host); w != nil {
		if response, err := c.exchange(w, r); err == nil || errors.Is(err, os.ErrDeadlineExceeded) || errors.Is(err, errBadResponse) {
			return response, err
		}
	}
	dialer := net.Dialer{LocalAddr: &net.TCPAddr{IP: c.ip}, Timeout: jdkTimeout, KeepAlive: -1}
	conn, err := dialer.DialContext(ctx, "tcp4", r.host)
	if err != nil {
		return jdkResponse{}, fmt.Errorf("connect: %w", err)
	}
	c.traffic.dials.Add(1)
	w := &jdkConn{conn: conn, in: bufio.NewReaderSize(conn, 8<<10)}
	stop := context.AfterFunc(ctx, w.close)
	w.discard = func() {
		stop()
		w.close()
	}
	return c.exchange(w, r)
}

// exchange sends a request on w, and then retains or closes w.
func (c *jdkClient) exchange(w *jdkConn, r jdkRequest) (response jdkResponse, err error) {
	if r.body != "" {
		r.headers += fmt.Sprintf("Content-Length: %d\r\n", len(r.body))
	}
	err = w.send(fmt.Appendf(nil, "%s /nacos/v1%s HTTP/1.1\r\n%sAccept-Charset: UTF-8\r\nHost: %s\r\n"+
		"Accept: text/html, image/gif, image/jpeg, */*; q=0.2\r\nConnection: keep-alive\r\n\r\n", r.method, r.path, r.headers, r.host))
	if err == nil && r.body != "" {
		err = w.send([]byte(r.body)) // the JDK writes the body separately
	}
	if err == nil {
		w.onHeader = response.setHeader
		response.status, response.body, err = w.receive(jdkTimeout)
	}
	if err != nil || !c.retain(r.host, w, response.idleTimeout()) {
		w.discard()
	}
	c.traffic.bodyBytes.Add(int64(len(response.body)))
	if response.encoding == "gzip" {
		response.body = decompress(response.body)
	}
	return response, err
}

// retain adds w to the idle connections, and reports whether it did.
func (c *jdkClient) retain(host string, w *jdkConn, timeout time.Duration) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if timeout == 0 || len(c.idle[host]) == jdkMaxIdle {
		return false
	}
	w.expires, c.idle[host] = time.Now().Add(timeout), append(c.idle[host], w)
	return true
}

// takeIdle returns the most recently used connection to host, or nil.
func (c *jdkClient) takeIdle(host string) (w *jdkConn) {
	c.closeExpired(host)
	c.mu.Lock()
	defer c.mu.Unlock()
	if last := len(c.idle[host]) - 1; last >= 0 {
		w, c.idle[host] = c.idle[host][last], c.idle[host][:last]
	}
	return w
}

func (c *jdkClient) closeExpired(hosts ...string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, host := range hosts {
		c.idle[host] = slices.DeleteFunc(c.idle[host], func(w *jdkConn) bool {
			expired := time.Now().After(w.expires)
			if expired {
				w.discard()
			}
			return expired
		})
	}
}
