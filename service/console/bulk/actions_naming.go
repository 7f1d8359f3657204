package bulk

import (
	"context"
	"strconv"

	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/naming"
)

// Instance identifies an instance within a namespace.
type Instance struct {
	Group     string `json:"groupName"`
	Service   string `json:"serviceName"`
	Cluster   string `json:"clusterName"`
	IP        string `json:"ip"`
	Port      uint16 `json:"port"`
	Ephemeral bool   `json:"ephemeral"`
}

func (in *Instance) at() naming.At { return naming.At{IP: in.IP, Port: in.Port, Cluster: in.Cluster} }

// InstanceChange is an operator's override of an instance, or its deregistration. Nil fields are
// left unchanged.
type InstanceChange struct {
	Enabled    *bool
	Weight     *float64
	Metadata   *string
	Reset      bool // removes the override, so that the client's values apply again
	Deregister bool
}

// Change changes an instance immediately, without a plan.
func (a *Acts) Change(ctx context.Context, actor *Actor, k naming.Key, in Instance, c InstanceChange) error {
	if err := actor.May(k.Resource(), auth.Write); err != nil {
		return err
	}
	return a.changeInstance(ctx, actor.User, k, in, c)
}

func (a *Acts) changeInstance(ctx context.Context, user string, k naming.Key, in Instance, c InstanceChange) error {
	switch {
	case c.Deregister && in.Ephemeral && !a.isOwner(in.IP, in.Port):
		return service.Errorf(service.Unavailable, "this ephemeral instance is managed by another node; deregister it individually")
	case c.Deregister:
		return a.naming.Deregister(ctx, &naming.Registration{Key: k, IP: in.IP, Port: in.Port, Cluster: in.Cluster, Weight: 1, Ephemeral: in.Ephemeral, By: user})
	case c.Reset:
		return a.naming.Reset(ctx, k, []naming.At{in.at()})
	default:
		return a.naming.Patch(ctx, &naming.Patch{Key: k, IP: in.IP, Port: in.Port, Cluster: in.Cluster, Enabled: c.Enabled, Weight: c.Weight, Metadata: c.Metadata})
	}
}

// instanceTarget identifies the instance that an action changes.
type instanceTarget struct {
	Kind      string `json:"kind"`
	Namespace string `json:"namespaceId"`
	Instance
}

// instanceState is the state of an instance as a plan displays it.
type instanceState struct {
	Enabled bool           `json:"enabled"`
	Weight  service.Double `json:"weight"`
	Healthy bool           `json:"healthy"`
}

func instanceStateOf(in *naming.Instance) instanceState {
	return instanceState{in.Enabled, service.Double(in.Weight), in.Healthy}
}

// updateInstance overrides or deregisters one instance.
type updateInstance struct {
	key    naming.Key
	in     Instance
	change InstanceChange

	isUndo   bool            // if set, the action restores u.override and ignores u.change
	override *naming.Overlay // the override to restore; nil means none

	before, next instanceState // the state during planning, and the state that will result
}

// SetInstance returns an action that changes an instance.
func SetInstance(k naming.Key, in Instance, c InstanceChange) Act {
	return &updateInstance{key: k, in: in, change: c}
}

func (u *updateInstance) auditRecord() Record {
	names := serviceAuditParams(u.key)
	names["instance"] = naming.Address(u.in.IP, u.in.Port)
	names["clusterName"] = u.in.Cluster
	if w := u.change.Weight; w != nil {
		names["weight"] = strconv.FormatFloat(*w, 'g', -1, 64)
	}
	return Record{Resource: auth.Naming, Names: names}
}

func serviceAuditParams(k naming.Key) map[string]string {
	return map[string]string{"namespaceId": k.Namespace, "groupName": k.Group, "serviceName": k.Service}
}

func (u *updateInstance) authorize(_ context.Context, _ *Acts, _ *Actor, check permissionFunc) error {
	return check(u.key.Resource(), auth.Write)
}

