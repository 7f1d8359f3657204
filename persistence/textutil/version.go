package textutil

import (
	"strconv"
	"strings"
)

// IsOlderVersion reports whether version a precedes b. It compares the first three numbers and
// ignores any suffix.
func IsOlderVersion(a, b string) bool {
	for range 3 {
		var x, y string
		x, a, _ = strings.Cut(a, ".")
		y, b, _ = strings.Cut(b, ".")
		if m, n := leadingNumber(x), leadingNumber(y); m != n {
			return m < n
		}
	}
	return false
}

// leadingNumber parses the digits at the start of s. It returns 0 if there are none.
func leadingNumber(s string) int {
	end := 0
	for end < len(s) && end < 9 && s[end] >= '0' && s[end] <= '9' {
		end++
	}
	n, _ := strconv.Atoi(s[:end])
	return n
}
