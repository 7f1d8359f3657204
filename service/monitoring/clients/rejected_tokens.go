package clients

import (
	"slices"
	"strings"
	"time"

	"github.com/pharos-registry/pharos/service/auth"
)

// minTokenRejection is how long a client must keep sending a rejected token to be reported. A
// client that logs in again after a rejection needs far less.
const minTokenRejection = 30 * time.Second

// RejectedTokenClients returns the names of the clients that keep sending a rejected access token to
// this node, in no particular order. A name is an IP address, preceded by the application if known.
func (s *Service) RejectedTokenClients() (names []string) {
	stuck := slices.DeleteFunc(s.o.Denials.recent(false), func(e deniedAttempt) bool {
		d := Denial{At: e.lastDenied.UnixMilli(), since: e.firstDenied.UnixMilli()}
		return e.reason != RejectedToken || e.lastDenied.Sub(e.firstDenied) < minTokenRejection || !d.isOngoing()
	})
	if len(stuck) == 0 {
		return nil
	}
	c := s.newCollector(&clientsRequest{}, auth.Viewer{})
	for i := range stuck {
		if id, _, connected := c.identifySender(&stuck[i]); connected {
			names = append(names, strings.TrimPrefix(id.app+"@"+id.ip, "@"))
		}
	}
	return names
}
