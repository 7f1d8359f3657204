package cli

import (
	"strings"
	"testing"

	"github.com/pharos-registry/pharos/service/base/peers"
)

func TestIncompleteClientListIsAnError(t *testing.T) {
	t.Parallel()
	for want, list := range map[string]clientList{
		"node b is down":                 {ObservedSince: 1, Nodes: []peers.Answer{{Address: "b", Error: "node is down"}}},
		"node b did not respond in time": {ObservedSince: 1, Nodes: []peers.Answer{{Address: "a", OK: true}, {Address: "b"}}},
		"upgrade all nodes":              {},
		"only one page":                  {ObservedSince: 1, PagesAvailable: 2},
		"reached its limit":              {ObservedSince: 1, Truncated: true},
	} {
		if err := list.checkComplete(true); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}
