package main

import (
	"strings"
	"testing"
)

func TestGoalRows(t *testing.T) {
	var r results
	r[kindPharos].add(totalCPU, 6)
	r[kindRelease].add(totalCPU, 8)
	for version, want := range map[string]string{
		"pharos " + goalRelease: "| row | 6 (≤ 7) | 8 | – | **0.75 (missed: ≤ 0.5)** | – |\n",
		"pharos 1.0.0":          "| row | 6 (≤ 7) | 8 | – | 0.75 (≤ 1.15) | – |\n",
	} {
		var out strings.Builder
		goalTable{&bench{out: &out}, version}.add("row", &r, totalCPU, limits{value: 7, release: 0.5, rnacos: 1})
		if out.String() != want {
			t.Errorf("%s: got %q, want %q", version, out.String(), want)
		}
	}
}

func TestSelectParts(t *testing.T) {
	all := []goalPart{{name: "publish"}, {name: "join"}}
	if got, err := selectParts("join", all); err != nil || len(got) != 1 || got[0].name != "join" {
		t.Errorf("got %v and %v, want only join", got, err)
	}
	if _, err := selectParts("join,pubish", all); err == nil {
		t.Error("an unknown part was accepted")
	}
}
