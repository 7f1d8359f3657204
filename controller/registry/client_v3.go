package registry

import (
	"github.com/pharos-registry/pharos/controller/dialect"
	"github.com/pharos-registry/pharos/controller/form"
	"github.com/pharos-registry/pharos/middleware"
	"github.com/pharos-registry/pharos/service"
)

// clientSummary is a client in the v3 API. Transport and the fields after it are set only for gRPC
// clients.
type clientSummary struct {
	ID        string  `json:"clientId"`
	Ephemeral bool    `json:"ephemeral"`
	Updated   int64   `json:"lastUpdatedTime"`
	Type      string  `json:"clientType"`
	Transport *string `json:"connectType"`
	App       *string `json:"appName"`
	Version   *string `json:"version"`
	IP        *string `json:"clientIp"`
	Port      int     `json:"clientPort"`
}

// clientService is a service that a client publishes or subscribes to.
type clientService struct {
	Namespace  string            `json:"namespaceId"`
	Group      string            `json:"groupName"`
	Service    string            `json:"serviceName"`
	Publisher  *clientPublisher  `json:"publisherInfo"`
	Subscriber *clientSubscriber `json:"subscriberInfo"`
}

type clientPublisher struct {
	Client  *string `json:"clientId"` // nil inside a clientService
	IP      string  `json:"ip"`
	Port    uint16  `json:"port"`
	Cluster string  `json:"clusterName"`
}

type clientSubscriber struct {
	Client  *string `json:"clientId"` // nil inside a clientService
	App     string  `json:"appName"`
	Agent   string  `json:"agent"`
	Address string  `json:"address"`
}

func (h *clientHandlers) clientV3(q *middleware.Request) (any, error) {
	v, err := h.client(q)
	c, _ := v.(clientV2)
	out := clientSummary{ID: c.ID, Ephemeral: c.Ephemeral, Updated: c.Updated, Type: c.Type}
	if x := c.clientConnection; x != nil {
		out.Transport, out.App, out.Version, out.IP, out.Port = &x.Type, &x.App, &x.Version, &c.IP, form.Number(c.Port)
	}
	return out, err
}

func (h *clientHandlers) listPublicationsV3(q *middleware.Request) (any, error) {
	v, err := h.listPublications(q)
	all, _ := v.([]publicationV2)
	out := make([]clientService, len(all))
	for i, p := range all {
		out[i] = clientService{p.Namespace, p.Group, p.Service, &clientPublisher{nil, p.Instance.IP, p.Instance.Port, p.Instance.Cluster}, nil}
	}
	return out, err
}

func (h *clientHandlers) listSubscriptionsV3(q *middleware.Request) (any, error) {
	v, err := h.listSubscriptions(q)
	all, _ := v.([]subscriptionV2)
	out := make([]clientService, len(all))
	for i, s := range all {
		out[i] = clientService{s.Namespace, s.Group, s.Service, nil, &clientSubscriber{nil, s.Subscriber.App, s.Subscriber.Agent, s.Subscriber.Addr}}
	}
	return out, err
}

// addressFilter returns a predicate for the optional ip and port parameters.
func addressFilter(f *form.Form) func(ip string, port uint16) bool {
	wantPort, wantIP := f.Integer("port", -1), f.Optional("ip", "")
	return func(ip string, port uint16) bool {
		return (wantIP == "" || service.SameIP(ip, wantIP)) && (wantPort < 0 || int(port) == wantPort)
	}
}

func (h *clientHandlers) listPublishersV3(q *middleware.Request) (any, error) {
	f := form.Of(q)
	wanted, out := addressFilter(&f), []clientPublisher{}
	for _, p := range h.Naming.Publishers(f.ServiceKeyV2()) {
		if in := p.Instance; wanted(in.IP, in.Port) {
			out = append(out, clientPublisher{&p.ClientID, in.IP, in.Port, in.Cluster})
		}
	}
	return out, f.Err
}

func (h *clientHandlers) listSubscribersV3(q *middleware.Request) (any, error) {
	f := form.Of(q)
	wanted, out := addressFilter(&f), []clientSubscriber{}
	subscribers, nodes := h.Naming.SubscribersOf(q.Context(), f.ServiceKeyV2(), true)
	dialect.WarnIfPartial(q, nodes)
	for _, s := range subscribers {
		if wanted(s.IP, s.Port) {
			out = append(out, clientSubscriber{&s.ClientID, s.App, s.Agent, addressOf(s)})
		}
	}
	return out, f.Err
}
