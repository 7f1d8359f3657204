// Command bench runs black-box benchmarks against a Pharos server. It compares the results with a
// baseline Gin server that parses nothing, which calibrates them for the machine.
//
//	bench [flags] BENCHMARK...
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

	"github.com/pharos-registry/pharos/test/support/server"
)

// bench holds the options of one run.
type bench struct {
	out         io.Writer
	pharos      string        // path of the Pharos binary
	base        string        // URL of a running server; if empty, each benchmark starts its own
	pid         int           // process ID of the running server, for CPU and memory
	release     string        // path of the last release's binary; optional
	report      string        // file that receives a copy of the output; optional
	profileDir  string        // directory for CPU profiles of missed goals; optional
	cpuProfiles string        // directory for CPU profiles of the measured nodes; optional
	rnacos      string        // path of the r-nacos binary; optional
	nacosDir    string        // directory of a Nacos distribution; optional
	nacosHeap   string        // JVM options of a standalone Nacos server; empty means standaloneHeap
	coredns     string        // path of the CoreDNS binary, for the dns benchmark
	mysqld      string        // path of the MySQL 8 server, for the anomalies, auth, legacy and bulk benchmarks
	args        string        // extra server arguments, separated by spaces
	only        string        // comma-separated operations to measure; empty means all
	conns       int           // number of load generator connections
	seconds     int           // length of one round of load
	rounds      int           // number of rounds
	n           int           // workload size; 0 uses each benchmark's default
	wait        time.Duration // timeout of a fan-out
	hold        time.Duration // duration of idle measurements
	warmup      time.Duration // limit of the Nacos warm-up for one table row
	short       bool          // skip comparisons that have no goal
	isRelease   bool          // these options run the last release

	chart *comparisonChart // shared by all copies of the options
}

// benchmark is a measurement that can be selected on the command line.
type benchmark struct {
	name, about string
	run         func(*bench, context.Context) error
}

