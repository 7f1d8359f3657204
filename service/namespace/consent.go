package namespace

import (
	"context"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/pharos-registry/pharos/service"
)

// maxNoteLength limits a change note, in characters.
const maxNoteLength = 500

// Consent is the confirmation and note that a user sends with a write to satisfy namespace
// policies.
type Consent struct {
	Confirmed []string // IDs of the protected namespaces that the user confirmed
	Note      string   // the reason for the change
}

// Check returns an error if c does not satisfy the namespace policies for a write. Each protected
// namespace in toConfirm must be confirmed. Each namespace in withConfigChanges needs a note if its
// policy requires one. A dry run needs neither a confirmation nor a note, but an invalid note is
// always rejected.
func (s *Service) Check(ctx context.Context, c Consent, toConfirm, withConfigChanges []string) error {
	if !utf8.ValidString(c.Note) || utf8.RuneCountInString(c.Note) > maxNoteLength {
		return service.Errorf(service.BadParam, "note must be valid UTF-8 and is limited to %d characters", maxNoteLength).
			Because("too_long", "limit", maxNoteLength).At("note")
	}
	if service.PlanOf(ctx).IsPreview() { // users confirm and annotate a write only after its preview
		return nil
	}
	policies, err := s.Policies(ctx)
	if err != nil {
		return err
	}
	for _, tenant := range toConfirm {
		if id := service.NamespaceID(tenant); policies[tenant].Protected && !slices.Contains(c.Confirmed, id) {
			// Released CLI versions match the last five words of this message.
			return service.Errorf(service.BadParam, "the namespace is protected, so the request parameter confirm has to name it").Keyed("unconfirmed", "namespaceId", id).
				At("confirm")
		}
	}
	for _, tenant := range withConfigChanges {
		if policies[tenant].Note && strings.TrimSpace(c.Note) == "" {
			return service.Errorf(service.BadParam, "changes in this namespace require a note that explains their purpose").
				Keyed("note_required", "namespaceId", service.NamespaceID(tenant)).At("note")
		}
	}
	return nil
}

// Known returns the namespaces for which isVisible returns true, with their config counts.
func (s *Service) Known(ctx context.Context, isVisible func(id string) bool) ([]Namespace, error) {
	all, err := s.List(ctx)
	return slices.DeleteFunc(all, func(n Namespace) bool { return !isVisible(n.ID) }), err
}

// KnownNames returns the namespaces for which isVisible returns true, without their config counts.
func (s *Service) KnownNames(ctx context.Context, isVisible func(id string) bool) ([]Namespace, error) {
	all, err := s.Named(ctx)
	return slices.DeleteFunc(all, func(n Namespace) bool { return !isVisible(n.ID) }), err
}
