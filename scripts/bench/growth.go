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
	// growthAllowed is how many times faster than its answer a cost may grow: a larger heap misses
	// the processor's caches more often, and a figure varies.
	growthAllowed = 3
	// growthSteps is the number of sizes, each ten times the last.
	growthSteps = 3
	// growthCalls is how often one round makes an operation.
	growthCalls = 20
	// growthPatience is about the CPU time of a round of a costly operation, which makes fewer calls.
	growthPatience = 50 * time.Millisecond
)

// axis is something of which a server gets more and more.
type axis struct {
	key, name string // for the command line, and for the reader
	most      int
	grow      func(ctx context.Context, s *site, to int) error // from s.size; it may end the server
	probes    func(s *site) []probe                            // in the order in which a round makes them
}

// probe is an operation whose cost is measured.
type probe struct {
	name    string
	request func(i int) []byte // the i-th of a round
	has     string             // a part of each right answer
	writes  bool               // another probe undoes it, so a round has to make all its calls
}

// site is a server that grows.
type site struct {
	*target

	dir   string
	size  int
	token string // of the administrator
}

// curve has the figures of one row at each size.
type curve struct {
	name         string
	cost, answer [growthSteps]float64
}

func (c *curve) grown() float64       { return c.cost[growthSteps-1] / c.cost[0] }
func (c *curve) answerGrown() float64 { return c.answer[growthSteps-1] / c.answer[0] }
func (c *curve) goal() float64        { return growthAllowed * max(1, c.answerGrown()) }

// band has the curves of one axis.
type band struct {
	name   string
	sizes  [growthSteps]int
	curves []curve
}

// grow shows how the cost of each operation grows with what a server holds.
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

// climb takes one server through the sizes of an axis, and starts it anew at each.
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

// growTo fills the server up to a size, starts it anew and logs in.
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

// measure adds the costs at the present size to a band. Each is the median of some rounds, which
// leaves out those that met a timer or the garbage collector.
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

// round makes an operation some times, and returns the server's CPU time for one, and the bytes of
// an answer. All calls but the first are sent at once: waking the server for each would cost more
// than most operations do, and hide their growth.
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

// call makes the requests from one number up to another, and returns the bytes of the last answer.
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
