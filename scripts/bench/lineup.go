package main

import (
	"context"
	"net"
	"strconv"
	"time"

	"github.com/pharos-registry/pharos/controller/rpc"
)

// contender is a server or a cluster that is driven in turn with others.
type contender struct {
	nodes    []*target
	database []*target // its processes, if the server has one beside it
	token    string    // of its clients; "" if they need no login
	stop     func()

	sdks   []*sdk    // live as long as it does, and with them their instances
	seeded time.Time // when it last got its data
}

// place is the part that a contender has in a comparison.
type place int

const (
	ofPharos place = iota
	ofRnacos
	ofRelease
	ofBare
	ofPostgres // Pharos on a PostgreSQL, beside Pharos on a MySQL
	places
)

func (p place) String() string {
	return [places]string{"Pharos", "r-nacos", "the release", "bare Gin", "Pharos on PostgreSQL"}[p]
}

// contenderError is a failure of one contender.
type contenderError struct {
	of  place
	err error
}

func (e contenderError) Error() string { return e.of.String() + ": " + e.err.Error() }
func (e contenderError) Unwrap() error { return e.err }

// lineup is the contenders of a comparison; a place may be empty.
type lineup [places]*contender

// entrants are the places for which the command line names a program.
func (b *bench) entrants() []place {
	all := []place{ofPharos}
	if b.rnacos != "" {
		all = append(all, ofRnacos)
	}
	if b.release != "" {
		all = append(all, ofRelease)
	}
	return all
}

// compare starts a contender for each of the places, runs work, and ends them.
func compare(ctx context.Context, at []place, start func(context.Context, place) (*contender, error), work func(lineup) error) error {
	var l lineup
	for _, p := range at {
		c, err := start(ctx, p)
		if err != nil {
			return contenderError{p, err}
		}
		l[p] = c
		defer c.close()
	}
	return work(l)
}

// standalone starts one server with its defaults.
func (b *bench) standalone(ctx context.Context, p place) (*contender, error) {
	switch p {
	case ofRnacos:
		return single(b.openRnacos(ctx))
	case ofRelease:
		return single(b.former().open(ctx))
	case ofBare:
		return single(openBare(ctx))
	default:
		return single(b.open(ctx))
	}
}

func single(t *target, err error) (*contender, error) {
	if err != nil {
		return nil, err
	}
	return &contender{nodes: []*target{t}, stop: t.stop}, nil
}

func (c *contender) close() {
	for _, s := range c.sdks {
		s.close()
	}
	c.stop()
}

// connect opens gRPC connections until there are n. pushed, unless nil, gets the pushes to the new ones.
func (c *contender) connect(ctx context.Context, n int, pushed func(i int, p *rpc.Payload)) error {
	for i := len(c.sdks); i < n; i++ {
		ip, port, _ := net.SplitHostPort(c.nodes[i%len(c.nodes)].host) // an ill-formed one fails to connect
		number, _ := strconv.Atoi(port)
		s, err := connect(ctx, net.JoinHostPort(ip, strconv.Itoa(number+1000)), address(i), func(p *rpc.Payload) {
			if pushed != nil {
				pushed(i, p)
			}
		})
		if err != nil {
			return err
		}
		s.token = c.token
		c.sdks = append(c.sdks, s)
	}
	return nil
}

func (c *contender) rss() (sum float64) {
	for _, t := range c.nodes {
		sum += t.rss()
	}
	return sum
}

func cpuOf(all []*target) (sum time.Duration) {
	for _, t := range all {
		sum += t.cpu()
	}
	return sum
}
