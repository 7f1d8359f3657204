package system

import (
	"math"
	"net"
	"strconv"

	"github.com/pharos-registry/pharos/controller/dialect"
	"github.com/pharos-registry/pharos/controller/form"
	"github.com/pharos-registry/pharos/middleware"
	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/operations/nodes"
)

// loaderHandlers serves the Nacos loader API, which balances gRPC connections across nodes.
type loaderHandlers struct{ Deps }

// loaderConnection is a gRPC connection in the Nacos loader API.
type loaderConnection struct {
	Traced    bool              `json:"traced"`
	Abilities map[string]bool   `json:"abilityTable"`
	Meta      loaderMeta        `json:"metaInfo"`
	Connected bool              `json:"connected"`
	Labels    map[string]string `json:"labels"`
	App       map[string]string `json:"appLabels"`
}

type loaderMeta struct {
	Type       string            `json:"connectType"`
	ClientIP   string            `json:"clientIp"`
	RemoteIP   string            `json:"remoteIp"`
	RemotePort int               `json:"remotePort"`
	LocalPort  int               `json:"localPort"`
	Version    string            `json:"version"`
	ID         string            `json:"connectionId"`
	Created    string            `json:"createTime"`
	Active     int64             `json:"lastActiveTime"`
	AppName    string            `json:"appName"`
	Tenant     string            `json:"tenant"`
	Labels     map[string]string `json:"labels"`
	TLS        bool              `json:"tlsProtected"`
	Cluster    bool              `json:"clusterSource"`
	Tag        *string           `json:"tag"`
	App        map[string]string `json:"appLabels"`
	SDK        bool              `json:"sdkSource"`
}

// listConnections returns this node's gRPC connections by ID.
func (h *loaderHandlers) listConnections(*middleware.Request) (any, error) {
	out := map[string]loaderConnection{}
	for _, c := range h.Nodes.Clients() {
		host, text, _ := net.SplitHostPort(c.Remote)
		port, _ := strconv.Atoi(text)
		app := map[string]string{"AppName": c.App, "ClientVersion": c.Version}
		out[c.ID] = loaderConnection{
			Abilities: map[string]bool{}, Connected: true, Labels: c.Labels, App: app,
			Meta: loaderMeta{
				Type: "GRPC", ClientIP: c.IP, RemoteIP: host, RemotePort: port, LocalPort: h.Ops.Port() + grpcPortOffset,
				Version: c.Version, ID: c.ID, Created: c.Created.UTC().Format("2006-01-02T15:04:05.000+00:00"), Active: c.Active.UnixMilli(),
				AppName: c.App, Tenant: c.Tenant, Labels: c.Labels, App: app, TLS: c.Labels["tls.enable"] == "true",
				Cluster: c.Labels["source"] == "cluster", SDK: c.Labels["source"] == "sdk",
			},
		}
	}
	return out, nil
}

// grpcPortOffset is the number that clients add to the HTTP port to get the gRPC port.
const grpcPortOffset = 1000

// shedConnections tells the oldest clients to reconnect to another node, until only as many
// connections remain as the count parameter specifies.
func (h *loaderHandlers) shedConnections(q *middleware.Request) (any, error) {
	f := form.Of(q)
	count := f.Declared("count", "Integer")
	if f.Err != nil {
		return nil, f.Err
	}
	keep, err := strconv.Atoi(count)
	if err != nil {
		return nil, service.Errorf(service.BadParam, "For input string: \"%s\"", count)
	}
	h.Nodes.Shed(keep, q.Params.Get("redirectAddress"))
	return "success", nil
}

// redirect tells a client to reconnect to another node. As in Nacos, it also succeeds for an
// unknown connection ID.
func (h *loaderHandlers) redirect(q *middleware.Request) (any, error) {
	f := form.Of(q)
	id := f.Declared("connectionId", "String")
	if f.Err != nil {
		return nil, f.Err
	}
	h.Nodes.Redirect(id, q.Params.Get("redirectAddress"))
	return "success", nil
}

// listLoads returns the load of every node.
func (h *loaderHandlers) listLoads(q *middleware.Request) (any, error) {
	return h.Nodes.Loads(q.Context()), nil
}

// defaultLoaderFactor is the fraction by which a node's connection count may differ from the
// average before it is rebalanced.
const defaultLoaderFactor = 0.1

// balance moves clients from busy nodes to others.
func (h *loaderHandlers) balance(q *middleware.Request) (any, error) {
	factor := defaultLoaderFactor
	f := form.Of(q)
	if text := f.Either("loaderFactor", "loaderFactorStr", ""); text != "" { // the maintainer SDK sends loaderFactorStr
		var err error
		if factor, err = strconv.ParseFloat(text, 64); err != nil || math.IsNaN(factor) || factor < 0 {
			return nil, service.Errorf(service.BadParam, "For input string: \"%s\"", text)
		}
	}
	if !h.Nodes.Balance(q.Context(), factor) {
		return "Fail", nil
	}
	return "Ok", nil
}

func (h *loaderHandlers) balanceV3(q *middleware.Request) (any, error) {
	result, err := h.balance(q)
	if result == "Fail" {
		return dialect.Failed("Smart reload failed, please try again later."), nil
	}
	return nil, err
}

// listLoadsV3 returns the load of every node in the v3 format, which flattens each item and encodes
// the threshold as a string.
func (h *loaderHandlers) listLoadsV3(q *middleware.Request) (any, error) {
	type item struct {
		Address string `json:"address"`
		SDK     int    `json:"sdkConCount"`
		All     int    `json:"conCount"`
		Load    string `json:"load"`
		CPU     string `json:"cpu"`
	}
	loads := h.Nodes.Loads(q.Context())
	items := make([]item, len(loads.Detail))
	for i, n := range loads.Detail {
		items[i] = item{n.Address, form.Number(n.Metric.SDK), form.Number(n.Metric.All), n.Metric.Load, n.Metric.CPU}
	}
	threshold, err := dialect.JSON(loads.Threshold)
	return struct {
		nodes.Loads
		Detail    []item `json:"detail"`
		Threshold string `json:"threshold"`
	}{loads, items, string(threshold)}, err
}
