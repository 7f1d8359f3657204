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
type traffic struct {
	op    *operation
	to    *contender
	lanes []*lane
}

// connLoad is one connection and its share of the requests, which it sends in a cycle.
type lane struct {
	host     string
	sdk      *sdk // nil for HTTP
	requests [][]byte
	sent     int
}

var errWrongAnswer = errors.New("a wrong answer")

// newWorkload distributes n requests over connections, and the connections over the nodes.
func (b *bench) newTraffic(ctx context.Context, c *contender, op *operation, n int) (*traffic, error) {
	t := &traffic{op: op, to: c, lanes: make([]*lane, min(b.conns, n))}
	if op.grpc() {
		if err := c.connect(ctx, len(t.lanes), nil); err != nil {
			return nil, err
		}
	}
	for k := range t.lanes {
		l := &lane{host: c.nodes[k%len(c.nodes)].host}
		t.lanes[k] = l
		for i := k; i < n; i += len(t.lanes) {
			if op.grpc() {
				l.sdk = c.sdks[k]
				l.requests = append(l.requests, l.sdk.pack(op.kind, op.text(i)))
			} else {
				l.requests = append(l.requests, op.overHTTP(l.host, c.token, i))
			}
		}
	}
	return t, nil
}

// withConnections calls work with a requestFunc for each connection. HTTP connections are reopened
// each time, because r-nacos closes idle ones during other deployments' turns. Work that takes far
// longer than expected is aborted.
func (t *traffic) connected(ctx context.Context, expected time.Duration, work func([]asker) error) error {
	ctx, cancel := context.WithTimeout(ctx, expected+2*readyLimit)
	defer cancel()
	askers, conns := make([]asker, len(t.lanes)), make([]net.Conn, len(t.lanes))
	var wires []*wire
	defer func() {
		for _, w := range wires {
			w.close()
		}
	}()
	for k, l := range t.lanes {
		if l.sdk != nil {
			askers[k], conns[k] = t.asker(l, l.sdk.ask), l.sdk.conn
			continue
		}
		w, err := dial(ctx, l.host)
		if err != nil {
			return err
		}
		w.in, w.reused = bufio.NewReaderSize(w.conn, 8<<10), new(bytes.Buffer) // one read and no allocation per response
		wires = append(wires, w)
		askers[k], conns[k] = t.asker(l, w.ask), w.conn
	}
	defer context.AfterFunc(ctx, func() {
		for _, c := range conns {
			_ = c.Close()
		}
	})()
	err := sideBySide(ctx, len(askers), func(_ context.Context, k int) error { return askers[k]() }) // keep connection setup out of the measurement
	if err == nil {
		err = work(askers)
	}
	if err != nil {
		return fmt.Errorf("%s: %w", t.op.title, err)
	}
	return nil
}

func (t *traffic) asker(l *lane, ask func([]byte) ([]byte, error)) asker {
	want, times := []byte(t.op.want), max(t.op.times, 1)
	return func() error {
		answer, err := ask(l.requests[l.sent%len(l.requests)])
		l.sent++
		if err == nil && len(want) > 0 && bytes.Count(answer, want) != times {
			return fmt.Errorf("%w: %.300s", errWrongAnswer, answer)
		}
		return err
	}
}

// sendOnce sends each request once.
func (t *traffic) pass(ctx context.Context) error {
	return t.connected(ctx, 0, func(askers []asker) error {
		return sideBySide(ctx, len(askers), func(_ context.Context, k int) (err error) {
			for left := len(t.lanes[k].requests) - 1; left > 0 && err == nil; left-- { // withConnections already sent one
				err = askers[k]()
			}
			return err
		})
	})
}

// saturate runs one round at maximum throughput and adds the results to f.
func (t *traffic) saturate(ctx context.Context, length time.Duration, f *figures) error {
	return t.connected(ctx, length, func(askers []asker) error {
		began, cpu, stored := time.Now(), cpuOf(t.to.nodes), cpuOf(t.to.database)
		n, err := closedLoop(ctx, askers, length)
		f.add(perSecond, float64(n)/time.Since(began).Seconds())
		pause(ctx, 50*time.Millisecond) // include work that the server defers
		f.add(serverCPU, float64((cpuOf(t.to.nodes)-cpu).Microseconds())/float64(n))
		f.add(databaseCPU, float64((cpuOf(t.to.database)-stored).Microseconds())/float64(n))
		f.add(residentMB, t.to.rss())
		return err
	})
}

// measureLatency runs one round at a fixed rate and adds the p99 latency to f.
func (t *traffic) steady(ctx context.Context, rate float64, length time.Duration, f *figures) error {
	return t.connected(ctx, length, func(askers []asker) error {
		took, err := openLoop(ctx, askers, rate, length)
		f.add(latency, quantile(took, 0.99))
		return err
	})
}
