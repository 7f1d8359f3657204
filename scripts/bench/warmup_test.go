package main

import "testing"

func TestIsStable(t *testing.T) {
	steps := func(requests int, compilerShare float64, costs ...float64) (all []warmupStep) {
		for _, cost := range costs {
			all = append(all, warmupStep{requests, cost, compilerShare})
		}
		return all
	}
	for _, c := range []struct {
		name  string
		steps []warmupStep
		want  bool
	}{
		{"flat after a cold start", steps(5000, 0.02, 900, 300, 105, 100, 108), true},
		{"still falling", steps(5000, 0.02, 900, 300, 130, 115, 100), false},
		{"flat while the compiler is busy", steps(5000, 0.4, 300, 300, 300), false},
		{"flat before methods are hot enough to compile", steps(500, 0, 300, 300, 300), false},
		{"too few steps", steps(50_000, 0, 100, 100), false},
	} {
		if got := isStable(c.steps); got != c.want {
			t.Errorf("%s: got %v, want %v", c.name, got, c.want)
		}
	}
}
