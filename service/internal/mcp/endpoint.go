package mcp

import (
	"cmp"
	"context"
	"encoding/json"
	"net"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/config"
	"github.com/pharos-registry/pharos/service/naming"
)

// Endpoint types: a fixed address, or the instances of a service.
const (
	typeDirect = "DIRECT"
	typeRef    = "REF"
)

func isLocal(server object) bool { return strings.EqualFold(server.text("protocol"), "stdio") }

func backendRef(server object) object { return server.child("remoteServerConfig").child("serviceRef") }

func frontends(server object) []object {
	return server.child("remoteServerConfig").list("frontEndpointConfigList")
}

// frontRef returns the service reference of a REF frontend, or nil if it is invalid.
func frontRef(front object) object {
	ref, _ := refShape().parse([]byte(encode(front["endpointData"])))
	return ref
}

// frontAddress returns the address of a DIRECT frontend.
func frontAddress(front object) (address, error) {
	text, _ := decode[string]([]byte(encode(front["endpointData"])), "a string") // newAddress rejects ""
	if host, port, err := net.SplitHostPort(text); err == nil {
		return newAddress(host, port)
	} else if front.text("protocol") == "http" {
		return newAddress(text, "80")
	}
	return newAddress(text, "443")
}

type address struct {
	Host string
	Port uint16
}

var validHost = regexp.MustCompile(`^[\w.:%\[\]-]{1,128}$`)

func newAddress(host, port string) (address, error) {
	n, err := strconv.ParseUint(port, 10, 16)
	switch {
	case host == "":
		return address{}, invalidf("Required parameter 'ip' type String is not present")
	case !validHost.MatchString(host):
		return address{}, invalidf("invalid endpoint address %.140q; use an IP address or a host name of up to 128 characters", host)
	case err != nil:
		return address{}, invalidf("Required parameter 'port' type int is require 0 ~ 65535")
	}
	return address{host, uint16(n)}, nil
}

func (a address) matches(in *naming.Instance) bool { return a == address{in.IP, in.Port} }

func (a address) registration(k naming.Key) naming.Registration {
	return naming.Registration{Key: k, IP: a.Host, Port: a.Port, Cluster: naming.DefaultCluster, Weight: 1, Healthy: true, Enabled: true}
}

// service returns the service that ref names, which is always in the server's namespace.
func (q *Request) service(ref object) naming.Key {
	return naming.Key{Namespace: q.namespace(), Group: ref.text("groupName"), Service: ref.text("serviceName")}
}

// ownService returns the service of a version that does not refer to another service.
func (q *Request) ownService(version string) naming.Key {
	return naming.Key{Namespace: q.namespace(), Group: endpointsGroup, Service: q.Name + "::" + version}
}

// mayUse checks the permission for a service. The permission for a server covers only its own services.
func (q *Request) mayUse(k naming.Key, action auth.Action) error {
	if k.Group == endpointsGroup && strings.HasPrefix(k.Service, q.Name+"::") {
		return nil
	}
	resource := k.Resource()
	resource.Kind = auth.Discovery
	return q.May(resource, action)
}

// serving returns the addresses of the instances that may receive calls.
func (r *Registry) serving(q *Request, ref object) (all []address, _ error) {
	k := q.service(ref)
	if !r.naming.Ready() {
		return nil, service.Errorf(service.Unavailable, "this node has not loaded the service instances yet; try again")
	}
	if err := cmp.Or(q.Lookup(k), r.naming.Known(k)); err != nil {
		return nil, err
	}
	for _, in := range r.naming.View(k).Served().Instances {
		if in.Serving() {
			all = append(all, address{in.IP, in.Port})
		}
	}
	return slices.Compact(all), nil
}

// addEndpoints resolves the backend and frontend endpoints of a remote server.
func (r *Registry) addEndpoints(q *Request, server object) error {
	addresses, err := r.serving(q, backendRef(server))
	if err != nil {
		return err
	}
	backend := endpointsAt(addresses, object{"protocol": backendRef(server)["transportProtocol"], "path": server.child("remoteServerConfig")["exportPath"]})
	frontend := []object{}
	for _, front := range frontends(server) {
		switch front.text("endpointType") {
		case typeDirect:
			if a, err := frontAddress(front); err == nil { // Nacos stores invalid addresses
				frontend = append(frontend, endpointsAt([]address{a}, front)...)
			}
		case typeRef:
			if addresses, err = r.serving(q, frontRef(front)); err != nil {
				return err
			}
			frontend = append(frontend, endpointsAt(addresses, front)...)
		default:
			frontend = append(frontend, backend...)
		}
	}
	if len(backend)+len(frontend) > maxResponseBytes/len(encode(server["remoteServerConfig"])) { // each endpoint repeats a part of it
		return service.Errorf(service.TooLarge, "the endpoints of this MCP server could exceed %d MiB; shorten its remoteServerConfig", maxResponseBytes>>20)
	}
	server["backendEndpoints"], server["frontendEndpoints"] = backend, frontend
	return nil
}