func benchmarks() []benchmark {
	return []benchmark{
		{"ops", "HTTP and gRPC requests under load, compared with r-nacos, Nacos, the last release and an empty Gin server", (*bench).ops},
		{"auth", "the requests of ops with authorization enforced, compared with r-nacos and an empty Gin server; part accounts: denials, grants and logins on three nodes, compared with the last release", (*bench).auth},
		{"push", "time until a change reaches 1,000 gRPC subscribers, compared with r-nacos, Nacos and the last release", (*bench).push},
		{"databases", "publishing on MySQL, compared with the last release and with PostgreSQL", (*bench).databases},
		{"bulk", "import, clone, search, delete, apply and migrate 500 and 5,000 configs, compared with r-nacos, Nacos and the last release; parts: embedded, mysql, three (nodes)", (*bench).bulk},
		{"sync", "three nodes on MariaDB with 100,000 configs: idle reads, SQL edits and publishes, compared with the last release", (*bench).databaseSync},
		{"grpc", "10,000 gRPC connections: idle memory and CPU, notification delay, and time to reconnect", func(b *bench, ctx context.Context) error { return b.connections(ctx, true) }},
		{"polls", "like grpc, with long polls", func(b *bench, ctx context.Context) error { return b.connections(ctx, false) }},
		{"notifications", "runs longpoll, listeners, udp and notice", notifications().run},
		{"growth", "CPU, memory and startup time with N, 10 N and 100 N instances, configs and namespaces", (*bench).grow},
		{"cluster", "three nodes: cost of registrations and publishes, replication delay, and leader failover", (*bench).cluster},
		{"anomalies", "three nodes behind nginx: errors, stale reads and short lists, also during a rolling restart, compared with r-nacos, Nacos and the last release", (*bench).anomalies},
		{"legacy", "a fleet on the Java SDK 1.4.8, compared with r-nacos, Nacos and the last release; parts: one (node), three (nodes on MySQL 8), nginx", (*bench).legacy},
		{"dubbo", "a Dubbo fleet starts and redeploys an application, compared with r-nacos, Nacos and the last release; parts: free, link, slow, and on three nodes free3, link3, slow3", (*bench).dubbo},
		{"storms", "three nodes: a network outage, frequent publishes, and 100,000 instances that disappear together", (*bench).storms},
		{"dns", "dnsperf on 10,000 services with 10 instances each, compared with CoreDNS", (*bench).dns},
		{"footprint", "runs start, parked and log", footprint().run},
		{"stored", "peak memory while up to a gigabyte of configs is published, read, exported and imported", (*bench).storageMemory},
		{"abuse", "memory use under oversized, incomplete and malformed requests", (*bench).abuse},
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
	b := &bench{out: os.Stdout, chart: new(comparisonChart)}
	f := b.flags()
	if err := f.Parse(args); err != nil {
		return fmt.Errorf("arguments: %w", err)
	}
	if f.NArg() == 0 {
		usage(f)
		return nil
	}
	if b.nacosDir != "" {
		var err error
		if b.nacosDir, err = checkNacosDir(b.nacosDir); err != nil {
			return err
		}
	}
	dir, err := os.MkdirTemp("", "pharos-programs-")
	if err != nil {
		return fmt.Errorf("create a directory for the binaries: %w", err)
	}
	defer func() { _ = os.RemoveAll(dir) }()
	for _, program := range []*string{&b.pharos, &b.release, &b.rnacos, &b.coredns} {
		if path, err := server.Install(*program, dir); err == nil { // a missing binary causes an error only when used
			*program = path
		}
	}
	return b.runAll(ctx, f.Args())
}

// flags returns the command-line flags, which set the fields of b.
func (b *bench) flags() *flag.FlagSet {
	f := flag.NewFlagSet("bench", flag.ContinueOnError)
	f.StringVar(&b.pharos, "pharos", "pharos", "path of the Pharos `binary`")
	f.StringVar(&b.release, "release", "", "compare with this `binary` of the last release")
	f.StringVar(&b.rnacos, "rnacos", "", "compare with this r-nacos `binary`")
	f.StringVar(&b.nacosDir, "nacos", "", "compare with the Nacos 2.x distribution in this `directory`, in the ops, push, start, anomalies, legacy, dubbo and bulk benchmarks; requires Java 9 or later")
	f.DurationVar(&b.warmup, "warmup", 2*time.Minute, "time limit for warming up Nacos before each table row")
	f.BoolVar(&b.short, "short", false, "save time in ops, push, grpc, dubbo and cluster: skip the last release except for gRPC requests,\n"+
		"the p99 latency of publishes, Dubbo fleets without gzip, and all cluster measurements except the publish")
	f.StringVar(&b.report, "report", "", "also save the results to this Markdown `file`, and the charts to its directory")
	f.StringVar(&b.profileDir, "profiles", "", "save a CPU profile to this `directory` for each operation that misses its goal in the growth benchmark")
	f.StringVar(&b.cpuProfiles, "cpuprofiles", "", "save CPU profiles of each node to this `directory`, for request loads, reconnections, fleets and storms; legacy adds heap and goroutine profiles")
	f.StringVar(&b.coredns, "coredns", ".bin/coredns", "path of the CoreDNS `binary`, for the dns benchmark")
	f.StringVar(&b.mysqld, "mysqld", "mysqld", "path of the MySQL 8 server `binary`, for the anomalies, auth, legacy and bulk benchmarks")
	f.StringVar(&b.base, "base", "", "measure the running server at `http://host:port` instead of starting one")
	f.IntVar(&b.pid, "pid", 0, "process `ID` of the -base server")
	f.StringVar(&b.args, "args", "", "additional server `arguments`, separated by spaces")
	f.StringVar(&b.only, "ops", "", "run only these comma-separated `parts` of ops, auth, bulk, legacy, dubbo, growth and storms, such as list, grpc-list, http, configs or break")
	f.IntVar(&b.conns, "conns", 64, "number of load generator connections")
	f.IntVar(&b.seconds, "seconds", 5, "length of one round of load")
	f.IntVar(&b.rounds, "rounds", 3, "number of rounds")
	f.IntVar(&b.n, "n", 0, "workload size, such as the number of clients; 0 uses each benchmark's default")
	f.DurationVar(&b.wait, "wait", 20*time.Second, "time limit for a change to reach all clients")
	f.DurationVar(&b.hold, "hold", 10*time.Minute, "length of the idle period in the grpc, polls and sync benchmarks; anomalies and dubbo use at most 30s, and a round of legacy at most 10s")
	f.Usage = func() { usage(f) }
	return f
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
				b.printf("\n**This benchmark failed.**")
			}
			if err := ctx.Err(); err != nil {
				return fmt.Errorf("interrupted: %w", err)
			}
			// Save after each benchmark, so that an interrupted run keeps its results.
			link, err := b.drawComparison()
			errs = append(errs, err, b.saveReport(b.describeRun(ctx, time.Since(start)), results.String()+link))
		}
		if !found {
			return fmt.Errorf("unknown benchmark %q; run with -h to list the benchmarks", name)
		}
	}
	return errors.Join(errs...)
}

func usage(f *flag.FlagSet) {
	var b strings.Builder
	b.WriteString("bench [flags] BENCHMARK...\n\n")
	for _, m := range append(benchmarks(), groupMembers()...) {
		fmt.Fprintf(&b, "  %-14s %s\n", m.name, m.about)
	}
	b.WriteString("  all            runs all benchmarks\n  bare ADDR      runs the empty Gin server\n\n")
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
