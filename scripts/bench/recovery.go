package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"net/url"
	"path/filepath"
	"time"
)

// recoveryCost is the cost of starting after kill -9.
type recovered struct {
	seconds, cpu, diskMB, peakMB float64
}

// recovery kills servers that hold n instances each, and measures their restarts one at a time.
// release may be nil. The servers are left stopped.
func (b *bench) recovery(ctx context.Context, now, former *target, n int) error {
	if now.kill == nil {
		return errors.New("a server that the bench has not started cannot be restarted")
	}
	servers := []*target{now}
	if former != nil {
		servers = append(servers, former)
	}
	for _, t := range servers {
		if err := t.awaitWritten(ctx); err != nil {
			return err
		}
		t.kill()
	}
	took := make([]recovered, len(servers))
	for i, t := range servers {
		var err error
		if took[i], err = t.startWith(ctx, n); err != nil {
			return err
		}
	}
	b.table("after `kill -9`, with all "+thousands(n)+" instances", "Pharos", "release", "÷ release")
	row := func(name string, of func(recovered) float64, judge func(float64) string) {
		if former == nil {
			b.line(name, of(took[0]), "", "")
			return
		}
		b.line(name, of(took[0]), of(took[1]), judge(of(took[0])/of(took[1])))
	}
	row("until ready, s", func(r recovered) float64 { return r.seconds }, func(x float64) string { return atMost(x, 1.0/3) })
	row("CPU until then, s", func(r recovered) float64 { return r.cpu }, figure)
	row("peak memory until then, MB", func(r recovered) float64 { return r.peakMB }, figure)
	row("data directory, MB", func(r recovered) float64 { return r.diskMB }, figure)
	return nil
}

// measureRestart restarts a killed server, checks that it has n instances, and kills it again.
func (t *target) startWith(ctx context.Context, n int) (r recovered, err error) {
	r.diskMB = float64(bytesIn(t.data)) / (1 << 20)
	next, err := t.again(ctx)
	if err != nil {
		return r, err
	}
	defer next.kill()
	r.seconds, r.cpu, r.peakMB = next.ready.Seconds(), next.cpu().Seconds(), next.peak()
	has, err := next.instanceCount(ctx)
	if err == nil && has != n {
		err = fmt.Errorf("%d instances after the start, not %d", has, n)
	}
	return r, err
}

// awaitCheckpoint waits until the size of the server's checkpoint file has been stable for a
// second.
func (t *target) awaitWritten(ctx context.Context) error {
	file := filepath.Join(t.data, "instances.bin")
	for before := int64(-1); ; {
		size := bytesIn(file)
		if size == before && bytesIn(file+".new") == 0 {
			return nil
		}
		if before = size; !pause(ctx, time.Second) {
			return ctx.Err()
		}
	}
}

// diskUsage returns the size in bytes of a file or directory tree, or 0 if it does not exist.
func bytesIn(path string) (sum int64) {
	_ = filepath.Walk(path, func(_ string, info fs.FileInfo, err error) error {
		if err == nil && !info.IsDir() {
			sum += info.Size()
		}
		return nil
	})
	return sum
}

// instanceCount returns the number of instances that the server reports.
func (t *target) instanceCount(ctx context.Context) (int, error) {
	w, err := dial(ctx, t.host)
	if err != nil {
		return 0, err
	}
	defer w.close()
	status, body, err := w.call(query(t.host, http.MethodGet, "/v1/ns/operator/metrics", url.Values{"onlyStatus": {"false"}}), readyLimit)
	if err != nil {
		return 0, err
	}
	var counts struct{ InstanceCount int }
	if status != http.StatusOK || json.Unmarshal(body, &counts) != nil {
		return 0, fmt.Errorf("%s answered %d %.200s", t.name, status, body)
	}
	return counts.InstanceCount, nil
}
