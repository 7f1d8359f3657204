package changes

import (
	"bytes"
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/base/records"
	"github.com/pharos-registry/pharos/service/config"
	"github.com/pharos-registry/pharos/service/dns/zones"
	"github.com/pharos-registry/pharos/service/governance/intention"
)

// MaxUndo is the maximum number of events in one undo.
const MaxUndo = 200

// Undoing is an undo request. It identifies the events to undo and the caller.
type Undoing struct {
	IDs    []string
	By     config.Author // the author of the reverting writes
	Viewer auth.Viewer
	// Secrets is needed only for a secret that the undone changes did not set.
	Secrets config.SecretsChoice
	// May authorizes a write. It returns an error if the caller lacks write permission on the
	// resource, or if the namespace's protection policy denies the write.
	May func(auth.Resource) error
}

// Undo reverts events: first the config changes, and then the other events, each group newest
// first. It writes nothing if the caller may not undo one of the events, if a config has a
// conflicting later change, or if any other subject has changed since its event. If a later revert
// fails after something has been undone, the failure is listed in Skipped and is not an error. The
// config changes form one change set, so they can be submitted as a change request.
func (s *Service) Undo(ctx context.Context, u *Undoing) (*config.Applied, error) {
	if len(u.IDs) == 0 || len(u.IDs) > MaxUndo {
		return nil, service.Errorf(service.BadParam, "specify 1 to %d events to undo", MaxUndo).Because("select_some", "limit", MaxUndo)
	}
	ctx = historyContext(ctx, u.Viewer)
	s.fetchFromPeers(ctx)
	if err := s.o.Store.Current(ctx); err != nil {
		return nil, err
	}
	configs, others, err := s.selectEvents(ctx, u)
	if err != nil {
		return nil, err
	}
	plan := service.PlanOf(ctx)
	// A dry run without a preview plans a change request. Apart from config changes, that request can undo only
	// a single change to intentions, because they generate configs.
	onlyIntentions := len(configs) == 0 && len(others) == 1 && others[0].Subject.Kind == kindIntentions
	if plan.IsDryRun() && !plan.IsPreview() && len(others) > 0 && !onlyIntentions {
		return nil, service.Errorf(service.BadParam, "only config changes require approval; undo the change to %s separately", others[0].Subject).
			Because("undo_separately", "name", others[0].Subject)
	}
	if err := s.checkUndo(ctx, u, others); err != nil {
		return nil, err
	}
	out, err := s.revertConfigs(ctx, u, configs)
	if err == nil && plan.IsPreview() {
		return out, s.previewReverts(ctx, u, others, out.Done > 0)
	}
	for i := 0; i < len(others) && err == nil; i++ {
		revertErr := s.revert(ctx, u, others[i])
		// A failure does not count if reverting the configs has already removed the event's service.
		if revertErr == nil || (len(configs) > 0 && s.isCreationUndone(others[i], others)) {
			out.Done++
		} else {
			out.Skipped = append(out.Skipped, others[i].Subject.String()+": "+service.Text(revertErr))
			if out.Done == 0 {
				err = revertErr
			}
		}
	}
	return out, err
}

// isCreationUndone reports whether events include the creation of the service of e, and that service
// is already gone. Reverting the configs of an MCP server also removes its service.
func (s *Service) isCreationUndone(e *Event, events []*Event) bool {
	k := e.Subject.serviceKey()
	return slices.ContainsFunc(events, func(c *Event) bool {
		return c.Subject.Kind == kindService && c.Action == actionCreate && c.Subject.serviceKey() == k
	}) && !s.o.Naming.View(k).Exists
}

// selectEvents returns the events with the IDs in u.IDs, newest first, split into config changes
// and other events. Each event in configs lists its config changes in its Configs field.
// selectEvents fails if an event is missing, hidden from the caller or not undoable.
func (s *Service) selectEvents(ctx context.Context, u *Undoing) (configs, others []*Event, _ error) {
	ids := slices.Compact(slices.Sorted(slices.Values(u.IDs)))
	found := s.log.find(func(e *Event) bool { return slices.Contains(ids, e.ID) })
	for _, id := range ids {
		number, ok := strings.CutPrefix(id, configPrefix)
		nid, parseErr := strconv.ParseInt(number, 10, 64)
		if !ok || parseErr != nil {
			continue
		}
		switch r, made, err := s.changesOfRow(ctx, nid); {
		case err == nil:
			id = fmt.Sprintf("%020d", nid) // the padded row ID orders changes made in the same second
			found = append(found, &Event{ID: id, At: r.At, Release: r.NID, Subject: newSubject(kindChangeSet, r.Namespace, "", "", ""), Configs: made, Undoable: true})
		case !service.Is(err, service.NotFound):
			return nil, nil, err
		}
	}
	if len(found) < len(ids) || slices.ContainsFunc(found, func(e *Event) bool { return !s.canView(u.Viewer, e) }) {
		return nil, nil, service.Errorf(service.NotFound, "event not found in the change history, or you do not have permission to view it").
			Because("missing_or_hidden")
	}
	slices.SortFunc(found, newestFirst)
	for _, e := range found {
		switch {
		case !s.isUndoable(e):
			return nil, nil, service.Errorf(service.BadParam, "the change to %s cannot be undone from the change history", e.Subject).Keyed("not_undoable")
		case e.Subject.Kind == kindChangeSet:
			configs = append(configs, e)
		default:
			others = append(others, e)
		}
	}
	return configs, others, nil
}

func changedSinceError(subject fmt.Stringer) error {
	return service.Errorf(service.Conflict, "%s was modified again after this change, so nothing was written; include the later change in the undo", subject).Keyed("changed_since", "subject", subject.String())
}

