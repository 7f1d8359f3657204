package changerequest

import (
	"bytes"
	"cmp"
	"context"
	"slices"

	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/config"
	"github.com/pharos-registry/pharos/service/config/mask"
	"github.com/pharos-registry/pharos/service/config/merge"
)

// Rebased is a closed change request, merged onto the current content of its configs.
type Rebased struct {
	Changes []RebasedChange `json:"changes"`
}

// RebasedChange is one change of a Rebased request. Content that does not exist is nil.
type RebasedChange struct {
	Target

	Type       string  `json:"type"`
	Current    *string `json:"current"`
	CurrentMD5 string  `json:"currentMd5"`
	Proposed   *string `json:"proposed"`
	Merged     *string `json:"merged"` // nil for a conflict or a deletion
	Conflict   bool    `json:"conflict"`
}

// Resubmission holds the parameters for creating a change request from a closed one.
type Resubmission struct {
	ID       string
	Note     string            // defaults to the note of the closed request
	Contents map[string]string // edited content, by Target.String

	// Consent checks the protection policy of a namespace. It returns an error if the request lacks
	// a confirmation or note that the policy requires.
	Consent func(tenant string) error
}

// checkResubmit returns an error if the actor cannot resubmit a change request.
func (a Actor) checkResubmit(d *Request, body requestBody) error {
	switch {
	case !d.State.Closed() || d.State == Applied:
		return service.Errorf(service.Conflict, "only a rejected, outdated, withdrawn or failed change request can be resubmitted (state: %s)", d.State).
			Because("not_resubmittable")
	case slices.ContainsFunc(body.Extras, func(x config.Extra) bool { return !x.Bookkeeping && (!x.Repeatable || a.name() != d.Author) }):
		return service.Errorf(service.BadParam, "this change request cannot be resubmitted because it changes more than configs; repeat the original operation instead").
			Because("resubmit_not_configs")
	case !a.hasPermission(d, auth.Propose):
		return service.Errorf(service.Forbidden, "resubmitting a change request requires write permission on all of its configs, or permission to propose changes to them").
			Because("resubmit_permission")
	}
	return a.requireLogin()
}

// mergedChange is a change from the current version to the merged version.
type mergedChange struct {
	Change

	current  Version // the version that the change is compared with: Before, or the main version that a new rollout conflicts with
	proposed Version
	format   string
	conflict bool // the content of After is not merged
}

// rebase merges the changes of a closed request onto the current versions.
func (s *Service) rebase(ctx context.Context, actor Actor, id string) (*Request, []mergedChange, error) {
	d, err := s.find(ctx, actor, id)
	if err != nil {
		return nil, nil, err
	}
	body, err := s.contents.read(ctx, id)
	if err = cmp.Or(err, actor.checkResubmit(d, body)); err != nil {
		return nil, nil, err
	}
	out := make([]mergedChange, len(body.Changes))
	for i := range body.Changes {
		c, k := &body.Changes[i], d.ConfigKey(body.Changes[i].Target)
		current, err := ReadVersion(ctx, s.o.Configs, k, c.Gray)
		if err != nil {
			return nil, nil, err
		}
		format := cmp.Or(c.After.Attributes.Type, current.Attributes.Type)
		if main := s.o.Configs.Copy(k, ""); main != nil {
			format = cmp.Or(format, main.Type)
		}
		out[i] = mergedChange{Target: c.Target, Before: current, current: current, proposed: c.After, format: format}
		out[i].After, out[i].conflict = mergeVersion(c, &current, format)
		base, err := c.newBase(ctx, s.o.Configs, k)
		if err != nil {
			return nil, nil, err
		}
		if base != nil && base.Exists() && !current.Exists() {
			out[i].mergeBase(c.Stable, base)
		}
	}
	return d, out, nil
}

// mergeBase merges the changes between two main versions into a new rollout.
func (c *mergedChange) mergeBase(submitted, latest *Version) {
	merged, conflict := merge.Config(c.format, c.DataID, submitted.Mergeable(), latest.Mergeable(), c.After.Mergeable())
	if conflict != nil {
		c.current, c.conflict = *latest, true
		return
	}
	c.After.Content, c.After.MD5, c.After.Attributes.DataKey = merged.Text, config.Digest(merged.Text), merged.DataKey
}

// mergeVersion merges a change onto the current version. If both sides changed an attribute, the
// proposed value wins.
func mergeVersion(c *Change, current *Version, format string) (_ Version, conflict bool) {
	switch {
	case !c.After.Exists():
		return Version{}, current.Exists() && current.Mergeable() != c.Before.Mergeable()
	case !current.Exists():
		return c.After, c.Before.Exists()
	}
	b, n, a := &c.Before.Attributes, &current.Attributes, &c.After.Attributes
	content, mergeErr := merge.Config(format, c.DataID, c.Before.Mergeable(), current.Mergeable(), c.After.Mergeable())
	return Version{Content: content.Text, MD5: config.Digest(content.Text), Attributes: Attributes{
		Type: merge.Value(b.Type, n.Type, a.Type), App: merge.Value(b.App, n.App, a.App), Tags: merge.Value(b.Tags, n.Tags, a.Tags),
		Desc: merge.Value(b.Desc, n.Desc, a.Desc), Use: merge.Value(b.Use, n.Use, a.Use), Effect: merge.Value(b.Effect, n.Effect, a.Effect),
		Schema: merge.Value(b.Schema, n.Schema, a.Schema), Rule: merge.Value(b.Rule, n.Rule, a.Rule), DataKey: content.DataKey,
	}}, mergeErr != nil
}

