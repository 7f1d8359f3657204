package mcp

import (
	"cmp"
	"context"
	"net"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/auth"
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
func (q *Request) service(ref object) naming.Key { return serviceOf(q.Tenant, ref) }

func serviceOf(tenant string, ref object) naming.Key {
	return naming.Key{Namespace: service.NamespaceID(tenant), Group: ref.text("groupName"), Service: ref.text("serviceName")}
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
		return service.Errorf(service.TooLarge, "the endpoints of this MCP server could exceed %d MiB; shorten its remoteServerConfig", maxResponseBytes>>20).
			Because("mcp_too_large", "mib", maxResponseBytes>>20)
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
		if x, err = s.index(ctx, q); err == nil { // a starting replica belongs to the newest version, which may not run yet
			server, err = s.version(ctx, x, cmp.Or(q.Version, x.newest().text("version")))
		}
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
	reg.ShowID, reg.By = true, q.By.User
	if q.Version != "" {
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
