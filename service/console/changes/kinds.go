package changes

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"slices"

	"github.com/pharos-registry/pharos/persistence/textutil"
	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/base/records"
	"github.com/pharos-registry/pharos/service/config"
	"github.com/pharos-registry/pharos/service/config/mask"
	"github.com/pharos-registry/pharos/service/governance/rollout"
	"github.com/pharos-registry/pharos/service/namespace"
	"github.com/pharos-registry/pharos/service/naming"
)

// subjectKind defines how to read and write the subjects of one kind, and which permission guards
// them.
type subjectKind struct {
	resource   func(*Subject) auth.Resource
	read       func(context.Context, *Subject) (json.RawMessage, error) // returns nil if the subject does not exist
	write      func(ctx context.Context, x *Subject, state json.RawMessage) error
	cannotUndo func(*Event) bool // optional; reports whether write cannot undo the event
}

func (k subjectKind) canUndo(e *Event) bool {
	return k.write != nil && (k.cannotUndo == nil || !k.cannotUndo(e))
}

// isUndoable reports whether an event can be undone. It does not rely on e.Undoable alone, because
// earlier Pharos versions set that flag on some events whose previous state cannot be written back.
func (s *Service) isUndoable(e *Event) bool {
	cannotUndo := s.kinds[e.Subject.Kind].cannotUndo
	return e.Undoable && (cannotUndo == nil || !cannotUndo(e))
}

// typedKind returns a subjectKind whose states are values of T, encoded as JSON.
func typedKind[T any](resource func(*Subject) auth.Resource, read func(context.Context, *Subject) (*T, error), write func(context.Context, *Subject, *T) error) subjectKind {
	return subjectKind{
		resource: resource,
		read: func(ctx context.Context, x *Subject) (json.RawMessage, error) {
			v, err := read(ctx, x)
			return encode(v), service.Stored(err)
		},
		write: func(ctx context.Context, x *Subject, state json.RawMessage) error {
			v, err := decode[T](state)
			if err != nil {
				return err
			}
			return service.Stored(write(ctx, x, v))
		},
	}
}

func decode[T any](state json.RawMessage) (v *T, err error) {
	if state != nil {
		err = json.Unmarshal(state, &v)
	}
	return v, err
}

func fixedResource(name string) func(*Subject) auth.Resource {
	return func(*Subject) auth.Resource { return auth.Resource{Fixed: name} }
}

func ownerResource(x *Subject) auth.Resource {
	return auth.Resource{Namespace: x.Namespace, Kind: auth.Owner}
}

func serviceResource(x *Subject) auth.Resource { return x.serviceKey().Resource() }
func configResource(x *Subject) auth.Resource  { return config.Resource(x.configKey()) }

func (s *Service) subjectKinds() map[string]subjectKind {
	namespaces := fixedResource("console/namespaces")
	cluster := typedKind(serviceResource, s.readCluster, s.writeCluster)
	cluster.cannotUndo = func(e *Event) bool { return e.Before == nil || bytes.Contains(e.Before, []byte(mask.Token)) }
	switches := typedKind(fixedResource("naming/switches"), s.readSwitch, s.writeSwitch)
	switches.cannotUndo = func(e *Event) bool { return e.Before == nil || e.After == nil } // the old or new value is a list
	role := typedKind(fixedResource("console/roles"), s.readRole, s.writeRole)
	role.cannotUndo = func(e *Event) bool { return e.Subject.Name == auth.AdminRole } // AddRole cannot grant the admin role
	return map[string]subjectKind{
		kindConfig:         {resource: configResource},
		kindConfigMetadata: typedKind(configResource, s.readConfigMetadata, s.writeConfigMetadata),
		kindInstance:       typedKind(serviceResource, s.readInstance, s.writeInstance),
		kindHealth:         typedKind(serviceResource, s.readHealth, s.writeHealth),
		kindService:        typedKind(serviceResource, s.readService, s.writeService),
		kindCluster:        cluster,
		kindSwitch:         switches,
		kindNamespace:      typedKind(namespaces, s.readNamespace, s.writeNamespace),
		kindProtection:     typedKind(ownerResource, s.readProtection, s.writeProtection),
		kindZone:           {resource: fixedResource("console/dns")},
		kindRole:           role,
		kindPermission:     typedKind(fixedResource("console/permissions"), s.readPermission, s.writePermission),
	}
}

