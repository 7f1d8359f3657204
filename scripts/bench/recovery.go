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
type recoveryCost struct {
	seconds, cpu, diskMB, peakMB float64
}

// recovery kills servers that hold n instances each, and measures their restarts one at a time.
// release may be nil. The servers are left stopped.
func (b *bench) recovery(ctx context.Context, now, release *target, n int) error {
	if now.kill == nil {
		return errors.New("a server that the bench has not started cannot be restarted")
	}
	servers := []*target{now}
	if release != nil {
		servers = append(servers, release)
	}
	for _, t := range servers {
		if err := t.awaitCheckpoint(ctx); err != nil {
			return err
		}
		t.kill()
	}
	took := make([]recoveryCost, len(servers))
	for i, t := range servers {
		var err error
		if took[i], err = t.measureRestart(ctx, n); err != nil {
			return err
		}
	}
	b.table("after `kill -9`, with all "+thousands(n)+" instances", "Pharos", "release", "÷ release")
	row := func(name string, of func(recoveryCost) float64, judge func(float64) string) {
		if release == nil {
			b.row(name, of(took[0]), "", "")
			return
		}
		b.row(name, of(took[0]), of(took[1]), judge(of(took[0])/of(took[1])))
	}
	row("until ready, s", func(r recoveryCost) float64 { return r.seconds }, func(x float64) string { return atMost(x, regressionGoal) })
	row("CPU until then, s", func(r recoveryCost) float64 { return r.cpu }, formatNumber)
	row("peak memory until then, MB", func(r recoveryCost) float64 { return r.peakMB }, formatNumber)
	row("data directory, MB", func(r recoveryCost) float64 { return r.diskMB }, formatNumber)
	return nil
}

// measureRestart restarts a killed server, checks that it has n instances, and kills it again.
func (t *target) measureRestart(ctx context.Context, n int) (r recoveryCost, err error) {
	r.diskMB = float64(diskUsage(t.data)) / (1 << 20)
	next, err := t.restart(ctx)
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
func (t *target) awaitCheckpoint(ctx context.Context) error {
	file := filepath.Join(t.data, "instances.bin")
	for before := int64(-1); ; {
		size := diskUsage(file)
		if size == before && diskUsage(file+".new") == 0 {
			return nil
		}
		if before = size; !pause(ctx, time.Second) {
			return ctx.Err()
		}
	}
}

// diskUsage returns the size in bytes of a file or directory tree, or 0 if it does not exist.
func diskUsage(path string) (sum int64) {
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
	status, body, err := w.call(query(t.host, http.MethodGet, "/v1/ns/operator/metrics", url.Values{"onlyStatus": {"false"}}), readyTimeout)
	if err != nil {
		return 0, err
	}
	var counts struct{ InstanceCount int }
	if status != http.StatusOK || json.Unmarshal(body, &counts) != nil {
		return 0, fmt.Errorf("%s answered %d %.200s", t.name, status, body)
	}
	return counts.InstanceCount, nil
}
