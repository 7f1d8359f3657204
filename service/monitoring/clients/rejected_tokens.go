package clients

import (
	"slices"
	"strings"
	"time"

	"github.com/pharos-registry/pharos/service/auth"
)

// How long and how often a client must send a rejected token to be reported. A client that logs in again
// after a rejection needs far less.
const (
	minTokenRejection  = 30 * time.Second
	minTokenRejections = 3
)

func (e *deniedAttempt) keepsSendingToken() bool {
	return e.Reason == RejectedToken && e.Count >= minTokenRejections && e.repeatedFor() >= minTokenRejection && e.isOngoing()
}

// RejectedTokenClients returns the names of the clients that keep sending a rejected access token to
// this node, in no particular order. A name is an IP address, preceded by the account or application if known.
func (s *Service) RejectedTokenClients() (names []string) {
	stuck := slices.DeleteFunc(s.o.Denials.recent(false), func(e deniedAttempt) bool { return !e.keepsSendingToken() })
	if len(stuck) == 0 {
		return nil
	}
	c := s.newCollector(&clientsRequest{}, auth.Viewer{})
	for i := range stuck {
		if id, connected := c.identifySender(&stuck[i]); connected {
			names = append(names, strings.TrimPrefix(id.Name()+"@"+id.IP, "@"))
		}
	}
	return names
}
