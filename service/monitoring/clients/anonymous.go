package clients

import (
	"context"
	"strings"

	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/base/peers"
)

// AnonymousClients lists the senders that currently send no valid credentials.
type AnonymousClients struct {
	Clients []AnonymousClient
	Nodes   peers.Statuses
	Dropped bool // a node has reached a limit, so senders or their services are missing
}

// AnonymousClient is a sender without valid credentials. Several applications on one host can look
// like one sender.
type AnonymousClient struct {
	App, IP, Agent string          // as the client reports them; App is "" if it reports none
	Registers      []auth.Resource // every service for which it registers instances or sends heartbeats, of the kind auth.Discovery
	Examples       []Denial        // a few of its other requests
	Seen           int64           // time of the last request, in Unix ms
}

// Anonymous returns the senders on all nodes that currently send no valid credentials.
func (s *Service) Anonymous(ctx context.Context, viewer auth.Viewer) AnonymousClients {
	found := s.List(ctx, Filter{Denied: true}, 0, viewer)
	out := AnonymousClients{Nodes: found.Nodes, Dropped: found.Truncated}
	for _, c := range found.Clients {
		byAgent := map[string]int{} // positions in out.Clients
		for _, d := range c.Denials {
			if d.User != "" {
				continue
			}
			at, known := byAgent[d.Agent]
			if !known {
				at, byAgent[d.Agent] = len(out.Clients), len(out.Clients)
				out.Clients = append(out.Clients, AnonymousClient{App: c.App, IP: c.IP, Agent: d.Agent})
			}
			a := &out.Clients[at]
			a.Seen = max(a.Seen, d.At)
			if r, ok := d.registeredService(); ok {
				a.Registers = append(a.Registers, r)
			} else {
				a.Examples = append(a.Examples, d)
			}
		}
	}
	return out
}

// registeredService returns the service of a denied registration or heartbeat.
func (d *Denial) registeredService() (auth.Resource, bool) {
	namespace, rest, _ := strings.Cut(d.Resource, ":")
	group, name, isService := strings.Cut(rest, ":"+auth.Discovery+"/")
	return auth.Resource{Namespace: namespace, Group: group, Kind: auth.Discovery, Name: name}, isService && name != "*" && d.Action == string(auth.Write)
}
