package registry

import (
	"net"
	"strconv"

	"github.com/pharos-registry/pharos/controller/dialect"
	"github.com/pharos-registry/pharos/controller/form"
	"github.com/pharos-registry/pharos/middleware"
	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/naming"
)

// clientHandlers serves information about naming clients.
type clientHandlers struct{ Deps }

// clientV2 is a client in the v2 API, which encodes the port as a string.
type clientV2 struct {
	ID        string `json:"clientId"`
	Ephemeral bool   `json:"ephemeral"`
	Updated   int64  `json:"lastUpdatedTime"`
	Type      string `json:"clientType"`
	*clientConnection
	IP   string `json:"clientIp"`
	Port string `json:"clientPort"`
}

// clientConnection holds the fields that only gRPC clients have.
type clientConnection struct {
	Type    string `json:"connectType"`
	App     string `json:"appName"`
	Version string `json:"version"`
}

type publicationV2 struct {
	Namespace string     `json:"namespace"`
	Group     string     `json:"group"`
	Service   string     `json:"serviceName"`
	Instance  instanceAt `json:"registeredInstance"`
}

// instanceAt is the address and cluster of an instance.
type instanceAt struct {
	IP      string `json:"ip"`
	Port    uint16 `json:"port"`
	Cluster string `json:"cluster"`
}

type subscriptionV2 struct {
	Namespace  string       `json:"namespace"`
	Group      string       `json:"group"`
	Service    string       `json:"serviceName"`
	Subscriber subscriberV2 `json:"subscriberInfo"`
}

type subscriberV2 struct {
	App   string `json:"app"`
	Agent string `json:"agent"`
	Addr  string `json:"addr"`
}

func (h *clientHandlers) list(q *middleware.Request) (any, error) {
	ids, nodes := h.Naming.ClusterClients(q.Context())
	dialect.WarnIfPartial(q, nodes)
	return ids, nil
}

// findClient returns a client and its subscriptions on all nodes.
func (h *clientHandlers) findClient(q *middleware.Request, id string) (naming.ClientInfo, []naming.Subscriber, error) {
	c, subscribed, nodes, err := h.Naming.ClusterClient(q.Context(), id)
	dialect.WarnIfPartial(q, nodes)
	return c, subscribed, err
}

func (h *clientHandlers) client(q *middleware.Request) (any, error) {
	f := form.Of(q)
	id := f.Declared("clientId", "String")
	if f.Err != nil {
		return nil, f.Err
	}
	c, _, err := h.findClient(q, id)
	if err != nil {
		return nil, err
	}
	out := clientV2{ID: c.ID, Ephemeral: c.Ephemeral, Updated: c.Updated, Type: "ipPort", IP: c.IP, Port: strconv.Itoa(int(c.Port))}
	if c.Connected {
		h.addConnection(&out)
	}
	return out, nil
}

// addConnection adds the details of a client's gRPC connection. They are available only if the
// client is connected to this node.
func (h *clientHandlers) addConnection(out *clientV2) {
	out.Type = "connection"
	for _, x := range h.Nodes.Clients() {
		if x.ID == out.ID {
			_, out.Port, _ = net.SplitHostPort(x.Remote)
			out.IP, out.clientConnection = x.IP, &clientConnection{"GRPC", x.App, x.Version}
			return
		}
	}
}

func (h *clientHandlers) listPublications(q *middleware.Request) (any, error) {
	f := form.Of(q)
	id := f.Declared("clientId", "String")
	if f.Err != nil {
		return nil, f.Err
	}
	all, err := h.Naming.Published(id)
	if err != nil { // a client without instances is known only to the nodes that it uses
		_, _, err = h.findClient(q, id)
	}
	if err != nil {
		return nil, err
	}
	out := []publicationV2{}
	for _, p := range all {
		out = append(out, publicationV2{p.Key.Namespace, p.Key.Group, p.Key.Service, instanceAt{p.Instance.IP, p.Instance.Port, p.Instance.Cluster}})
	}
	return out, nil
}

func (h *clientHandlers) listSubscriptions(q *middleware.Request) (any, error) {
	f := form.Of(q)
	id := f.Declared("clientId", "String")
	if f.Err != nil {
		return nil, f.Err
	}
	_, all, err := h.findClient(q, id)
	if err != nil {
		return nil, err
	}
	out := []subscriptionV2{}
	for _, s := range all {
		out = append(out, subscriptionV2{s.Key.Namespace, s.Key.Group, s.Key.Service, subscriberV2{s.App, s.Agent, addressOf(s)}})
	}
	return out, nil
}

func addressOf(s naming.Subscriber) string {
	if s.Port == 0 {
		return s.IP
	}
	return naming.Address(s.IP, s.Port)
}

// listPublishers lists the clients that registered an instance of a service at an address. As in
// Nacos, both ip and port must match.
func (h *clientHandlers) listPublishers(q *middleware.Request) (any, error) {
	f := form.Of(q)
	port := f.Integer("port", -1)
	k, ip := f.BoundServiceKey(), f.Optional("ip", "")
	if f.Err != nil {
		return nil, f.Err
	}
	type publisher struct {
		instanceAt
		Client string `json:"clientId"`
	}
	out := []publisher{}
	for _, p := range h.Naming.Publishers(k) {
		if in := p.Instance; service.SameIP(in.IP, ip) && int(in.Port) == port {
			out = append(out, publisher{instanceAt{in.IP, in.Port, in.Cluster}, p.ClientID})
		}
	}
	return out, nil
}

func (h *clientHandlers) listSubscribers(q *middleware.Request) (any, error) {
	f := form.Of(q)
	wanted, k := addressFilter(&f), f.BoundServiceKey()
	if f.Err != nil {
		return nil, f.Err
	}
	type subscriber struct {
		Client string `json:"clientId"`
		IP     string `json:"ip"`
		Port   uint16 `json:"port"`
	}
	out := []subscriber{}
	all, nodes := h.Naming.SubscribersOf(q.Context(), k, true)
	dialect.WarnIfPartial(q, nodes)
	for _, s := range all {
		if wanted(s.IP, s.Port) {
			out = append(out, subscriber{s.ClientID, s.IP, s.Port})
		}
	}
	return out, nil
}