func endpointsAt(addresses []address, template object) []object {
	all := make([]object, len(addresses))
	for i, a := range addresses {
		all[i] = object{"address": a.Host, "port": a.Port}
		all[i].copyFrom(template, "protocol", "path", "headers")
	}
	return all
}

// SetEndpoint registers or deregisters the endpoint of a gRPC connection. A connection has one endpoint
// per service, which is removed when the connection closes.
func (r *Registry) SetEndpoint(ctx context.Context, q *Request, connection, host, port string, register bool) error {
	a, err := newAddress(host, port)
	if err = cmp.Or(r.authorize(ctx, q, auth.Write), err); err != nil {
		return err
	}
	var server object
	var x index
	if err := r.view(ctx, q, func(ctx context.Context, s store) (err error) {
		server, x, err = s.version(ctx, q)
		return err
	}); err != nil {
		return err
	}
	k := q.service(backendRef(server))
	if isLocal(server) || k.Group == "" || k.Service == "" {
		return invalidf("MCP server %s has no endpoints; release a version with a remote protocol, such as mcp-sse", q.Name)
	}
	if err := q.mayUse(k, auth.Write); err != nil {
		return err
	}
	if !register {
		return r.deregister(ctx, q, x, connection, k, a)
	}
	reg := a.registration(k)
	if reg.ShowID, reg.By = true, q.By.User; q.Version != "" {
		reg.Metadata = encode(object{"_mcp_server_version": q.Version})
	}
	return r.naming.Publish(connection, k, []naming.Registration{reg})
}

// deregister removes a connection's endpoint from service k. The Java SDK sends no version, so the
// endpoint may instead belong to an earlier version.
func (r *Registry) deregister(ctx context.Context, q *Request, x index, connection string, k naming.Key, a address) error {
	services := []naming.Key{k}
	for _, v := range x.versions() {
		if own := q.ownService(v.text("version")); q.Version == "" && slices.ContainsFunc(r.naming.View(own).Instances, a.matches) {
			services = append(services, own)
		}
	}
	for _, k := range services {
		if err := r.naming.PublishBatch(ctx, connection, k, nil); err != nil {
			return err
		}
		r.naming.Dismiss(k, a.Host, a.Port)
	}
	return nil
}

// directService is the desired state of a version's own service.
type directService struct {
	Key     naming.Key
	Address *address // the DIRECT endpoint, or nil for none
}

// applyEndpoints updates the DIRECT endpoints after a change has written its configs.
func (r *Registry) applyEndpoints(ctx context.Context, data []byte, out *config.Applied) error {
	var c change
	err := json.Unmarshal(data, &c)
	for i := 0; i < len(c.Services) && err == nil && len(out.Skipped) == 0; i++ {
		err = r.replaceDirect(ctx, c.Services[i].Key, c.Services[i].Address)
	}
	return err
}

func (r *Registry) replaceDirect(ctx context.Context, k naming.Key, a *address) error {
	if a != nil {
		if err := r.registerDirect(ctx, k, *a); err != nil {
			return err
		}
	}
	v := r.naming.View(k)
	for _, in := range v.Instances {
		if in.Ephemeral || a != nil && a.matches(in) {
			continue
		}
		if err := r.naming.Deregister(ctx, new(address{in.IP, in.Port}.registration(k))); err != nil {
			return err
		}
	}
	if a == nil && v.Exists && !v.Ephemeral {
		if err := r.naming.DeleteService(ctx, k); config.Transient(err) { // a service that is in use stays
			return err
		}
	}
	return nil
}

// registerDirect stores a persistent instance. It first turns off health checks, so that Pharos never
// connects to the address.
func (r *Registry) registerDirect(ctx context.Context, k naming.Key, a address) error {
	err := r.naming.CreateService(ctx, &naming.Spec{Key: k, Metadata: `{"__nacos.ai.mcp.service__":"true"}`})
	if err == nil || service.Is(err, service.ServiceExists) {
		err = r.naming.UpdateCluster(ctx, &naming.ClusterSpec{Key: k, Cluster: naming.DefaultCluster, CheckPort: 80, UseInstancePort: true, Checker: `{"type":"NONE"}`})
	}
	if err != nil {
		return err
	}
	return r.naming.Register(ctx, new(a.registration(k)))
}
