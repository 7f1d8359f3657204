package main

import "testing"

func TestCPUVerdict(t *testing.T) {
	for _, c := range []struct {
		name string
		cpu  map[serverKind]float64
		grpc bool
		want string
	}{
		{"gRPC", map[serverKind]float64{kindPharos: 65, kindRnacos: 100}, true, "0.65 (≤ 0.7)"},
		{"HTTP without a bare server", map[serverKind]float64{kindPharos: 65, kindRnacos: 100}, false, "**0.65 (missed: ≤ 0.6)**"},
		{"HTTP where Gin is cheap", map[serverKind]float64{kindPharos: 55, kindRnacos: 100, kindBaseline: 30}, false, "0.55 (≤ 0.6)"},
		{"HTTP where Gin is the bound", map[serverKind]float64{kindPharos: 65, kindRnacos: 100, kindBaseline: 60}, false, "0.65 (≤ 0.66)"},
		{"nothing to compare with", map[serverKind]float64{kindPharos: 65, kindBaseline: 60}, false, ""},
	} {
		var row results
		for p, cpu := range c.cpu {
			row[p].add(serverCPU, cpu)
		}
		if got := row.cpuVerdict(c.grpc); got != c.want {
			t.Errorf("%s: got %q, want %q", c.name, got, c.want)
		}
	}
}
