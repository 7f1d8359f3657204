package clients

import (
	"context"
	"slices"
	"strings"

	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/base/inventory"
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
	found := s.List(ctx, Filter{Denied: true}, All, viewer)
	out := AnonymousClients{Nodes: found.Nodes, Dropped: found.Truncated}
	for _, c := range found.Clients {
		for i := range c.Denials {
			d := &c.Denials[i]
			if d.User != "" {
				continue
			}
			a := AnonymousClient{App: c.App, IP: c.IP, Agent: d.Agent, Seen: d.At}
			if r, ok := d.registeredService(); ok {
				a.Registers = []auth.Resource{r}
			} else {
				a.Examples = []Denial{*d}
			}
			out.Clients = append(out.Clients, a)
		}
	}
	out.Clients = inventory.Merge(out.Clients, func(a *AnonymousClient) inventory.Row {
		return inventory.Row{Client: inventory.Identity{IP: a.IP, App: a.App}, Session: a.Agent}
	}, (*AnonymousClient).add)
	return out
}

func (a *AnonymousClient) add(x *AnonymousClient) {
	a.Seen = max(a.Seen, x.Seen)
	for _, r := range x.Registers {
		if !slices.Contains(a.Registers, r) {
			a.Registers = append(a.Registers, r)
		}
	}
	for _, d := range x.Examples {
		if len(a.Examples) < maxExamples || d.IsLogin() || d.IsLongPoll() { // these tell what the client is
			a.Examples = append(a.Examples, d)
		}
	}
}

// IsLogin reports whether d is a failed login.
func (d *Denial) IsLogin() bool { return d.Resource == loginResource }

// IsLongPoll reports whether d is a long poll without valid credentials, whose configs are not checked.
func (d *Denial) IsLongPoll() bool {
	return d.User == "" && d.Endpoint == "" && d.Action == string(auth.Read) && strings.HasSuffix(d.Resource, ":*:"+auth.Config+"/*")
}

// registeredService returns the service of a denied registration or heartbeat.
func (d *Denial) registeredService() (auth.Resource, bool) {
	namespace, rest, _ := strings.Cut(d.Resource, ":")
	group, name, isService := strings.Cut(rest, ":"+auth.Discovery+"/")
	return auth.Resource{Namespace: namespace, Group: group, Kind: auth.Discovery, Name: name}, isService && name != "*" && d.Endpoint == "" && d.Action == string(auth.Write)
}
