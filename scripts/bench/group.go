package main

import (
	"context"
	"errors"
)

// group is a set of benchmarks that write rows of the same table.
type group struct {
	columns []string
	rows    []benchmark
}

func notifications() group {
	polls := func(n int, goal float64) func(*bench, context.Context) error {
		return func(b *bench, ctx context.Context) error { return b.longPoll(ctx, n, goal) }
	}
	return group{[]string{"from", "to", "the first, ms", "the last, ms", "in the slowest round", "lost"}, []benchmark{
		{"longpoll", "a publish until 2,000 parked long polls are answered", polls(2000, 40)},
		{"listeners", "the same with 10,000", polls(10_000, 200)},
		{"udp", "a change until 1,000 UDP subscribers are told", (*bench).udp},
		{"notice", "a change until one subscriber is told, as an SDK of 1.x is", (*bench).singleSubscriber},
	}}
}

func footprint() group {
	return group{[]string{"", "measured (goal)"}, []benchmark{
		{"start", "time until ready and memory after it, empty", (*bench).start},
		{"restart", "time until ready with 50,000 configs in the database", (*bench).restart},
		{"parked", "memory of 5,000 parked long polls of three keys each", (*bench).pollMemory},
		{"beats", "100,000 instances of 10,000 services that beat every 5 s: memory and CPU", (*bench).heartbeats},
		{"log", "peak memory of three nodes under 500 publishes of 1 MB, which one of them misses", (*bench).raftLogMemory},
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
func groupMembers() (all []benchmark) {
	for _, g := range []group{notifications(), footprint()} {
		for _, m := range g.rows {
			all = append(all, benchmark{m.name, m.about, group{g.columns, []benchmark{m}}.run})
		}
	}
	return all
}
