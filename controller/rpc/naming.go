package rpc

import (
	"cmp"
	"context"
	"errors"
	"math"
	"strconv"
	"strings"

	"github.com/pharos-registry/pharos/controller/rpc/internal/wire"
	"github.com/pharos-registry/pharos/controller/rpc/message"
	"github.com/pharos-registry/pharos/middleware"
	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/naming"
)

// Values of the "module" label, with which an SDK declares the purpose of a connection.
const (
	moduleNaming = "naming" // the client registers and subscribes to services
	moduleConfig = "config"
)

// Values of the "type" field in instance requests.
const (
	registerInstance   = "registerInstance"
	deregisterInstance = "deregisterInstance"
	batchRegister      = "batchRegisterInstance"
)

const typeSubscribe = "SubscribeServiceRequest"

// Naming adapts service discovery to gRPC.
type Naming struct{ naming *naming.Service }

// Types returns the service discovery request types.
func (n *Naming) Types() []Type {
	newType := func(name, response string, action middleware.Action) Type {
		return Type{
			Name: name, Answer: response, Module: middleware.Naming,
			Access: middleware.Access{Class: middleware.Client, Action: action, Resource: middleware.NamingResource, Discovery: true},
		}
	}
	inMemory := func(t Type) Type {
		t.inMemory = true
		return t
	}
	return []Type{
		Handle(inMemory(newType("InstanceRequest", "InstanceResponse", middleware.Write)), n.handleInstance),
		Handle(newType("BatchInstanceRequest", "BatchInstanceResponse", middleware.Write), n.handleBatch),
		Handle(newType("PersistentInstanceRequest", "InstanceResponse", middleware.Write), n.handlePersistentInstance),
		Handle(inMemory(newType("ServiceQueryRequest", "QueryServiceResponse", middleware.Read)), n.handleServiceQuery),
		Handle(newType("ServiceListRequest", "ServiceListResponse", middleware.Read), n.handleServiceList),
		Handle(inMemory(newType(typeSubscribe, "SubscribeServiceResponse", middleware.Read)), n.handleSubscribe),
	}
}

// instanceResponse returns the response to an instance request, which echoes the operation.
func instanceResponse(kind message.Text) Raw {
	return wire.AppendString(append(make(Raw, 0, 32), `,"type":`...), string(kind))
}

// handleInstance registers or deregisters an ephemeral instance. The request type makes the
// instance ephemeral; its own ephemeral flag is ignored.
func (n *Naming) handleInstance(ctx context.Context, c *Call, r *instanceRequest) (any, error) {
	k, err := r.requiredKey()
	if err != nil {
		return nil, err
	}
	switch {
	case r.Type == deregisterInstance && r.Instance != nil:
		c.stream.Detach()
		reg := r.Instance.Registration(k, c.User)
		reg.Ephemeral, reg.ShowID = true, false
		err = n.naming.Withdraw(ctx, c.Conn.ID, &reg)
		n.naming.Dismiss(k, reg.IP, reg.Port)
	case r.Type == registerInstance && r.Instance != nil:
		c.noteApp()
		err = n.naming.Publish(c.Conn.ID, k, []naming.Registration{r.Instance.Registration(k, c.User)})
	default:
		err = r.validationError()
	}
	return instanceResponse(r.Type), convertDisconnected(c, err)
}

// handleBatch replaces all instances that the connection has registered for the service.
func (n *Naming) handleBatch(ctx context.Context, c *Call, r *batchRequest) (any, error) {
	k, err := r.requiredKey()
	switch {
	case err != nil:
		return nil, err
	case r.Type != batchRegister:
		return nil, unsupportedTypeError(r.Type)
	case r.Instances == nil:
		return nil, newThrownError(codeInternal, "Param 'instances' is missing")
	}
	all := make([]naming.Registration, 0, len(r.Instances))
	for i := range r.Instances {
		all = append(all, r.Instances[i].Registration(k, c.User))
	}
	c.noteApp()
	err = n.naming.PublishBatch(ctx, c.Conn.ID, k, all)
	if e, ok := errors.AsType[*service.Error](err); ok && e.Code == service.WrongKind {
		err = service.Errorf(service.WrongKind, "%s", strings.Replace(e.Msg, "can't register", "can't batch register", 1))
	}
	return instanceResponse(batchRegister), convertDisconnected(c, err)
}

// handlePersistentInstance registers or deregisters a persistent instance, which outlives the
// connection.
func (n *Naming) handlePersistentInstance(ctx context.Context, c *Call, r *instanceRequest) (any, error) {
	k, err := r.requiredKey()
	if err != nil {
		return nil, err
	}
	if r.Instance == nil || (r.Type != registerInstance && r.Type != deregisterInstance) {
		return nil, r.validationError()
	}
	reg := r.Instance.Registration(k, c.User)
	if r.Type == registerInstance {
		err = n.naming.Register(ctx, &reg)
	} else {
		err = n.naming.Deregister(ctx, &reg)
	}
	return instanceResponse(r.Type), err
}

// validationError returns the error for a request with an unknown operation or a missing instance.
func (r *instanceRequest) validationError() error {
	switch {
	case r.Type != registerInstance && r.Type != deregisterInstance:
		return unsupportedTypeError(r.Type)
	default:
		return &ThrownError{codeInvalidParam, codeInvalidParam, "Instance can not be null."}
	}
}

func unsupportedTypeError(kind message.Text) error {
	if kind == "" {
		return newThrownError(codeInternal, "Param 'type' is missing")
	}
	return &ThrownError{codeInvalidParam, codeInvalidParam, "Unsupported request type " + truncateLabel(string(kind))}
}

