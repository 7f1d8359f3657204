package service

import (
	"slices"
	"strings"
	"testing"
)

func TestSearch(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		text, name string
		want       bool
	}{
		{"", "anything", true},
		{"  ", "", true},
		{"Order", "my-ORDERS", true},
		{"order", "basket", false},
		{"order*", "orders", true},
		{"order*", "my-orders", false},
		{"*order", "my-order", true},
		{"a*b*c", "a-b-c", true},
		{"a*b*c", "a-c-b", false},
		{"aba*aba", "aba", false}, // the prefix and suffix must not overlap
		{"*", "", true},
	} {
		if got := SearchFor(c.text).Match(c.name); got != c.want {
			t.Errorf("%q matches %q: %v, want %v", c.text, c.name, got, c.want)
		}
	}
}

func TestItems(t *testing.T) {
	t.Parallel()
	for list, want := range map[string][]string{"": nil, " ": nil, "a": {"a"}, "a,b": {"a", "b"}, "a,": {"a"}, ",a": {"", "a"}} {
		if got := Items(list); !slices.Equal(got, want) {
			t.Errorf("%q: %q, want %q", list, got, want)
		}
	}
}

func FuzzPattern(f *testing.F) {
	f.Add("a*b", "axxb")
	f.Add("**", "")
	f.Fuzz(func(t *testing.T, pattern, s string) {
		g := NewPattern(pattern)
		if !strings.Contains(pattern, "*") && g.Match(s) != (pattern == s) {
			t.Errorf("%q on %q: %v", pattern, s, g.Match(s))
		}
		if !NewPattern(pattern + "*").Match(strings.ReplaceAll(pattern, "*", "-") + s) {
			t.Errorf("%q does not match what it begins", pattern+"*")
		}
	})
}
