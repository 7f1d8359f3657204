// Package httpstop stops HTTP servers without losing a request that a client has already sent.
//
// [http.Server.Shutdown] alone loses two kinds of requests: closing the listener resets the connections
// that wait in its queue, and a request that is read after the call gets no response. A proxy cannot
// repeat a POST in either case.
//
// One window remains, because Linux has no call that closes a listener but completes its handshakes: a
// connection whose handshake is in progress when the port closes is reset. Other systems do not report
// the length of the queue, so they also reset the connections in it.
package httpstop

import (
	"context"
	"errors"
	"net"
	"net/http"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// lingerTime limits the wait of Port.Linger. Only connections that are rarely used remain after it.
	lingerTime = 100 * time.Millisecond
	// settleTimeout limits each wait of Quiesce. Requests that take longer complete during Shutdown.
	settleTimeout = time.Second
	pollInterval  = 2 * time.Millisecond
)

// Port is an open port and its server.
type Port struct {
	Listener net.Listener // the listener that Server serves
	Socket   net.Listener // the listener without its wrappers
	Open     func() int64 // returns the number of open connections
	Server   *http.Server
	// Linger makes Quiesce give a proxy some time to retire its persistent connections. Closing an idle
	// connection loses the request that the proxy may be sending on it at that moment.
	Linger bool

	closing atomic.Bool
}

// Serve serves a listener of the port until it is closed. It returns an error only if the listener fails
// before the stop.
func (p *Port) Serve(l net.Listener) error {
	err := p.Server.Serve(l)
	if p.closing.Load() || errors.Is(err, http.ErrServerClosed) || errors.Is(err, net.ErrClosed) {
		return nil
	}
	return err
}

// Wrap returns a handler that asks clients to close their connections once the port is closing.
func (p *Port) Wrap(h http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if p.closing.Load() {
			w.Header().Set("Connection", "close")
			w.Header().Del("Keep-Alive")
		}
		h.ServeHTTP(w, r)
	})
}

// Quiesce closes the ports, calls release to end the long polls, and waits briefly until the accepted
// requests are complete. busy reports whether other requests are in progress.
func Quiesce(ports []*Port, release func(), busy func() bool) {
	var wg sync.WaitGroup
	for _, p := range ports {
		wg.Go(p.stopAccepting)
	}
	wg.Wait()
	release()
	await(settleTimeout, func() bool {
		for _, p := range ports {
			if p.Open() > 0 {
				return false
			}
		}
		return !busy()
	})
}

// stopAccepting closes the port once its queue is empty, and closes each connection after its response.
func (p *Port) stopAccepting() {
	p.closing.Store(true)
	await(settleTimeout, func() bool { return refuseIfQueueEmpty(p.Socket) })
	_ = p.Listener.Close() // Serve may have closed it already.
	if p.Linger {
		await(lingerTime, func() bool { return p.Open() == 0 })
	}
	p.Server.SetKeepAlivesEnabled(false)
}

func await(limit time.Duration, condition func() bool) {
	deadline := time.Now().Add(limit)
	for !condition() && time.Now().Before(deadline) {
		time.Sleep(pollInterval)
	}
}

// Shutdown waits for the remaining requests of the ports. When ctx ends, it aborts them and returns false.
func Shutdown(ctx context.Context, ports []*Port) (graceful bool) {
	errs := make([]error, len(ports))
	var wg sync.WaitGroup
	for i, p := range ports {
		wg.Go(func() {
			err := p.Server.Shutdown(ctx)
			if err != nil && !errors.Is(err, net.ErrClosed) {
				errs[i] = errors.Join(err, p.Server.Close())
			}
		})
	}
	wg.Wait()
	return errors.Join(errs...) == nil
}
