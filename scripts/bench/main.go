// Command bench runs black-box benchmarks against a Pharos server. It compares the results with a
// baseline Gin server that parses nothing, which calibrates them for the machine.
//
//	bench [flags] MEASURE...
//
// Absolute numbers vary between machines and runs, so compare ratios within one run. Server CPU
// time per request is the most reliable number, because it does not depend on the speed of the load
// generator.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/signal"
	"strings"
	"syscall"
	"time"

	"github.com/pharos-registry/pharos/test/server"
)

// bench holds the options of one run.
type bench struct {
	out        io.Writer
	pharos     string        // path of the Pharos binary
	base       string        // URL of a running server; if empty, each benchmark starts its own
	pid        int           // process ID of the running server, for CPU and memory
	release    string        // path of the last release's binary; optional
	report     string        // file that receives a copy of the output; optional
	profileDir string        // directory for CPU profiles of missed goals; optional
	rnacos     string        // path of the r-nacos binary; optional
	coredns    string        // path of the CoreDNS binary, for the dns benchmark
	args       string        // extra server arguments, separated by spaces
	only       string        // comma-separated operations to measure; empty means all
	conns      int           // number of load generator connections
	seconds    int           // length of one round of load
	rounds     int           // number of rounds; the median is reported
	n          int           // workload size; 0 uses each benchmark's default
	wait       time.Duration // timeout of a fan-out
	hold       time.Duration // duration of idle measurements
}

// benchmark is a measurement that can be selected on the command line.
type benchmark struct {
	name, about string
	run         func(*bench, context.Context) error
}

func benchmarks() []benchmark {
	return []benchmark{
		{"ops", "each operation over HTTP and gRPC under load, beside r-nacos, the release and bare Gin", (*bench).ops},
		{"auth", "the same with authorization enforced", (*bench).auth},
		{"push", "a change until 1,000 gRPC subscribers are told, beside r-nacos and the release", (*bench).push},
		{"databases", "publish on a MySQL, beside the release and a PostgreSQL", (*bench).databases},
		{"grpc", "10,000 gRPC connections: memory and CPU at rest, fan-out, and all reconnecting at once", func(b *bench, ctx context.Context) error { return b.connections(ctx, true) }},
		{"polls", "the same with long polls", func(b *bench, ctx context.Context) error { return b.connections(ctx, false) }},
		{"notifications", "longpoll, listeners, udp and notice", notifications().run},
		{"million", "a million instances on one node, over HTTP beside the release and from 100 gRPC clients: memory and CPU", (*bench).million},
		{"join", "a third node joins two that have a million instances; what replicas cost, and what 3, 5 and 9 nodes carry", (*bench).join},
		{"growth", "each operation among N, 10 N and 100 N instances, configs and namespaces: CPU, memory and start", (*bench).grow},
		{"cluster", "three nodes: register and publish, how soon the others have it, and the loss of the leader", (*bench).cluster},
		{"storms", "three nodes: a network break, a rolling restart, a config that keeps changing, and 100,000 instances that end together", (*bench).storms},
		{"dns", "dnsperf on 10,000 services of 10 instances, beside CoreDNS", (*bench).dns},
		{"footprint", "start, restart, parked, beats and log", footprint().run},
		{"stored", "peak memory while up to a gigabyte of configs is published, read, exported and imported", (*bench).storageMemory},
		{"abuse", "memory that huge, unfinished and lying requests take", (*bench).abuse},
	}
}

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	err := run(ctx, os.Args[1:])
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, "bench:", err)
		os.Exit(1)
	}
}

