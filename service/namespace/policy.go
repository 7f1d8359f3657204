package namespace

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/service"
)

// Policy defines the console's safeguards for writes to a namespace, and how the console labels the
// namespace. Writes through other APIs are not affected.
type Policy struct {
	// Protected requires users to type the namespace ID before they publish, delete or import.
	Protected bool `json:"protected,omitempty"`
	// Note requires a reason for each config change.
	Note bool `json:"noteRequired,omitempty"`
	// Color marks the environment. It is empty or one of Colors.
	Color string `json:"color,omitempty"`
	// Label names the environment in at most MaxLabel characters. If it is empty, the namespace
	// name is shown.
	Label string `json:"label,omitempty"`
}

// MaxLabel limits Policy.Label, in characters.
const MaxLabel = 24

// maxPolicies limits the number of namespaces that have a policy.
const maxPolicies = 10_000

// Colors returns the valid values of Policy.Color.
func Colors() []string {
	return []string{"red", "orange", "yellow", "green", "teal", "blue", "purple", "gray"}
}

// Policies returns all stored policies, keyed by namespace ID.
func (s *Service) Policies(ctx context.Context) (map[string]Policy, error) {
	rows, err := s.store.DB.Policies(ctx)
	if err != nil {
		return nil, storageError(err)
	}
	out := make(map[string]Policy, len(rows))
	for _, r := range rows {
		var p Policy
		if json.Unmarshal([]byte(r.Policy), &p) != nil {
			p = Policy{Protected: true} // another application wrote the row, so fail safe
		}
		out[r.Tenant] = p
	}
	return out, nil
}

// PolicyUpdate is a change to a Policy. A nil field keeps its stored value.
type PolicyUpdate struct {
	Protected, Note *bool
	Color, Label    *string
}

// UpdatePolicy changes the given fields of a namespace's policy.
func (s *Service) UpdatePolicy(ctx context.Context, id string, u PolicyUpdate) error {
	if err := s.store.Current(ctx); err != nil { // another node may have just changed the policy
		return storageError(err)
	}
	all, err := s.Policies(ctx)
	if err != nil {
		return err
	}
	old := all[id]
	return s.SetPolicy(ctx, id, Policy{
		Protected: *cmp.Or(u.Protected, &old.Protected), Note: *cmp.Or(u.Note, &old.Note),
		Color: *cmp.Or(u.Color, &old.Color), Label: *cmp.Or(u.Label, &old.Label),
	})
}

// SetPolicy sets the policy of a namespace. The zero Policy removes it.
func (s *Service) SetPolicy(ctx context.Context, id string, p Policy) error {
	if _, err := s.Get(ctx, id); err != nil {
		return err
	}
	p.Label = strings.TrimSpace(p.Label)
	switch {
	case p.Color != "" && !slices.Contains(Colors(), p.Color):
		return service.Errorf(service.BadParam, "color must be empty or one of %s", strings.Join(Colors(), ", ")).
			Because("one_of", "values", strings.Join(Colors(), ", ")).At("color")
	case utf8.RuneCountInString(p.Label) > MaxLabel:
		return service.Errorf(service.BadParam, "label is limited to %d characters", MaxLabel).Because("too_long", "limit", MaxLabel).At("label")
	case !utf8.ValidString(p.Label) || strings.ContainsFunc(p.Label, func(r rune) bool { return unicode.IsControl(r) || r > 0xffff }):
		return service.Errorf(service.BadParam, "label contains an unsupported character, such as an emoji or a control character").
			Because("not_storable").At("label")
	}
	op := persistence.PutPolicy{Tenant: id, Rows: maxPolicies}
	if p != (Policy{}) {
		b, err := json.Marshal(p)
		if err != nil {
			return service.Wrap(service.Internal, err, "failed to encode the namespace policy")
		}
		op.Policy = string(b)
	}
	_, err := s.store.Write(ctx, op)
	switch {
	case errors.Is(err, persistence.ErrTooMany):
		return service.Errorf(service.TooLarge, "the limit on namespace policies has been reached; clear the policy of another namespace first").
			Because("too_many_policies")
	case errors.Is(err, persistence.ErrUnsupported):
		return service.Errorf(service.Unsupported, "cannot store namespace policies: a required table is missing and the database user does not have permission to create it").
			Because("table_missing")
	}
	return storageError(err)
}
