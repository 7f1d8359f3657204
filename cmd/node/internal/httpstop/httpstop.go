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
	// stallTimeout ends a wait of Quiesce that makes no progress. Slow requests complete during Shutdown.
	stallTimeout = time.Second
	pollInterval = 2 * time.Millisecond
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

	closing   atomic.Bool
	accepting atomic.Int64 // the running calls of Serve, each of which may hold a connection that Open does not count yet
}

// Serve serves l, which is or wraps p.Listener, until it is closed. It returns an error only if the listener
// fails before the stop.
func (p *Port) Serve(l net.Listener) error {
	p.accepting.Add(1)
	defer p.accepting.Add(-1)
	return p.ServeReturned(l)
}

// ServeReturned is like Serve for a listener that returns connections which the port has accepted before.
// Only Shutdown closes it.
func (p *Port) ServeReturned(l net.Listener) error {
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

// Quiesce closes the ports, calls release to end the long polls, and waits while the accepted requests
// complete, at most until ctx ends. others returns the number of requests in progress that use no port.
func Quiesce(ctx context.Context, ports []*Port, release func(), others func() int64) {
	var wg sync.WaitGroup
	for _, p := range ports {
		wg.Go(func() { p.stopAccepting(ctx) })
	}
	wg.Wait()
	release()
	awaitZero(ctx, func() int64 {
		remaining := others()
		for _, p := range ports {
			remaining += p.accepting.Load() + p.Open()
		}
		return remaining
	})
}

// stopAccepting closes the port once its queue is empty, and closes each connection after its response.
func (p *Port) stopAccepting(ctx context.Context) {
	p.closing.Store(true)
	awaitZero(ctx, func() int64 { return refuseIfQueueEmpty(p.Socket) })
	_ = p.Listener.Close() // Serve may have closed it already.
	if p.Linger {
		linger, cancel := context.WithTimeout(ctx, lingerTime)
		defer cancel()
		awaitZero(linger, p.Open)
	}
	p.Server.SetKeepAlivesEnabled(false)
}

// awaitZero polls count until it returns zero, has reached no new minimum for stallTimeout, or ctx ends.
// A stall is measured in polls, so that time in which the process gets no CPU does not count.
func awaitZero(ctx context.Context, count func() int64) {
	var stalled time.Duration
	for lowest := count(); lowest > 0 && stalled < stallTimeout && ctx.Err() == nil; {
		time.Sleep(pollInterval)
		stalled += pollInterval
		if n := count(); n < lowest {
			lowest, stalled = n, 0
		}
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
