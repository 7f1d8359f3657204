package mask

import (
	"strings"
	"testing"
)

func TestWordNameLimits(t *testing.T) {
	for key, want := range map[string]bool{
		"oauth2.client-id": true, "a1b": false, "a-": false, "": false,
		strings.Repeat("密", 32): true, "a." + strings.Repeat("b", 33): false,
		strings.Repeat("a1_", 7) + "a": true, strings.Repeat("a_", 8) + "a": false,
	} {
		if got := isWordName(key); got != want {
			t.Errorf("isWordName(%q) = %t, want %t", key, got, want)
		}
	}
}