// resource returns the resource that guards a subject. A caller needs read permission on it to see
// the subject's events, and write permission to undo them.
func (s *Service) resource(x *Subject) auth.Resource {
	if k, ok := s.kinds[x.Kind]; ok {
		return k.resource(x)
	}
	switch t := s.o.Records.Find(x.Kind); {
	case t != nil && t.Kind().Resource != "":
		return auth.Resource{Fixed: t.Kind().Resource}
	case x.Kind == rollout.KeptDrainKind:
		return naming.Key{Namespace: x.Namespace}.Resource()
	case t != nil && t.Kind().Of == records.OfService:
		return serviceResource(x)
	case x.Namespace != "" && (t == nil || !t.Kind().Secret): // requires access to all configs of the namespace, because a change request names configs
		return config.Resource(config.Key{Tenant: config.Namespace(x.Namespace)})
	}
	return auth.Resource{Fixed: "console/audit"}
}

type configMetadata struct {
	Description string `json:"description"`
	Tags        string `json:"tags"`
}

func (s *Service) readConfigMetadata(ctx context.Context, x *Subject) (v *configMetadata, _ error) {
	r, err := s.o.Config.Detail(ctx, x.configKey())
	if r != nil {
		v = &configMetadata{textutil.Deref(r.Desc), textutil.Deref(r.Tags)}
	}
	return v, err
}

func (s *Service) writeConfigMetadata(ctx context.Context, x *Subject, v *configMetadata) error {
	v = cmp.Or(v, &configMetadata{})
	return s.o.Config.Describe(ctx, x.configKey(), &v.Description, &v.Tags)
}

type namespaceState struct {
	Name        string `json:"name"`
	Description string `json:"description"`
}

func (s *Service) readNamespace(ctx context.Context, x *Subject) (v *namespaceState, _ error) {
	n, err := s.o.Namespaces.Get(ctx, x.Namespace)
	if service.Is(err, service.NamespaceMissing) {
		return v, nil
	}
	return &namespaceState{n.Name, textutil.Deref(n.Desc)}, err
}

func (s *Service) writeNamespace(ctx context.Context, x *Subject, v *namespaceState) error {
	switch now, err := s.readNamespace(ctx, x); {
	case err != nil:
		return err
	case v == nil:
		return s.o.Namespaces.Remove(ctx, x.Namespace)
	case now == nil:
		return s.o.Namespaces.Restore(ctx, x.Namespace, v.Name, &v.Description)
	}
	return s.o.Namespaces.Update(ctx, x.Namespace, v.Name, &v.Description)
}

func (s *Service) readProtection(ctx context.Context, x *Subject) (*namespace.Policy, error) {
	all, err := s.o.Namespaces.Policies(ctx)
	return new(all[config.Namespace(x.Namespace)]), err
}

func (s *Service) writeProtection(ctx context.Context, x *Subject, v *namespace.Policy) error {
	return s.o.Namespaces.SetPolicy(ctx, config.Namespace(x.Namespace), *v)
}

func existenceState(exists bool) (v *struct{}, _ error) {
	if exists {
		v = &struct{}{}
	}
	return v, nil
}

func (s *Service) readRole(_ context.Context, x *Subject) (*struct{}, error) {
	return existenceState(slices.Contains(s.o.Auth.RolesOf(x.Part), x.Name))
}

func (s *Service) writeRole(ctx context.Context, x *Subject, v *struct{}) error {
	if v == nil {
		return s.o.Auth.RemoveRole(ctx, x.Name, x.Part)
	}
	return s.o.Auth.AddRole(ctx, x.Name, x.Part)
}

func (s *Service) readPermission(_ context.Context, x *Subject) (*struct{}, error) {
	for _, g := range s.o.Auth.Permissions(x.Group, false) { // HasPermission would accept rw for r
		if g.Resource == x.Name && g.Action == x.Part {
			return existenceState(true)
		}
	}
	return existenceState(false)
}

func (s *Service) writePermission(ctx context.Context, x *Subject, v *struct{}) error {
	if v == nil {
		return s.o.Auth.RemovePermission(ctx, x.Group, x.Name, x.Part)
	}
	return s.o.Auth.AddPermission(ctx, x.Group, x.Name, x.Part)
}
