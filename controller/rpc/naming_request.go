package rpc

import (
	"strings"

	"github.com/pharos-registry/pharos/controller/legal"
	"github.com/pharos-registry/pharos/controller/rpc/internal/wire"
	"github.com/pharos-registry/pharos/controller/rpc/message"
	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/naming"
)

// serviceName holds the request fields that identify a service. A nil field was omitted by the
// client.
type serviceName struct {
	Head

	Namespace message.Text  `json:"namespace"`
	Service   *message.Text `json:"serviceName"`
	Group     *message.Text `json:"groupName"`
}

// key returns the service key. The namespace defaults to the public one.
func (n *serviceName) key() naming.Key {
	ns := strings.TrimSpace(string(n.Namespace))
	if ns == "" {
		ns = naming.DefaultNamespace
	}
	return naming.Key{Namespace: ns, Group: derefText(n.Group), Service: derefText(n.Service)}
}

// requiredKey returns the service key, or an error if the service name or group is blank.
func (n *serviceName) requiredKey() (naming.Key, error) {
	k := n.key()
	for _, n := range []struct{ name, value string }{{"serviceName", k.Service}, {"groupName", k.Group}} {
		if strings.TrimSpace(n.value) == "" {
			return k, newThrownError(codeInternal, "Param '"+n.name+"' is illegal, "+n.name+" is blank")
		}
	}
	return k, nil
}

func (n *serviceName) resource() auth.Resource {
	k := n.key()
	return auth.Resource{Namespace: k.Namespace, Group: k.Group, Kind: "naming", Name: k.Service}
}

func (n *serviceName) check(*limits) error {
	k := n.key()
	if err := legal.NamespaceID(k.Namespace); err != nil {
		return err
	}
	if err := legal.ServiceName(k.Service); err != nil {
		return err
	}
	return legal.Group(k.Group)
}

// instanceRequest is an InstanceRequest or a PersistentInstanceRequest.
type instanceRequest struct {
	serviceName

	Type     message.Text   `json:"type"`
	Instance *wire.Instance `json:"instance"`
}

func (r *instanceRequest) check(l *limits) error {
	err := r.serviceName.check(l)
	if err == nil && r.Instance != nil {
		err = r.Instance.Validate(l.maxMetadata)
	}
	return err
}

// batchRequest is a BatchInstanceRequest.
type batchRequest struct {
	serviceName

	Type      message.Text    `json:"type"`
	Instances []wire.Instance `json:"instances"`
}

func (r *batchRequest) check(l *limits) error {
	err := r.serviceName.check(l)
	for i := 0; i < len(r.Instances) && err == nil; i++ {
		err = r.Instances[i].Validate(l.maxMetadata)
	}
	return err
}

// queryRequest is a ServiceQueryRequest.
type queryRequest struct {
	serviceName

	Cluster     message.Text `json:"cluster"`
	HealthyOnly message.Bool `json:"healthyOnly"`
}

func (r *queryRequest) check(l *limits) error {
	if err := r.serviceName.check(l); err != nil {
		return err
	}
	return wire.ValidateClusters(string(r.Cluster))
}

// listRequest is a ServiceListRequest.
type listRequest struct {
	serviceName

	PageNo   message.Int `json:"pageNo"`
	PageSize message.Int `json:"pageSize"`
}

// resource returns the whole group, because a list request names no service.
func (r *listRequest) resource() auth.Resource {
	k := r.key()
	return auth.Resource{Namespace: k.Namespace, Group: k.Group, Kind: "naming"}
}

// subscribeRequest is a SubscribeServiceRequest.
type subscribeRequest struct {
	serviceName

	Subscribe message.Bool  `json:"subscribe"`
	Clusters  *message.Text `json:"clusters"`
}

func (r *subscribeRequest) check(l *limits) error {
	if err := r.serviceName.check(l); err != nil {
		return err
	}
	return wire.ValidateClusters(derefText(r.Clusters))
}
