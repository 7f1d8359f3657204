package namespace

import (
	"context"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/pharos-registry/pharos/service"
)

// maxNote limits the note to a change, in characters.
const maxNote = 500

// Consent is what a user has given with a write, as policies may require it.
type Consent struct {
	Confirmed []string // ids of protected namespaces
	Note      string   // what the change is for
}

// Check returns nil if the policies of namespaces allow a write. confirm are those that must
// be confirmed if they are protected, noted those in which configs change.
func (s *Service) Check(ctx context.Context, c Consent, confirm, noted []string) error {
	if !utf8.ValidString(c.Note) || utf8.RuneCountInString(c.Note) > maxNote {
		return service.Errorf(service.BadParam, "note must be valid UTF-8 and is limited to %d characters", maxNote)
	}
	if service.DryRunOf(ctx) != nil { // users confirm and explain a write after they have seen its preview
		return nil
	}
	all, err := s.Policies(ctx)
	if err != nil {
		return err
	}
	for _, tenant := range confirm {
		if id := service.NamespaceID(tenant); all[tenant].Protected && !slices.Contains(c.Confirmed, id) {
			// Released versions of the command line match the last five words.
			return service.Errorf(service.BadParam, "the namespace is protected, so the request parameter confirm has to name it").Keyed("unconfirmed", "namespaceId", id)
		}
	}
	for _, tenant := range noted {
		if all[tenant].Note && strings.TrimSpace(c.Note) == "" {
			return service.Errorf(service.BadParam, "changes in this namespace require a note that explains their purpose").
				Keyed("note_required", "namespaceId", service.NamespaceID(tenant))
		}
	}
	return nil
}

// Known returns the namespaces that a user may know of.
func (s *Service) Known(ctx context.Context, knows func(id string) bool) ([]Namespace, error) {
	all, err := s.List(ctx)
	return slices.DeleteFunc(all, func(n Namespace) bool { return !knows(n.ID) }), err
}

// KnownNames is Known without the numbers of configs; see Named.
func (s *Service) KnownNames(ctx context.Context, knows func(id string) bool) ([]Namespace, error) {
	all, err := s.Named(ctx)
	return slices.DeleteFunc(all, func(n Namespace) bool { return !knows(n.ID) }), err
}