// Rebase merges a closed change request onto the current content of its configs and returns the
// result, without storing anything. Secrets that the actor may not see are masked.
func (s *Service) Rebase(ctx context.Context, actor Actor, id string) (*Rebased, error) {
	d, changes, err := s.rebase(ctx, actor, id)
	if err != nil {
		return nil, err
	}
	out := &Rebased{Changes: make([]RebasedChange, len(changes))}
	for i := range changes {
		c := &changes[i]
		show := func(v *Version) *string {
			if !v.Exists() {
				return nil
			}
			return new(actor.Secrets.Show(d.ConfigKey(c.Target), v.Content))
		}
		out.Changes[i] = RebasedChange{Target: c.Target, Type: c.format, Current: show(&c.current), CurrentMD5: c.current.MD5, Proposed: show(&c.proposed), Conflict: c.conflict}
		if !c.conflict {
			out.Changes[i].Merged = show(&c.After)
		}
	}
	return out, nil
}

// Resubmit creates a change request from a closed one. The actor is its author.
func (s *Service) Resubmit(ctx context.Context, actor Actor, r Resubmission) (*Request, error) {
	d, changes, err := s.rebase(ctx, actor, r.ID)
	if err != nil {
		return nil, err
	}
	for name := range r.Contents {
		if !slices.ContainsFunc(d.Targets, func(t Target) bool { return t.String() == name }) {
			return nil, service.Errorf(service.BadParam, "contents names %.200q, which is not in the change request; use GROUP/NAME, followed by a space and the rollout name for a rollout", name).
				Because("not_in_request", "name", name).At("contents")
		}
	}
	for i := range changes {
		if err := changes[i].resolve(r.Contents); err != nil {
			return nil, err
		}
	}
	if err := r.Consent(config.Namespace(d.Namespace)); err != nil {
		return nil, err
	}
	body, err := s.contents.read(ctx, r.ID)
	if err != nil {
		return nil, err
	}
	extras := &config.Set{Extras: rebaseExtras(body.Extras, changes)}
	return s.Propose(ctx, actor, d.Action, cmp.Or(r.Note, d.Note), func(ctx context.Context) error {
		for i := range changes {
			c := &changes[i]
			if c.IsNoop() && !c.isRolloutWrite() {
				continue
			}
			if err := c.write(ctx, s.o.Configs, d.ConfigKey(c.Target), config.Author{User: actor.name(), IP: actor.Address}); err != nil {
				return err
			}
		}
		_, err := extras.Apply(ctx)
		return err
	})
}

// rebaseExtras updates extras in place, so that they refer to the resubmitted content of each rollout.
func rebaseExtras(extras []config.Extra, changes []mergedChange) []config.Extra {
	extras = slices.DeleteFunc(extras, func(x config.Extra) bool { return x.Bookkeeping })
	for i := range changes {
		if c := &changes[i]; c.isRolloutWrite() && c.proposed.MD5 != "" {
			for j, x := range extras {
				extras[j].Data = bytes.ReplaceAll(x.Data, []byte(c.proposed.MD5), []byte(c.After.MD5))
			}
		}
	}
	return extras
}

// resolve sets the content of c.After to the edited content in contents, if there is any for c. It
// fails if c has a conflict and no edited content, or if the edited content cannot be used.
func (c *mergedChange) resolve(contents map[string]string) error {
	name := c.String()
	edited, ok := contents[name]
	switch {
	case !ok && c.conflict:
		return service.Errorf(service.Conflict, "the change to %s conflicts with a later change; resubmit the request with edited content for this config", name).
			Keyed("resubmit_conflict", "subject", name)
	case !ok:
		return nil
	case mask.Holds(edited):
		return service.Errorf(service.BadParam, "the content of %s contains the placeholder %s instead of secret values; replace each placeholder with the real value", name, mask.Token).Keyed("masked")
	case merge.Encrypted(c.DataID, c.Before.Mergeable(), c.proposed.Mergeable()):
		return service.Errorf(service.BadParam, "%s is encrypted by its client and cannot be edited here; submit a new change request instead", name).
			Because("resubmit_encrypted", "name", name)
	}
	if !c.After.Exists() { // the edit replaces a deletion
		c.After.Attributes = c.Before.Attributes
	}
	c.After.Content, c.After.MD5 = edited, config.Digest(edited)
	return nil
}
