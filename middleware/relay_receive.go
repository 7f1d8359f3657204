package middleware

import (
	"context"
	"crypto/tls"
	"errors"
	"log/slog"
	"net"
	"net/http"
	"net/url"
	"strconv"
	"time"
)

// headerClientConn carries the encoded clientConn of a relayed request. It is read only on the peer
// port, and the sender overwrites it, so a client cannot forge it.
const headerClientConn = "Pharos-Relayed-Conn"

// clientConn describes how a client reached the first node. It holds everything that the guards
// inspect apart from the request's headers, so that both nodes make the same decisions.
type clientConn struct {
	remote      string // ip:port of the client
	host        string // may be empty, which net/http would not send
	proto       string // HTTP/1.0 marks a proxy; see isProxied
	tls         bool
	consolePort bool
}

func clientConnOf(r *http.Request) clientConn {
	return clientConn{remote: r.RemoteAddr, host: r.Host, proto: r.Proto, tls: r.TLS != nil, consolePort: r.Context().Value(consolePortKey{}) != nil}
}

func (c clientConn) encode() string {
	return url.Values{
		"remote": {c.remote}, "host": {c.host}, "proto": {c.proto},
		"tls": {strconv.FormatBool(c.tls)}, "consolePort": {strconv.FormatBool(c.consolePort)},
	}.Encode()
}

// relayedKey is the context key that marks a relayed request on its receiver.
type relayedKey struct{}

func wasRelayed(ctx context.Context) bool { return ctx.Value(relayedKey{}) != nil }

// restoreClientConn returns a copy of the relayed request r as the first node received it. It returns
// false if r does not describe the client's connection.
func restoreClientConn(r *http.Request) (*http.Request, bool) {
	c, err := url.ParseQuery(r.Header.Get(headerClientConn))
	major, minor, ok := http.ParseHTTPVersion(c.Get("proto"))
	if err != nil || !ok || c.Get("remote") == "" {
		return nil, false
	}
	r = r.WithContext(context.WithValue(r.Context(), relayedKey{}, true))
	r.Header.Del(headerClientConn)
	r.RemoteAddr, r.Host = c.Get("remote"), c.Get("host")
	r.Proto, r.ProtoMajor, r.ProtoMinor = c.Get("proto"), major, minor
	r.TLS = nil // The encryption between the nodes says nothing about the client.
	if c.Get("tls") == "true" {
		r.TLS = &tls.ConnectionState{HandshakeComplete: true}
	}
	if c.Get("consolePort") == "true" {
		r = AtConsolePort(r)
	}
	return r, true
}

// Serve passes the requests that other nodes relay to h, until ctx is canceled. Requests in progress
// then have the duration drain to complete.
func (rl *Relay) Serve(ctx context.Context, h http.Handler, drain time.Duration) error {
	server := &http.Server{
		Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			original, ok := restoreClientConn(r)
			if !ok {
				http.Error(w, "malformed relayed request", http.StatusBadRequest)
				return
			}
			h.ServeHTTP(w, original)
		}),
		ReadHeaderTimeout: 10 * time.Second,
		MaxHeaderBytes:    2 << 20, // above any limit that the first node has applied
		ErrorLog:          slog.NewLogLogger(rl.log.Handler(), slog.LevelDebug),
	}
	served := make(chan error, 1)
	go func() { served <- server.Serve(rl.stream) }() // exits when the stream is closed
	select {
	case err := <-served:
		if errors.Is(err, net.ErrClosed) { // The peer transport has stopped, and reports its own error.
			return nil
		}
		return err
	case <-ctx.Done():
	}
	stop, cancel := context.WithTimeout(context.WithoutCancel(ctx), drain)
	defer cancel()
	if server.Shutdown(stop) != nil {
		rl.log.Warn("graceful shutdown timed out; aborting relayed requests", "drain", drain)
		_ = server.Close() // The stream is already closed.
	}
	if err := <-served; !errors.Is(err, http.ErrServerClosed) && !errors.Is(err, net.ErrClosed) {
		return err
	}
	return nil
}
