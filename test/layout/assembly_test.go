package layout_test

import (
	"path"
	"regexp"
	"strings"
	"testing"
)

// TestNodeHasNoPeerProtocols keeps cmd/node to assembly. A peer request belongs, with its handler, to the
// package that has its rules.
func TestNodeHasNoPeerProtocols(t *testing.T) {
	exceptions := map[string]string{
		"cmd/node/dns_substitute.go": "connects the DNS server to the peers, without state of its own",
		"cmd/node/dns.go":            "registers the handler of dns_substitute.go",
		"cmd/node/naming_push.go":    "connects the push hub to the hub of a service's owner, without state of its own",
	}
	request := regexp.MustCompile(`\b(peer\.(Handle|Call|Stream)|cluster\.Ask)[\[(]`)
	for name, text := range sources(t) {
		if path.Dir(name) != "cmd/node" || strings.HasSuffix(name, "_test.go") {
			continue
		}
		if found := request.FindSubmatch(text); found != nil {
			if exceptions[name] == "" {
				t.Errorf("%s uses %s: move the request and its handler to consistency or a service", name, found[1])
			}
			delete(exceptions, name)
		}
	}
	for name := range exceptions {
		t.Errorf("%s has no peer request: delete its exception", name)
	}
}
