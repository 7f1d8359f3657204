package persistence

import "testing"

// The leader runs this query after every change, so a varying text would fill the statement cache.
func TestRecoveryCopyQueryIsStable(t *testing.T) {
	tables := map[string][]string{"a": {"x"}, "b": {"x", "y"}, "c": {"z"}}
	_, want := unionOf(tables)
	for range 100 {
		if _, got := unionOf(tables); got != want {
			t.Fatalf("the query changed from %s to %s", want, got)
		}
	}
}
