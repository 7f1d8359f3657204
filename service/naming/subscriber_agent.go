package naming

import (
	"strings"

	"github.com/pharos-registry/pharos/persistence/textutil"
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
			return ok && !textutil.IsOlderVersion(version, k.least)
		}
	}
	return false
}
