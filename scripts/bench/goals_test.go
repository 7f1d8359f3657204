package main

import (
	"strings"
	"testing"
)

func TestGoalRows(t *testing.T) {
	both := goalValues{kindPharos: 6, kindRelease: 8}
	for name, c := range map[string]struct {
		release string
		values  goalValues
		want    string
	}{
		"the release of the goals": {goalRelease, both, "| row | 6 | 8 | **0.75 (missed: ≤ 0.5)** |\n"},
		"a later release":          {"1.0.0", both, "| row | 6 | 8 | 0.75 (≤ 1.15) |\n"},
		"Pharos was not measured":  {goalRelease, goalValues{kindRelease: 8}, "| row | – | 8 | – |\n"},
	} {
		var out strings.Builder
		goalTable{&bench{out: &out}, "pharos " + c.release}.add("row", c.values, 0.5)
		if out.String() != c.want {
			t.Errorf("%s: got %q, want %q", name, out.String(), c.want)
		}
	}
}

func TestSelectParts(t *testing.T) {
	all := []part{{name: "publish"}, {name: "join"}}
	if got, err := selectParts("join", all); err != nil || len(got) != 1 || got[0].name != "join" {
		t.Errorf("got %v and %v, want only join", got, err)
	}
	if _, err := selectParts("join,pubish", all); err == nil {
		t.Error("an unknown part was accepted")
	}
}
