package timeline

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"slices"

	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/config"
	"github.com/pharos-registry/pharos/service/doctable"
	"github.com/pharos-registry/pharos/service/mask"
	"github.com/pharos-registry/pharos/service/namespace"
)

// subjectKind defines how to read and write the subjects of one kind, and which permission guards
// them.
type kind struct {
	resource func(*Subject) auth.Resource
	read     func(context.Context, *Subject) (json.RawMessage, error) // returns nil if the subject does not exist
	write    func(ctx context.Context, x *Subject, state json.RawMessage) error
	refuses  func(*Event) bool // optional; reports whether write cannot undo the event
}

func (k kind) undoes(e *Event) bool { return k.write != nil && (k.refuses == nil || !k.refuses(e)) }

// isUndoable reports whether an event can be undone. It does not rely on e.Undoable alone, because
// earlier releases set that flag on some events that their kind cannot write back.
func (s *Service) undoable(e *Event) bool {
	refuses := s.kinds[e.Subject.Kind].refuses
	return e.Undoable && (refuses == nil || !refuses(e))
}

// typedKind returns a subjectKind whose states are values of T, encoded as JSON.
func typed[T any](resource func(*Subject) auth.Resource, read func(context.Context, *Subject) (*T, error), write func(context.Context, *Subject, *T) error) kind {
	return kind{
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

func serviceResource(x *Subject) auth.Resource { return x.service().Resource() }
func configResource(x *Subject) auth.Resource  { return config.Resource(x.config()) }

func (s *Service) declare() map[string]kind {
	spaces := fixedResource("console/namespaces")
	cluster := typed(serviceResource, s.readCluster, s.writeCluster)
	cluster.refuses = func(e *Event) bool { return e.Before == nil || bytes.Contains(e.Before, []byte(mask.Token)) }
	switches := typed(fixedResource("naming/switches"), s.readSwitch, s.writeSwitch)
	switches.refuses = func(e *Event) bool { return e.Before == nil || e.After == nil } // the old or new value is a list
	role := typed(fixedResource("console/roles"), s.readRole, s.writeRole)
	role.refuses = func(e *Event) bool { return e.Subject.Name == auth.AdminRole } // AddRole cannot grant the admin role
	return map[string]kind{
		ofConfig:     {resource: configResource},
		ofLabels:     typed(configResource, s.readLabels, s.writeLabels),
		ofInstance:   typed(serviceResource, s.readInstance, s.writeInstance),
		ofHealth:     typed(serviceResource, s.readHealth, s.writeHealth),
		ofService:    typed(serviceResource, s.readService, s.writeService),
		ofCluster:    cluster,
		ofSwitch:     switches,
		ofNamespace:  typed(spaces, s.readNamespace, s.writeNamespace),
		ofProtection: typed(ownerResource, s.readProtection, s.writeProtection),
		ofZone:       {resource: fixedResource("console/dns")},
		ofRole:       role,
		ofPermission: typed(fixedResource("console/permissions"), s.readPermission, s.writePermission),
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
	case t != nil && t.Kind().Of == doctable.OfService:
		return serviceResource(x)
	case x.Namespace != "" && (t == nil || !t.Kind().Secret): // requires access to all configs of the namespace, because a change request names configs
		return config.Resource(config.Key{Tenant: config.Namespace(x.Namespace)})
	}
	return auth.Resource{Fixed: "console/audit"}
}

type labels struct {
	Description string `json:"description"`
	Tags        string `json:"tags"`
}

func text(s *string) string { return *cmp.Or(s, new("")) }

func (s *Service) readLabels(ctx context.Context, x *Subject) (v *labels, _ error) {
	r, err := s.o.Config.Detail(ctx, x.config())
	if r != nil {
		v = &labels{text(r.Desc), text(r.Tags)}
	}
	return v, err
}

func (s *Service) writeLabels(ctx context.Context, x *Subject, v *labels) error {
	v = cmp.Or(v, &labels{})
	return s.o.Config.Describe(ctx, x.config(), &v.Description, &v.Tags)
}

type space struct {
	Name        string `json:"name"`
	Description string `json:"description"`
}

func (s *Service) readNamespace(ctx context.Context, x *Subject) (v *space, _ error) {
	n, err := s.o.Namespaces.Get(ctx, x.Namespace)
	if service.Is(err, service.NamespaceMissing) {
		return v, nil
	}
	return &space{n.Name, text(n.Desc)}, err
}

func (s *Service) writeNamespace(ctx context.Context, x *Subject, v *space) error {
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

func present(yes bool) (v *struct{}, _ error) {
	if yes {
		v = &struct{}{}
	}
	return v, nil
}

func (s *Service) readRole(_ context.Context, x *Subject) (*struct{}, error) {
	return present(slices.Contains(s.o.Auth.RolesOf(x.Part), x.Name))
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
			return present(true)
		}
	}
	return present(false)
}

func (s *Service) writePermission(ctx context.Context, x *Subject, v *struct{}) error {
	if v == nil {
		return s.o.Auth.RemovePermission(ctx, x.Group, x.Name, x.Part)
	}
	return s.o.Auth.AddPermission(ctx, x.Group, x.Name, x.Part)
}
