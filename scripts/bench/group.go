package main

import (
	"context"
	"errors"
)

// group is a set of benchmarks that write rows of the same table.
type group struct {
	columns []string
	rows    []measure
}

func notifications() group {
	polls := func(n int, most float64) func(*bench, context.Context) error {
		return func(b *bench, ctx context.Context) error { return b.longPoll(ctx, n, most) }
	}
	return group{[]string{"from", "to", "the first, ms", "the last, ms", "in the slowest round", "lost"}, []measure{
		{"longpoll", "a publish until 2,000 parked long polls are answered", polls(2000, 40)},
		{"listeners", "the same with 10,000", polls(10_000, 200)},
		{"udp", "a change until 1,000 UDP subscribers are told", (*bench).udp},
		{"notice", "a change until one subscriber is told, as an SDK of 1.x is", (*bench).notice},
	}}
}

func footprint() group {
	return group{[]string{"", "measured (goal)"}, []measure{
		{"start", "time until ready and memory after it, empty", (*bench).start},
		{"restart", "time until ready with 50,000 configs in the database", (*bench).restart},
		{"parked", "memory of 5,000 parked long polls of three keys each", (*bench).parked},
		{"beats", "100,000 instances of 10,000 services that beat every 5 s: memory and CPU", (*bench).beats},
		{"log", "peak memory of three nodes under 500 publishes of 1 MB, which one of them misses", (*bench).logged},
	}}
}

func (g group) run(b *bench, ctx context.Context) (err error) { //nolint:revive // matches the signature of bench method expressions
	b.table(g.columns...)
	for _, m := range g.rows {
		err = errors.Join(err, m.run(b, ctx))
	}
	return err
}

// groupMembers returns the benchmarks in all groups, each wrapped to print its own table.
func parts() (all []measure) {
	for _, g := range []group{notifications(), footprint()} {
		for _, m := range g.rows {
			all = append(all, measure{m.name, m.about, group{g.columns, []measure{m}}.run})
		}
	}
	return all
}
