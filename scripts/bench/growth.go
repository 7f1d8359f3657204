package main

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"slices"
	"strings"
	"time"
)

const (
	// maxGrowthFactor is how many times faster than its response size an operation's cost may grow.
	// It allows for cache misses in a larger heap, and for measurement noise.
	growthAllowed = 3
	// growthSteps is the number of data sizes. Each is ten times the previous one.
	growthSteps = 3
	// growthCalls is the number of requests per operation in one round.
	growthCalls = 20
	// growthCPUBudget is the approximate CPU time of one round. Expensive operations send fewer
	// requests to stay within it.
	growthPatience = 50 * time.Millisecond
)

// axis is a dimension along which a server's data grows, such as the number of configs.
type axis struct {
	key, name string // command-line name and display name
	most      int
	grow      func(ctx context.Context, s *site, to int) error // grows from s.size; may stop the server
	probes    func(s *site) []probe                            // in execution order
}

// probe is an operation whose cost is measured.
type probe struct {
	name    string
	request func(i int) []byte // builds request i of a round
	has     string             // substring of every correct response
	writes  bool               // paired with a probe that undoes it, so no request may be skipped
}

// growthServer is a server whose data grows during the benchmark.
type site struct {
	*target

	dir   string
	size  int
	token string // administrator's access token
}

// curve holds the cost and response size of one operation at each data size.
type curve struct {
	name         string
	cost, answer [growthSteps]float64
}

func (c *curve) grown() float64       { return c.cost[growthSteps-1] / c.cost[0] }
func (c *curve) answerGrown() float64 { return c.answer[growthSteps-1] / c.answer[0] }
func (c *curve) goal() float64        { return growthAllowed * max(1, c.answerGrown()) }

// axisResult holds the curves measured along one axis.
type band struct {
	name   string
	sizes  [growthSteps]int
	curves []curve
}

// grow measures how the cost of each operation grows with the server's data size.
func (b *bench) grow(ctx context.Context) error {
	var bands []band
	for _, a := range growthAxes(max(1, b.size(1_000_000)/1000) * 1000) {
		if b.only != "" && !slices.Contains(strings.Split(b.only, ","), a.key) {
			continue
		}
		d, err := b.climb(ctx, a)
		if err != nil {
			return fmt.Errorf("%s: %w", a.name, err)
		}
		b.table("CPU µs, by the number of "+a.name, thousands(d.sizes[0]), thousands(d.sizes[1]), thousands(d.sizes[2]), "answer grows ×", "cost grows × (goal)")
		for _, c := range d.curves {
			b.line(c.name, c.cost[0], c.cost[1], c.cost[2], c.answerGrown(), atMost(c.grown(), c.goal()))
		}
		bands = append(bands, d)
	}
	return b.drawGrowth(bands)
}

// measureAxis measures one server at each size of an axis, restarting it at each size.
func (b *bench) climb(ctx context.Context, a axis) (d band, err error) {
	s := &site{}
	if s.dir, err = os.MkdirTemp("", "pharos-bench-"); err != nil {
		return d, fmt.Errorf("data directory: %w", err)
	}
	defer func() { _ = os.RemoveAll(s.dir) }()
	if s.target, err = b.with(lasting).openOn(ctx, s.dir); err != nil {
		return d, err
	}
	defer func() { s.kill() }()
	if err := once(ctx, s.host, post(s.host, "/v1/auth/users/admin", growthAdmin())); err != nil {
		return d, fmt.Errorf("the first administrator: %w", err)
	}
	if err := s.logIn(ctx); err != nil {
		return d, err
	}
	d = band{name: a.name, sizes: [growthSteps]int{a.most / 100, a.most / 10, a.most}}
	memory, start := curve{name: "memory (RSS) after a start, MB"}, curve{name: "start until ready, ms"}
	for step, size := range d.sizes {
		progress("growth: %s %s", thousands(size), a.name)
		if err := s.growTo(ctx, a, size); err != nil {
			return d, err
		}
		memory.cost[step], memory.answer[step] = s.rss(), float64(size)
		start.cost[step], start.answer[step] = milliseconds(s.ready), float64(size)
		if err := s.measure(ctx, &d, step, a.probes(s), 3*b.rounds); err != nil {
			return d, err
		}
	}
	d.curves = append(d.curves, memory, start)
	return d, s.profileMisses(ctx, b.misses, a.key, &d, a.probes(s))
}

func growthAdmin() url.Values {
	return url.Values{"username": {"nacos"}, "password": {"first-Lamp-17"}}
}

// growTo fills the server to the given size, restarts it and logs in.
func (s *site) growTo(ctx context.Context, a axis, size int) error {
	if err := a.grow(ctx, s, size); err != nil {
		return fmt.Errorf("fill: %w", err)
	}
	t, err := s.again(ctx)
	if err != nil {
		return err
	}
	s.target, s.size = t, size
	return s.logIn(ctx)
}

func (s *site) logIn(ctx context.Context) error {
	body, err := patiently(ctx, s.host, post(s.host, "/v1/auth/users/login", growthAdmin()))
	if err != nil {
		return err
	}
	var login struct{ AccessToken string }
	if err := json.Unmarshal(body, &login); err != nil {
		return fmt.Errorf("log in: %.200s: %w", body, err)
	}
	s.token = login.AccessToken
	return nil
}

// measure adds the costs at the current size to d. Each cost is the median of several rounds, which
// excludes rounds disturbed by a timer or the garbage collector.
func (s *site) measure(ctx context.Context, d *band, step int, probes []probe, rounds int) error {
	w, err := dial(ctx, s.host)
	if err != nil {
		return err
	}
	defer w.close()
	defer context.AfterFunc(ctx, w.close)()
	if d.curves == nil {
		d.curves = make([]curve, len(probes))
	}
	costs := make([][]float64, len(probes))
	for range rounds {
		for i, p := range probes {
			cost, answer, err := s.round(w, p)
			if err != nil {
				return fmt.Errorf("%s among %d: %w", p.name, s.size, err)
			}
			costs[i] = append(costs[i], float64(cost)/float64(time.Microsecond))
			c := &d.curves[i]
			c.name, c.cost[step], c.answer[step] = p.name, quantile(costs[i], 0.5), float64(answer)
		}
	}
	return nil
}

// round repeats an operation, and returns the server's CPU time per request and the response size
// in bytes. All requests after the first are pipelined, because waking the server for each would
// cost more than most operations and hide their growth.
func (s *site) round(w *wire, p probe) (cost time.Duration, answer int, err error) {
	before, calls := s.cpu(), growthCalls
	if answer, err = p.call(w, 0, 1); err != nil {
		return 0, 0, err
	}
	if !p.writes {
		calls = min(calls, 1+int(growthPatience/max(1, s.cpu()-before)))
	}
	_, err = p.call(w, 1, calls)
	return (s.cpu() - before) / time.Duration(calls), answer, err
}

// call pipelines the requests in the range [from, to), and returns the size of the last response.
func (p *probe) call(w *wire, from, to int) (answer int, err error) {
	var packet []byte
	for i := from; i < to; i++ {
		packet = append(packet, p.request(i)...)
	}
	if err := w.send(packet); err != nil {
		return 0, err
	}
	for range to - from {
		status, body, err := w.receive(readyLimit)
		if err != nil {
			return 0, err
		}
		if status != http.StatusOK || !bytes.Contains(body, []byte(p.has)) {
			return 0, fmt.Errorf("answered %d without %s: %.300s", status, p.has, body)
		}
		answer = len(body)
	}
	return answer, nil
}
