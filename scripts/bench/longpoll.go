package main

import (
	"bytes"
	"context"
	"crypto/md5" // the protocol's digest of a content
	"encoding/hex"
	"fmt"
	"net/url"
	"strings"
	"sync"
	"time"
)

// pollTimeout is the header that makes the server end a long poll after 29.5 seconds.
const pollTimeout = "Long-Pulling-Timeout: 30000"

// publish writes a config.
func publish(ctx context.Context, host, id, content string) error {
	return callOnce(ctx, host, post(host, "/v1/cs/configs", url.Values{"dataId": {id}, "group": {"G"}, "content": {content}}))
}

// poll returns a long poll request for configs that all have the given content. Empty content means
// that they do not exist.
func poll(host, content string, ids ...string) []byte {
	var keys strings.Builder
	for _, id := range ids {
		keys.WriteString(id + "\x02G\x02" + digest(content) + "\x01")
	}
	return post(host, "/v1/cs/configs/listener", url.Values{"Listening-Configs": {keys.String()}}, pollTimeout)
}

// digest returns the MD5 of content, or "" for a missing config.
func digest(content string) string {
	if content == "" {
		return ""
	}
	d := md5.Sum([]byte(content))
	return hex.EncodeToString(d[:])
}

// dialAll opens n connections.
func dialAll(ctx context.Context, host string, n int) (httpConns []*httpConn, closeAll func(), err error) {
	closeAll = func() {
		for _, w := range httpConns {
			w.close()
		}
	}
	for range n {
		w, err := dial(ctx, host)
		if err != nil {
			closeAll()
			return nil, nil, err
		}
		httpConns = append(httpConns, w)
	}
	return httpConns, closeAll, nil
}

// longPoll measures the time from just before a publish until each waiting long poll receives its
// response.
func (b *bench) longPoll(ctx context.Context, own int, goal float64) error {
	t, err := b.open(ctx)
	if err != nil {
		return err
	}
	defer t.stop()
	n, id, content := b.size(own), "bench-fan", "v0"
	if err := publish(ctx, t.host, id, content); err != nil {
		return err
	}
	httpConns, closeAll, err := dialAll(ctx, t.host, n)
	if err != nil {
		return err
	}
	defer closeAll()
	f := fanOutStats{n: n}
	for round := range b.rounds {
		next := fmt.Sprintf("v%d", round+1)
		times, err := b.wakeAll(ctx, t, httpConns, id, content, next)
		if err != nil {
			return err
		}
		content = next
		f.add(times)
	}
	b.reportFanOut("a publish", thousands(n)+" waiting long polls", &f, goal)
	return nil
}

// wakeAll starts a long poll on each connection and then publishes. It returns the latency in
// milliseconds of each response that names the config.
func (b *bench) wakeAll(ctx context.Context, t *target, httpConns []*httpConn, id, content, next string) ([]float64, error) {
	request := poll(t.host, content, id)
	var mu sync.Mutex // guards ended
	var ended []time.Time
	var wg sync.WaitGroup
	for _, w := range httpConns {
		wg.Go(func() {
			status, body, err := w.call(request, b.wait+30*time.Second)
			at := time.Now()
			if err != nil || status != 200 || !bytes.Contains(body, []byte(id)) {
				return // counted as lost
			}
			mu.Lock()
			defer mu.Unlock()
			ended = append(ended, at)
		})
	}
	if !pause(ctx, 3*time.Second) { // let all polls reach the server
		return nil, ctx.Err()
	}
	start := time.Now()
	if err := publish(ctx, t.host, id, next); err != nil {
		return nil, err
	}
	wg.Wait()
	var times []float64
	for _, at := range ended {
		if at.After(start) {
			times = append(times, milliseconds(at.Sub(start)))
		}
	}
	return times, nil
}

// pollMemory measures the memory used by a waiting long poll for three configs.
func (b *bench) pollMemory(ctx context.Context) error {
	t, err := b.open(ctx)
	if err != nil {
		return err
	}
	defer t.stop()
	n := b.size(5000)
	if !pause(ctx, 2*time.Second) {
		return ctx.Err()
	}
	before := t.rss()
	httpConns, closeAll, err := dialAll(ctx, t.host, n)
	if err != nil {
		return err
	}
	defer closeAll()
	for i, w := range httpConns {
		ids := []string{fmt.Sprintf("parked-%d-a", i), fmt.Sprintf("parked-%d-b", i), fmt.Sprintf("parked-%d-c", i)}
		if err := w.send(poll(t.host, "", ids...)); err != nil {
			return err
		}
	}
	if !pause(ctx, 5*time.Second) {
		return ctx.Err()
	}
	b.row("memory (RSS) of a waiting long poll of three configs, of "+thousands(n)+", KB", atMost((t.rss()-before)*1024/float64(n), 10))
	return nil
}

func milliseconds(d time.Duration) float64 { return float64(d.Microseconds()) / 1000 }
