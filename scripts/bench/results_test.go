package main

import (
	"errors"
	"math"
	"testing"
)

func TestVerdicts(t *testing.T) {
	var row, alone results
	for p, x := range map[serverKind]float64{kindPharos: 65, kindRnacos: 60, kindBaseline: 55} {
		row[p].add(serverCPU, x)
		row[p].add(latency, x)
	}
	alone[kindPharos].add(serverCPU, 65)
	d := dataset(1)
	for _, c := range []struct{ name, got, want string }{
		{"gRPC against r-nacos", row.rnacosVerdict(d.grpcRead()), "**1.08 (missed: ≤ 0.7)**"},
		{"HTTP against r-nacos", row.rnacosVerdict(d.httpRead()), "1.08"},
		{"HTTP against Gin", row.cpuVerdict(kindBaseline, httpGoal), "1.18 (≤ 1.25)"},
		{"p99 of a read", row.p99Verdict(d.grpcRead()), "**65.0 (missed: ≤ 60)**"},
		{"p99 of a publish", row.p99Verdict(d.grpcPublish()), "65.0"},
		{"no other server", alone.rnacosVerdict(d.grpcRead()), ""},
	} {
		if c.got != c.want {
			t.Errorf("%s: got %q, want %q", c.name, c.got, c.want)
		}
	}
}

func TestNacosFailureDiscardsItsSamples(t *testing.T) {
	var r resultRow
	turn := func(p serverKind, result error) error {
		return r.takeTurn(t.Context(), p, new(deployment), func(f *samples) error {
			f.add(serverCPU, 10)
			return result
		})
	}
	for _, result := range []error{nil, errRejected, nil} {
		if err := turn(kindNacos, result); err != nil {
			t.Fatalf("a Nacos failure ended the comparison: %v", err)
		}
	}
	if cell, cpu := r.nacosCell(serverCPU), r.median(kindNacos, serverCPU); cell != "**failed**" || !math.IsNaN(cpu) {
		t.Errorf("got the cell %q and the median %v, want a failure and no median", cell, cpu)
	}
	if err := turn(kindPharos, errRejected); !errors.Is(err, errRejected) {
		t.Errorf("a Pharos failure returned %v, want %v", err, errRejected)
	}
}
