package main

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"net"
	"time"
)

// workload holds the requests of one operation for one deployment. They are built in advance, so
// that building them uses no CPU during the measurement.
type workload struct {
	op    *operation
	to    *deployment
	conns []*connLoad
}

// connLoad is one connection and its share of the requests, which it sends in a cycle.
type connLoad struct {
	host     string
	sdk      *sdk     // nil for HTTP
	requests [][]byte // in wire format
	sent     int
}

var errWrongResponse = errors.New("unexpected response")

// newWorkload distributes n requests over connections, and the connections over the nodes.
func (b *bench) newWorkload(ctx context.Context, c *deployment, op *operation, n int) (*workload, error) {
	t := &workload{op: op, to: c, conns: make([]*connLoad, min(b.conns, n))}
	if op.isGRPC() {
		if err := c.connect(ctx, len(t.conns), nil); err != nil {
			return nil, err
		}
	}
	for k := range t.conns {
		l := &connLoad{host: c.nodes[k%len(c.nodes)].host}
		t.conns[k] = l
		for i := k; i < n; i += len(t.conns) {
			if op.isGRPC() {
				l.sdk = c.sdks[k]
				l.requests = append(l.requests, l.sdk.encode(op.kind, op.text(i)))
			} else {
				l.requests = append(l.requests, op.httpRequest(l.host, c.token, i))
			}
		}
	}
	return t, nil
}

// withConnections calls work with a requestFunc for each connection. HTTP connections are reopened
// each time, because r-nacos closes idle ones during other deployments' turns. Work that takes far
// longer than expected is aborted.
func (t *workload) withConnections(ctx context.Context, expected time.Duration, work func([]requestFunc) error) error {
	ctx, cancel := context.WithTimeout(ctx, expected+2*readyTimeout)
	defer cancel()
	senders := make([]requestFunc, len(t.conns))
	var conns []net.Conn
	var httpConns []*httpConn
	defer func() {
		for _, w := range httpConns {
			w.close()
		}
	}()
	for k, l := range t.conns {
		if l.sdk != nil {
			conns = append(conns, l.sdk.conn)
			senders[k] = l.newRequestFunc(t.op, nil)
			continue
		}
		w, err := dial(ctx, l.host)
		if err != nil {
			return err
		}
		w.in, w.reused = bufio.NewReaderSize(w.conn, 8<<10), new(bytes.Buffer) // one read and no allocation per response
		httpConns = append(httpConns, w)
		senders[k], conns = l.newRequestFunc(t.op, w), append(conns, w.conn)
	}
	defer context.AfterFunc(ctx, func() {
		for _, c := range conns {
			_ = c.Close()
		}
	})()
	err := runParallel(ctx, len(senders), func(_ context.Context, k int) error { return senders[k]() }) // keep connection setup out of the measurement
	if err == nil {
		err = work(senders)
	}
	if err != nil {
		return fmt.Errorf("%s: %w", t.op.title, err)
	}
	return nil
}

func (l *connLoad) newRequestFunc(op *operation, w *httpConn) requestFunc {
	want := []byte(op.want)
	return func() (err error) {
		request := l.requests[l.sent%len(l.requests)]
		l.sent++
		var response []byte
		if op.isGRPC() {
			response, err = l.sdk.callEncoded(request)
		} else {
			response, err = w.fetch(request)
		}
		if err == nil && len(want) > 0 && bytes.Count(response, want) != max(op.times, 1) {
			return fmt.Errorf("%w: %.300s", errWrongResponse, response)
		}
		return err
	}
}

// sendOnce sends each request once.
func (t *workload) sendOnce(ctx context.Context) error {
	return t.withConnections(ctx, 0, func(senders []requestFunc) error {
		return runParallel(ctx, len(senders), func(_ context.Context, k int) (err error) {
			for remaining := len(t.conns[k].requests) - 1; remaining > 0 && err == nil; remaining-- { // withConnections already sent one
				err = senders[k]()
			}
			return err
		})
	})
}

// saturate runs one round at maximum throughput and adds the results to f.
func (t *workload) saturate(ctx context.Context, length time.Duration, f *samples) error {
	return t.withConnections(ctx, length, func(senders []requestFunc) error {
		if t.op.durable {
			t.to.awaitDeferred(ctx, fullIdle) // exclude the requests of withConnections
		}
		used, before := t.to.startMeter(), t.to.databaseCPU()
		start := time.Now()
		n, err := closedLoop(ctx, senders, length)
		f.add(perSecond, float64(n)/time.Since(start).Seconds())
		t.to.awaitDeferred(ctx, fullIdle)
		nodes, db := float64(used().Microseconds())/float64(n), float64((t.to.databaseCPU()-before).Microseconds())/float64(n)
		f.add(serverCPU, nodes)
		f.add(databaseCPU, db)
		f.add(residentMB, t.to.rss())
		f.add(privateMB, t.to.private())
		return err
	})
}

// measureLatency runs one round at a fixed rate and adds the p99 latency to f.
func (t *workload) measureLatency(ctx context.Context, rate float64, length time.Duration, f *samples) error {
	return t.withConnections(ctx, length, func(senders []requestFunc) error {
		took, err := openLoop(ctx, senders, rate, length)
		f.add(latency, quantile(took, 0.99))
		return err
	})
}