func (u *updateInstance) plan(p *planner) Item {
	it := Item{Target: instanceTarget{"instance", u.key.Namespace, u.in}, Effect: Update}
	d, ok := p.naming.DetailOf(u.key, u.in.at())
	if !ok {
		it.Effect, it.Warnings = None, []Warning{newWarning("missing")}
		return it
	}
	u.before = instanceStateOf(d.Shown)
	u.next = u.stateAfter(&d)
	resetsNothing := u.change.Reset && d.Set == nil // the instance has no override
	keepsState := !u.change.Reset && u.next == u.before
	switch {
	case u.change.Deregister:
		it.Effect = Delete
		it.Warnings = append(it.Warnings, newWarning("no_undo"))
		if d.Shown.Ephemeral {
			it.Warnings = append(it.Warnings, newWarning("comes_back"))
		}
	case !u.isUndo && (resetsNothing || (keepsState && !u.outlastsDrain(p.naming))):
		it.Effect, it.Warnings = None, []Warning{newWarning("same")}
	}
	if p.actor.Viewer.Sees(u.key.Resource()) {
		it.Before = u.before
		if !u.change.Deregister {
			it.After = u.next
		}
	}
	return it
}

// outlastsDrain reports whether the action changes the enabled state that the instance has once an
// address drain ends.
func (u *updateInstance) outlastsDrain(n *naming.Service) bool {
	in := n.FindUndrained(u.key, u.in.at())
	return in != nil && u.change.Enabled != nil && *u.change.Enabled != in.Enabled
}

// stateAfter returns the instance's state after the action.
func (u *updateInstance) stateAfter(d *naming.Detail) instanceState {
	out := u.before
	o := &naming.Overlay{Enabled: u.change.Enabled, Weight: u.change.Weight}
	if u.change.Reset || u.isUndo {
		// Start from the values that the client registered, and apply the override that an undo restores.
		out = instanceStateOf(d.Sent)
		o = u.override
		out.Healthy = u.before.Healthy
	}
	if o != nil && o.Enabled != nil {
		out.Enabled = *o.Enabled
	}
	if o != nil && o.Weight != nil {
		out.Weight = service.Double(*o.Weight)
	}
	return out
}

// checkUnchanged returns the instance, or an error if it has changed since planning. A change in
// health is ignored.
func (u *updateInstance) checkUnchanged(n *naming.Service) (naming.Detail, error) {
	d, ok := n.DetailOf(u.key, u.in.at())
	if !ok {
		return d, errStale()
	}
	current := instanceStateOf(d.Shown)
	current.Healthy = u.before.Healthy
	if current != u.before {
		return d, errStale()
	}
	return d, nil
}

func (u *updateInstance) execute(ctx context.Context, acts *Acts, actor *Actor) (Act, error) {
	d, err := u.checkUnchanged(acts.naming)
	if err != nil {
		return nil, err
	}
	undo := &updateInstance{key: u.key, in: u.in, isUndo: true, override: d.Set}
	if u.isUndo {
		return undo, acts.naming.PutBack(ctx, u.key, u.in.at(), u.override)
	}
	if err := acts.changeInstance(ctx, actor.User, u.key, u.in, u.change); err != nil || u.change.Deregister {
		return nil, err
	}
	return undo, nil
}

// serviceTarget identifies the service that an action changes.
type serviceTarget struct {
	Kind      string `json:"kind"`
	Namespace string `json:"namespaceId"`
	Group     string `json:"groupName"`
	Service   string `json:"serviceName"`
}

func serviceTargetOf(k naming.Key) serviceTarget {
	return serviceTarget{"service", k.Namespace, k.Group, k.Service}
}

// serviceState is the state of a service as a plan displays it.
type serviceState struct {
	Ephemeral   bool          `json:"ephemeral"`
	Instances   int           `json:"instances"`
	Subscribers int           `json:"subscribers"`
	Threshold   service.Float `json:"protectThreshold"`
}

// deleteService deletes a service that has no instances.
type deleteService struct{ key naming.Key }