func run(ctx context.Context, args []string) error {
	if len(args) == 2 && args[0] == "bare" {
		return serveBaseline(ctx, args[1])
	}
	if len(args) > 1 && args[0] == "bystander" {
		return runBystander(ctx, args[1:])
	}
	b := &bench{out: os.Stdout}
	f := flag.NewFlagSet("bench", flag.ContinueOnError)
	f.StringVar(&b.pharos, "pharos", "pharos", "path of the `binary`")
	f.StringVar(&b.release, "release", "", "path of the `binary` of the last release, to compare with")
	f.StringVar(&b.report, "report", "", "also save the results to this Markdown `file`, with the growth chart beside it")
	f.StringVar(&b.profileDir, "profiles", "", "`directory` for a CPU profile of each operation that misses its goal in the measure growth")
	f.StringVar(&b.rnacos, "rnacos", "", "path of the `binary` of r-nacos, to compare with")
	f.StringVar(&b.coredns, "coredns", ".bin/coredns", "path of the `binary` of CoreDNS, for the measure dns")
	f.StringVar(&b.base, "base", "", "`http://host:port` of a server that runs already")
	f.IntVar(&b.pid, "pid", 0, "its process `id`")
	f.StringVar(&b.args, "args", "", "further `arguments` of the server, by spaces")
	f.StringVar(&b.only, "ops", "", "`parts` of the measures ops, auth, growth and storms, by commas, such as list, grpc-list, http, configs or break; all if empty")
	f.IntVar(&b.conns, "conns", 64, "connections of the load generator")
	f.IntVar(&b.seconds, "seconds", 5, "length of one round of load")
	f.IntVar(&b.rounds, "rounds", 3, "rounds of which the median counts")
	f.IntVar(&b.n, "n", 0, "size of a fan-out; 0 is the measure's own")
	f.DurationVar(&b.wait, "wait", 20*time.Second, "how long a fan-out is waited for")
	f.DurationVar(&b.hold, "hold", 10*time.Minute, "how long the servers of the measures grpc, polls and million rest")
	f.Usage = func() { usage(f) }
	if err := f.Parse(args); err != nil {
		return fmt.Errorf("arguments: %w", err)
	}
	if f.NArg() == 0 {
		usage(f)
		return nil
	}
	dir, err := os.MkdirTemp("", "pharos-programs-")
	if err != nil {
		return fmt.Errorf("directory for the programs: %w", err)
	}
	defer func() { _ = os.RemoveAll(dir) }()
	for _, program := range []*string{&b.pharos, &b.release, &b.rnacos, &b.coredns} {
		if path, err := server.Install(*program, dir); err == nil { // a missing binary causes an error only when used
			*program = path
		}
	}
	return b.runAll(ctx, f.Args())
}

// runAll runs the named benchmarks, continuing after failures.
func (b *bench) runAll(ctx context.Context, names []string) error {
	var errs []error
	var results strings.Builder
	start := time.Now()
	b.out = io.MultiWriter(b.out, &results)
	for _, name := range names {
		found := false
		from := benchmarks()
		if name != "all" {
			from = append(from, groupMembers()...)
		}
		for _, m := range from {
			if m.name != name && name != "all" {
				continue
			}
			found = true
			progress("%s: %s", m.name, m.about)
			b.printf("\n## %s", m.name)
			if err := m.run(b, ctx); err != nil {
				errs = append(errs, fmt.Errorf("%s: %w", m.name, err))
				b.printf("\n**This measure failed.**")
			}
			if err := ctx.Err(); err != nil {
				return fmt.Errorf("ended: %w", err)
			}
			// Save after each benchmark, so that an interrupted run keeps its results.
			errs = append(errs, b.saveReport(b.describeRun(ctx, time.Since(start)), results.String()))
		}
		if !found {
			return fmt.Errorf("no measure is called %q", name)
		}
	}
	return errors.Join(errs...)
}

func usage(f *flag.FlagSet) {
	var b strings.Builder
	b.WriteString("bench [flags] MEASURE...\n\n")
	for _, m := range append(benchmarks(), groupMembers()...) {
		fmt.Fprintf(&b, "  %-14s %s\n", m.name, m.about)
	}
	b.WriteString("  all            each of them\n  bare ADDR      serve the yardstick\n\n")
	_, _ = fmt.Fprint(f.Output(), b.String())
	f.PrintDefaults()
}

// size returns the workload size from the -n flag, or def if the flag is unset.
func (b *bench) size(def int) int {
	if b.n > 0 {
		return b.n
	}
	return def
}