// checkUndo verifies, before anything is written, that the caller may undo each event, that no
// subject has changed since, that service rollouts stay safe, and that no client loses its access.
func (s *Service) checkUndo(ctx context.Context, u *Undoing, events []*Event) error {
	expected := map[Subject]*Event{} // for each subject, the next later event, which is undone first
	for _, e := range events {
		if kind := e.Subject.Kind; u.Viewer.User == nil && (kind == kindRole || kind == kindPermission) { // the role and permission endpoints may require authentication
			return service.Errorf(service.Forbidden, "only a logged-in administrator can undo changes to roles or permissions").Because("admin_only")
		}
		if err := u.May(s.resource(&e.Subject)); err != nil {
			return err
		}
		same, err := s.isUnchanged(ctx, e, expected[e.Subject])
		if err != nil {
			return err
		} else if !same {
			return changedSinceError(e.Subject)
		}
		expected[e.Subject] = e
	}
	if err := s.checkRolloutUndo(events); err != nil {
		return err
	}
	if ops := accessOps(events); len(ops) > 0 {
		return s.o.Auth.CheckAccessChange(ctx, auth.AccessChange{Ops: ops})
	}
	return nil
}

// accessOps returns the writes of roles and permissions that undo events.
func accessOps(events []*Event) (ops []persistence.Op) {
	for _, e := range events {
		switch x, existed := &e.Subject, len(e.Before) > 0; {
		case x.Kind == kindRole && existed:
			ops = append(ops, persistence.AddRole{Role: x.Name, User: x.Part})
		case x.Kind == kindRole:
			ops = append(ops, persistence.RemoveRole{Role: x.Name, User: x.Part})
		case x.Kind == kindPermission && existed:
			ops = append(ops, persistence.AddPermission{Role: x.Group, Resource: x.Name, Action: x.Part})
		case x.Kind == kindPermission:
			ops = append(ops, persistence.RemovePermission{Role: x.Group, Resource: x.Name, Action: x.Part})
		}
	}
	return ops
}

// checkRolloutUndo returns an error if undoing events, which are sorted newest first, would return a service
// rollout to an unsafe state. Undoing a single step is allowed unless it removes the rollout: such an
// undo reverses a rollback only if the caller has selected exactly that rollback.
func (s *Service) checkRolloutUndo(events []*Event) error {
	for i, e := range events {
		same := func(other *Event) bool { return other.Subject == e.Subject }
		if e.Subject.Kind != kindRollout || s.o.Rollouts == nil || slices.ContainsFunc(events[i+1:], same) { // the oldest event decides the result
			continue
		}
		if len(e.Before) > 0 && !slices.ContainsFunc(events[:i], same) {
			continue
		}
		if err := s.o.Rollouts.CheckRevert(e.Subject.serviceKey(), e.Before); err != nil {
			return err
		}
	}
	return nil
}

// isUnchanged reports whether the subject of e is still in the state that e left it in. If
// laterEvent is not nil, it checks the state after laterEvent has been undone; for a zone, that
// state is assumed to match.
func (s *Service) isUnchanged(ctx context.Context, e, laterEvent *Event) (bool, error) {
	x := &e.Subject
	switch t := s.o.Records.Find(x.Kind); {
	case x.Kind == kindZone: // a zone event holds only an excerpt of the zone
		before, after, err := decodeZoneChange(e)
		now, _ := s.o.Zones.Get(x.Name)
		return laterEvent != nil || now.Has(before, after), err
	case laterEvent != nil:
		return bytes.Equal(laterEvent.Before, e.After), nil
	case t != nil:
		return bytes.Equal(encode(t.Read(x.serviceKey().Record()).Value), e.After), nil
	case s.kinds[x.Kind].read == nil:
		return false, service.Errorf(service.Unsupported, "this version of Pharos cannot undo changes of kind %s; upgrade the server", x.Kind).
			Because("undo_needs_upgrade")
	}
	now, err := s.kinds[x.Kind].read(ctx, x)
	return bytes.Equal(now, e.After), err
}

func decodeZoneChange(e *Event) (before, after *zones.Excerpt, err error) {
	if before, err = decode[zones.Excerpt](e.Before); err == nil {
		after, err = decode[zones.Excerpt](e.After)
	}
	return before, after, err
}

// kindIntentions is the only record kind that has generated configs, which an undo must also
// restore.
const kindIntentions = "intentions"

// revert writes back the state that e replaced. It does not handle config changes.
func (s *Service) revert(ctx context.Context, u *Undoing, e *Event) error {
	x := &e.Subject
	switch t := s.o.Records.Find(x.Kind); {
	case x.Kind == kindZone:
		before, after, err := decodeZoneChange(e)
		if err != nil {
			return err
		}
		return s.o.Zones.Revert(ctx, x.Name, before, after)
	case x.Kind == kindIntentions:
		permit := func(k config.Key) error {
			if !u.Viewer.Sees(config.Resource(k)) { // a rejected write would reveal part of the rule's content
				return service.Errorf(service.Forbidden, "you do not have permission to read config %s, which contains rules generated from these intentions", k.DataID).
					Because("no_read_permission")
			}
			return u.May(config.Resource(k))
		}
		return s.o.Intentions.Restore(ctx, intention.Ref{Key: x.serviceKey(), By: u.By, Permit: permit}, e.Before)
	case t != nil:
		_, err := t.Write(ctx, records.Ref{Key: x.serviceKey().Record()}, e.Before)
		return err
	}
	return s.kinds[x.Kind].write(ctx, x, e.Before)
}
