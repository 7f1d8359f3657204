package sdk

import (
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

// A program that reports too few checks must not pass.
func TestFindProblems(t *testing.T) {
	s := suite{checks: []string{"a", "b"}}
	for _, c := range []struct {
		name  string
		found []checkResult
		want  []string // a substring of each expected problem
	}{
		{"all well", []checkResult{{"a", "ok", ""}, {"b", "ok", ""}}, nil},
		{"excuse", []checkResult{{"a", "ok", ""}, {"b", "n/a", "no push"}}, []string{"b: no push"}},
		{"failure", []checkResult{{"a", "fail", "late"}, {"b", "ok", ""}}, []string{"a: late"}},
		{"ended early", []checkResult{{"a", "ok", ""}}, []string{`"b" was not checked`}},
		{"said nothing", nil, []string{`"a" was not`, `"b" was not`}},
		{"twice", []checkResult{{"a", "ok", ""}, {"a", "ok", ""}, {"b", "ok", ""}}, []string{`"a" is reported twice`}},
		{"another word", []checkResult{{"a", "fine", "?"}, {"b", "ok", ""}}, []string{"a: ?"}},
	} {
		t.Run(c.name, func(t *testing.T) {
			got := s.findProblems(c.found)
			same := len(got) == len(c.want)
			for i := range min(len(got), len(c.want)) {
				same = same && strings.Contains(got[i], c.want[i])
			}
			if !same {
				t.Error(cmp.Diff(c.want, got))
			}
		})
	}
}