// DeleteService returns an action that deletes a service if it has no instances.
func DeleteService(k naming.Key) Act { return &deleteService{k} }

func (d *deleteService) auditRecord() Record {
	return Record{Resource: auth.Naming, Names: serviceAuditParams(d.key)}
}

func (d *deleteService) authorize(_ context.Context, _ *Acts, _ *Actor, check permissionFunc) error {
	return check(d.key.Resource(), auth.Write)
}

// countSubscribers counts the subscribers of the services that the actions delete.
func (a *Acts) countSubscribers(ctx context.Context, acts []Act) map[naming.Key]int {
	var keys []naming.Key
	counts := map[naming.Key]int{}
	for _, act := range acts {
		if e, ok := act.(*deleteService); ok {
			keys = append(keys, e.key)
			counts[e.key] = a.naming.SubscriberCount(e.key)
		}
	}
	if a.clusterSubscribers != nil {
		counts, _ = a.clusterSubscribers(ctx, keys) // an unreachable node must not block the plan
	}
	return counts
}

func (d *deleteService) plan(p *planner) Item {
	it := Item{Target: serviceTargetOf(d.key), Effect: Delete}
	v := p.naming.View(d.key)
	subscribers := p.subscribers[d.key]
	if v.Exists && p.actor.Viewer.Sees(d.key.Resource()) {
		it.Before = serviceState{v.Ephemeral, len(v.Instances), subscribers, service.Float(v.Threshold())}
	}
	switch {
	case !v.Exists:
		it.Effect, it.Warnings = None, []Warning{newWarning("missing")}
	case len(v.Instances) > 0:
		it.Effect, it.Warnings = None, []Warning{newWarning("not_empty", "n", strconv.Itoa(len(v.Instances)))}
	default:
		if subscribers > 0 {
			it.Warnings = append(it.Warnings, newWarning("subscribed", "n", strconv.Itoa(subscribers)))
		}
		if v.Meta != nil && len(v.Meta.Clusters) > 0 {
			it.Warnings = append(it.Warnings, newWarning("clusters"))
		}
	}
	return it
}

func (d *deleteService) execute(ctx context.Context, s *Acts, _ *Actor) (Act, error) {
	v := s.naming.View(d.key)
	if !v.Exists {
		return nil, errStale()
	}
	sel, err := v.Selector().MarshalJSON()
	if err != nil {
		return nil, service.Wrap(service.Internal, err, "failed to encode the service's selector")
	}
	undo := &restoreService{naming.Spec{
		Key: d.key, Ephemeral: v.Ephemeral, Threshold: v.Threshold(), Metadata: string(v.Metadata().AppendJSON(nil)), Selector: string(sel),
	}}
	return undo, s.naming.DeleteService(ctx, d.key)
}

// restoreService recreates a deleted service with its protection threshold, metadata and selector.
// Its cluster settings are not restored.
type restoreService struct{ spec naming.Spec }

func (r *restoreService) auditRecord() Record {
	return Record{Resource: auth.Naming, Names: serviceAuditParams(r.spec.Key)}
}

func (r *restoreService) authorize(_ context.Context, _ *Acts, _ *Actor, check permissionFunc) error {
	return check(r.spec.Key.Resource(), auth.Write)
}

func (r *restoreService) plan(p *planner) Item {
	k := r.spec.Key
	it := Item{Target: serviceTargetOf(k), Effect: Create}
	if p.naming.View(k).Exists {
		it.Effect, it.Warnings = None, []Warning{newWarning("exists")}
	}
	if p.actor.Viewer.Sees(k.Resource()) {
		it.After = serviceState{Ephemeral: r.spec.Ephemeral, Threshold: service.Float(r.spec.Threshold)}
	}
	return it
}

func (r *restoreService) execute(ctx context.Context, s *Acts, _ *Actor) (Act, error) {
	return &deleteService{r.spec.Key}, s.naming.CreateService(ctx, &r.spec)
}
