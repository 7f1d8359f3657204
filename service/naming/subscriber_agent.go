package naming

import (
	"strconv"
	"strings"
)

// supportsUDPPush reports whether a client with this user agent accepts UDP pushes. The SDK must be
// known, and its version at least the minimum in the switches.
func (s *Switches) supportsUDPPush(agent string) bool {
	kinds := [...]struct{ prefix, least string }{
		{"Nacos-Java-Client", s.PushJava},
		{"Nacos-Go-Client", s.PushGo},
		{"Nacos-CSharp-Client", s.PushCSharp},
		{"Nacos-DNS", s.PushPython},
		{"Nacos-C-Client", s.PushC},
		{"vip-client4cpp", s.PushC},
	}
	for _, k := range kinds {
		if strings.HasPrefix(agent, k.prefix) {
			_, version, ok := strings.Cut(agent, ":v")
			return ok && !isOlderVersion(version, k.least)
		}
	}
	return false
}

// isOlderVersion reports whether version a precedes b. It compares the first three numbers and
// ignores any suffix.
func isOlderVersion(a, b string) bool {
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
