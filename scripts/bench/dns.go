package main

import (
	"context"
	"fmt"
	"net"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"time"
)

// dns runs dnsperf alternately against Pharos and CoreDNS, whose hosts plugin serves the same
// records.
func (b *bench) dns(ctx context.Context) error {
	dir, err := os.MkdirTemp("", "dns-bench-")
	if err != nil {
		return err
	}
	defer func() { _ = os.RemoveAll(dir) }()
	const pharosPort, corednsPort = "15353", "15354"
	n := b.size(100_000)
	name := func(i int) string { return "svc-" + strconv.Itoa(i/instancesPerService) }
	files := map[string][]byte{"Corefile": fmt.Appendf(nil, "nacos:%s {\nbind 127.0.0.1\nhosts %s/hosts {\nttl 5\nreload 0\n}\n}\n", corednsPort, dir)}
	for i := range n {
		files["hosts"] = fmt.Appendf(files["hosts"], "%s %s.nacos\n", address(i), name(i))
		if i%instancesPerService == 0 {
			files["queries"] = fmt.Appendf(files["queries"], "%s.nacos A\n", name(i))
		}
	}
	for file, text := range files {
		if err := os.WriteFile(filepath.Join(dir, file), text, 0o600); err != nil {
			return err
		}
	}
	core := exec.CommandContext(ctx, b.coredns, "-conf", filepath.Join(dir, "Corefile"))
	if err := core.Start(); err != nil {
		return fmt.Errorf("CoreDNS: %w", err)
	}
	defer func() { _, _ = core.Process.Kill(), core.Wait() }()
	t, err := b.withArgs("--set pharos.dns.port="+pharosPort).openOn(ctx, dir)
	if err != nil {
		return err
	}
	defer t.stop()
	err = sendAll(ctx, t.host, n, func(i int) []byte {
		return post(t.host, "/v1/ns/instance", url.Values{
			"serviceName": {name(i)}, "ip": {address(i)}, "port": {"8000"},
			"metadata": {"preserved.heart.beat.timeout=3600000,preserved.ip.delete.timeout=3600000"}, // avoids the need for heartbeats
		})
	})
	if err != nil {
		return err
	}
	b.table(thousands(n/instancesPerService)+" services of 10 instances", "queries/s", "CPU µs", "lost", "memory (RSS), MB")
	return b.compareDNS(ctx, dir, name(n-1)+".nacos.", &nameServer{target: t, port: pharosPort}, &nameServer{target: &target{name: "CoreDNS", pid: core.Process.Pid}, port: corednsPort})
}

// nameServer is a DNS server and its results for each round.
type nameServer struct {
	*target

	port        string
	rates, cpus []float64 // queries per second, and CPU µs per query
	lost        float64
}

func (b *bench) compareDNS(ctx context.Context, dir, last string, servers ...*nameServer) error {
	for range b.rounds {
		for _, s := range servers {
			if err := s.await(ctx, last); err != nil {
				return err
			}
			if err := s.round(ctx, dir, b.seconds); err != nil {
				return err
			}
		}
	}
	for _, s := range servers {
		b.row(strings.Replace(s.name, "pharos", "Pharos", 1), quantile(s.rates, 0.5), quantile(s.cpus, 0.5), s.lost, s.rss())
	}
	return nil
}

// await waits until the server resolves name to all its addresses.
func (s *nameServer) await(ctx context.Context, name string) error {
	ctx, cancel := context.WithTimeout(ctx, readyTimeout)
	defer cancel()
	r := net.Resolver{PreferGo: true, Dial: func(ctx context.Context, network, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, network, "127.0.0.1:"+s.port)
	}}
	for pause(ctx, 200*time.Millisecond) {
		if found, _ := r.LookupIP(ctx, "ip4", name); len(found) == instancesPerService {
			return nil
		}
	}
	return fmt.Errorf("%s does not resolve %s", s.name, name)
}

func (s *nameServer) round(ctx context.Context, dir string, seconds int) error {
	before := s.cpu()
	out, err := exec.CommandContext(ctx, "dnsperf", "-s", "127.0.0.1", "-p", s.port, "-d", filepath.Join(dir, "queries"),
		"-l", strconv.Itoa(seconds), "-c", "8", "-q", "64").CombinedOutput()
	if err != nil {
		return fmt.Errorf("dnsperf: %w: %s", err, out)
	}
	figure := func(title string) (f float64) {
		if m := regexp.MustCompile(title + `\s+([\d.]+)`).FindSubmatch(out); m != nil {
			f, _ = strconv.ParseFloat(string(m[1]), 64)
		}
		return f
	}
	done := figure("Queries completed:")
	if done == 0 || figure("NOERROR") != done {
		return fmt.Errorf("%s has not answered all queries with NOERROR: %s", s.name, out)
	}
	s.rates, s.cpus = append(s.rates, figure("Queries per second:")), append(s.cpus, float64((s.cpu()-before).Microseconds())/done)
	s.lost += figure("Queries lost:")
	return nil
}