// convertDisconnected converts naming.ErrDisconnected to the Nacos error, and returns other errors
// unchanged. The error occurs if the connection has closed or is not a naming connection.
func convertDisconnected(c *Call, err error) error {
	if !errors.Is(err, naming.ErrDisconnected) {
		return err
	}
	return &ThrownError{
		codeDisconnected, codeDisconnected,
		"errCode: -401, errMsg: Client [" + c.Conn.ID + "] connection already disconnect, can't register ephemeral instance. ",
	}
}

// handleServiceQuery returns the instances of a service. If the service name or group is missing or
// empty, the list is empty.
func (n *Naming) handleServiceQuery(_ context.Context, c *Call, r *queryRequest) (any, error) {
	if r.Service == nil || r.Group == nil || *r.Service == "" || *r.Group == "" {
		return c.Conn.adaptList(n.emptyServiceInfo(&r.serviceName, string(r.Cluster))), nil
	}
	if err := cmp.Or(c.checkIntentions(r.key()), n.naming.Known(r.key())); err != nil {
		return nil, err
	}
	c.Conn.server.o.Queries.Service(r.key(), c.Conn.ClientIP, c.app(), c.User)
	return c.listResponse(n.naming.Info(naming.List{
		Key: r.key(), Clusters: string(r.Cluster), HealthyOnly: bool(r.HealthyOnly), Consumer: c.Conn.ClientIP,
	}, false)), nil
}

// emptyServiceInfo returns a response without instances. It omits the names that the request
// omitted.
func (n *Naming) emptyServiceInfo(r *serviceName, clusters string) Raw {
	b := Raw(`,"serviceInfo":{`)
	if r.Service != nil {
		b = append(wire.AppendString(append(b, `"name":`...), string(*r.Service)), ',')
	}
	if r.Group != nil {
		b = append(wire.AppendString(append(b, `"groupName":`...), string(*r.Group)), ',')
	}
	b = wire.AppendString(append(b, `"clusters":`...), clusters)
	b = append(b, `,"cacheMillis":10000,"hosts":[],"lastRefTime":`...)
	b = strconv.AppendInt(b, n.naming.ListTime().UnixMilli(), 10)
	return append(b, `,"checksum":"","allIPs":false,"reachProtectionThreshold":false,"valid":true}`...)
}

// serviceListResponse holds one page of service names and the total count.
type serviceListResponse struct {
	Count int      `json:"count"`
	Names []string `json:"serviceNames"`
}

func (n *Naming) handleServiceList(_ context.Context, c *Call, r *listRequest) (any, error) {
	k := r.key()
	if k.Group == "" {
		return serviceListResponse{Names: []string{}}, nil
	}
	size := min(max(int(r.PageSize), 0), math.MaxInt32)
	page := min(max(int(r.PageNo), 1), math.MaxInt32)
	end := int(min(int64(page)*int64(size), math.MaxInt32))
	names, total := n.naming.FirstNames(k.Namespace, k.Group, end, c.Conn.server.o.Intentions.Hidden(k.Namespace, k.Group, c.caller()))
	start := min(int64(page-1)*int64(size), int64(len(names)))
	return serviceListResponse{total, names[start:]}, nil
}

// app returns the application name that the client reports, or "unknown".
func (c *Call) app() string {
	if app := c.Header("app"); app != "" {
		return app
	}
	return "unknown"
}

// noteApp remembers the application name in the call's header, because some SDKs omit the name from the
// labels of a naming connection.
func (c *Call) noteApp() {
	if c.Conn.reportedApp.Load() == nil {
		c.Conn.reportedApp.Store(new(strings.Clone(truncateLabel(c.Header("app")))))
	}
}

// caller returns the identity that intentions are evaluated against.
func (c *Call) caller() naming.Caller {
	return naming.Caller{Address: hostOf(c.Conn.Remote), User: c.User, App: cmp.Or(c.Header("app"), c.Conn.Labels["AppName"])}
}

// checkIntentions returns an error if the service's intentions deny the caller.
func (c *Call) checkIntentions(k naming.Key) error {
	if gate := c.Conn.server.o.Intentions; gate.Covers(k) {
		if err := gate.Admit(k, c.caller()); err != nil {
			return &RefusalError{Code: codeForbidden, Msg: service.Text(err), Fields: c.Type.Failed}
		}
	}
	return nil
}

// handleSubscribe subscribes the connection to a service, or unsubscribes it, and returns the
// current instances.
func (n *Naming) handleSubscribe(_ context.Context, c *Call, r *subscribeRequest) (any, error) {
	k, err := r.requiredKey()
	if err != nil {
		return nil, err
	}
	clusters := derefText(r.Clusters)
	clustersOmitted := r.Clusters == nil
	if r.Subscribe {
		if err = c.checkIntentions(k); err != nil {
			return nil, err
		}
		c.trackUser()
		c.noteApp()
		err = n.naming.Follow(c.Conn.ID, naming.Subscriber{
			Key: k, Clusters: clusters, Unsaid: clustersOmitted, App: c.app(), Agent: c.Conn.Version, By: c.caller(),
		})
	} else {
		err = n.naming.Unfollow(c.Conn.ID, k)
	}
	if err != nil {
		return nil, convertDisconnected(c, err)
	}
	if err := n.naming.Known(k); err != nil && r.Subscribe {
		return nil, err
	}
	// Intentions do not block an unsubscribe, but its response must not reveal the instances.
	if !bool(r.Subscribe) && c.Conn.server.o.Intentions.Hides(k, c.caller()) {
		return Done{Message: "success", Fields: c.Conn.adaptList(n.emptyServiceInfo(&r.serviceName, clusters))}, nil
	}
	info := n.naming.Info(naming.List{Key: k, Clusters: clusters, Consumer: c.Conn.ClientIP}, clustersOmitted)
	return Done{Message: "success", Fields: c.listResponse(info)}, nil
}
