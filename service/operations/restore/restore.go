package restore

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"slices"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/config"
	"github.com/pharos-registry/pharos/service/naming"
)

const (
	extraKind         = "restore" // kind of the change set extra that holds the non-config steps
	maxParallelWrites = 8
	maxChosenItems    = 1000
)

// Request describes a restore.
type Request struct {
	Query

	Prune  bool          // also delete items that were added later; see Entry.SelfPublished
	Expect string        // Digest of the View that the user previewed; empty skips the check
	By     config.Author // the author of the restore

	Secrets config.SecretsChoice
}

// Restored is the result of a restore.
type Restored struct {
	Done    int      `json:"done"`    // number of writes applied
	Skipped []string `json:"skipped"` // each skipped item with the reason
}

// Restore returns a namespace to an earlier state as one change set. Clients are therefore
// notified, the history is preserved, and the restore can be submitted as a change request. Once
// begun, a restore completes even if this node crashes, unless it is too large for one change set.
func (s *Service) Restore(ctx context.Context, r *Request) (Restored, error) {
	return s.restore(ctx, r, nil)
}

// RestoreChosen returns only the chosen entries of the View to their earlier state, as one change
// set. Request.Expect may be the digest of the View, or a comma-separated list of the digests of
// the chosen entries. With such a list, changes to other items cause no conflict.
func (s *Service) RestoreChosen(ctx context.Context, r *Request, chosen []Key) (Restored, error) {
	if len(chosen) == 0 || len(chosen) > maxChosenItems {
		return Restored{}, service.Errorf(service.BadParam, "select 1 to %d items, or restore the whole namespace", maxChosenItems).
			Because("select_some", "limit", maxChosenItems).At("items")
	}
	return s.restore(ctx, r, chosen)
}

// filterChosen returns the chosen entries, plus the namespace and its policy if they must be
// recreated. It fails if a chosen key is not among the entries.
func filterChosen(entries []Entry, chosen []Key) ([]Entry, error) {
	known := map[Key]bool{} // initially holds the chosen keys; a value becomes true when an entry has the key
	for _, k := range chosen {
		known[k] = false
	}
	entries = slices.DeleteFunc(entries, func(e Entry) bool {
		_, wanted := known[e.Key]
		known[e.Key] = true
		return !wanted && e.Kind != kindNamespace && e.Kind != kindPolicy
	})
	if i := slices.IndexFunc(chosen, func(k Key) bool { return !known[k] }); i >= 0 {
		return nil, service.Errorf(service.BadParam, "%s is not in the restore preview, so nothing was written; select only items that the preview lists", chosen[i]).
			Because("restore_item_changed", "name", chosen[i])
	}
	return entries, nil
}

func (s *Service) restore(ctx context.Context, r *Request, chosen []Key) (Restored, error) {
	r = new(*r)
	r.By.Note = cmp.Or(r.By.Note, "restored from "+cmp.Or(r.Backup, r.At.UTC().Format(time.RFC3339)))
	p, skipped, err := s.buildPlan(ctx, r, chosen)
	if err != nil || len(p.Steps) == 0 {
		return Restored{Skipped: append([]string{}, skipped...)}, err
	}
	set, conflicts, err := s.buildChangeSet(ctx, p, r.Secrets, r.By)
	if err != nil {
		return Restored{}, err
	}
	out, err := set.ApplyWholeIfPossible(ctx)
	if err != nil {
		return Restored{}, service.Wrap(service.CodeOf(err), err, service.Text(err)).Keyed("backup")
	}
	return Restored{out.Done, append(out.Skipped, slices.Concat(conflicts, skipped)...)}, nil
}

func (s *Service) buildPlan(ctx context.Context, r *Request, chosen []Key) (p *restorePlan, skipped []string, err error) {
	author := persistence.Writer{SrcIP: r.By.IP, Time: time.Now(), Note: r.By.Note}
	if r.By.User != "" {
		author.SrcUser = &r.By.User
	}
	p = &restorePlan{Tenant: r.Tenant}
	err = s.withComparison(ctx, &r.Query, func(c *comparison) (err error) {
		v := c.view()
		if r.Expect != "" && r.Expect != v.Digest {
			if err := c.checkChosen(r.Expect, chosen); err != nil {
				return err
			}
		}
		if chosen != nil {
			if v.Entries, err = filterChosen(v.Entries, chosen); err != nil {
				return err
			}
		} else {
			v.Entries = slices.DeleteFunc(v.Entries, func(e Entry) bool { return e.SelfPublished })
		}
		p.Steps, skipped, err = c.planSteps(ctx, v.Entries, r.Prune, author)
		skipped = append(skipped, s.dropUnsafeRollouts(p, c)...)
		return err
	})
	return p, skipped, err
}

// dropUnsafeRollouts removes the steps that would return a service rollout to an unsafe state, such as
// the state before its rollback. It returns a message for each.
func (s *Service) dropUnsafeRollouts(p *restorePlan, c *comparison) (skipped []string) {
	p.Steps = slices.DeleteFunc(p.Steps, func(st step) bool {
		if st.Key.Kind != kindServiceRollout || s.o.Rollouts == nil {
			return false
		}
		k := naming.Key{Namespace: service.NamespaceID(p.Tenant), Group: st.Key.Group, Service: st.Key.Name}
		err := s.o.Rollouts.CheckRevert(k, json.RawMessage(orZero[record](c.pastState[st.Key].row).Body))
		if err != nil {
			skipped = append(skipped, st.Key.String()+": "+service.Text(err))
		}
		return err != nil
	})
	return skipped
}

// checkChosen returns a conflict error unless at least one item is chosen and expectedDigests, a
// comma-separated list, contains the current digest of each chosen item.
func (c *comparison) checkChosen(expectedDigests string, chosen []Key) error {
	if len(chosen) == 0 {
		return service.Errorf(service.Conflict, "the namespace has changed since the restore was previewed, so nothing was written; preview the restore again").
			Because("restore_namespace_changed")
	}
	seen := strings.SplitN(expectedDigests, ",", maxChosenItems+1)
	for _, k := range chosen {
		if !slices.Contains(seen, c.digestOf(k)) {
			return service.Errorf(service.Conflict, "the preview of %s is out of date, so nothing was written; preview the restore again", k).
				Because("restore_item_changed", "name", k.Name)
		}
	}
	return nil
}

// resumeLegacyPlan converts an interrupted restore in the legacy journal format (commit 66254ba)
// into a change set of its remaining steps.
func (s *Service) resumeLegacyPlan(ctx context.Context, body []byte) (*config.Set, error) {
	var p restorePlan
	if err := json.Unmarshal(body, &p); err != nil {
		return nil, err
	}
	now, err := s.readState(ctx, s.o.Embedded.DB, s.o.Rows.DB, p.Tenant)
	if err != nil {
		return nil, err
	}
	p.Steps = slices.DeleteFunc(p.Steps, func(st step) bool { return now[st.Key].digest != st.From })
	set, _, err := s.buildChangeSet(ctx, &p, config.SecretsRestore, config.Author{})
	return set, err
}

// buildChangeSet converts a plan to a change set. It also describes the steps that were skipped
// because another request modified their item.
func (s *Service) buildChangeSet(ctx context.Context, p *restorePlan, secrets config.SecretsChoice, author config.Author) (set *config.Set, conflicts []string, _ error) {
	set = s.o.Config.NewSet("restore", p.Tenant, author)
	set.Lock = config.WholeNamespace
	rest := restorePlan{Tenant: p.Tenant} // the non-config steps, which the finisher applies
	descriptions := []string{}
	ctx = s.o.Config.ReadAhead(ctx, p.configKeys())
	job, guard := config.JobOf(ctx), s.o.Config.NewSecretGuard(secrets)
	job.Expect(len(p.Steps))
	for _, st := range p.Steps {
		job.CountChecked()
		if st.Key.Kind != kindConfig && st.Key.Kind != kindGray {
			rest.Steps = append(rest.Steps, st)
			descriptions = append(descriptions, st.String())
			if err := s.previewStep(ctx, p.Tenant, &st); err != nil {
				return nil, nil, err
			}
			continue
		}
		op, err := persistence.Unmarshal(st.Op)
		if err == nil {
			op, err = guard.ResolveOp(ctx, op)
		}
		if err == nil {
			_, err = config.WriteGated(set.Plan(ctx), s.o.Config, op)
		}
		if _, refused := errors.AsType[persistence.Refusal](err); refused {
			conflicts = append(conflicts, st.conflictMessage())
		} else if err != nil {
			return nil, nil, err
		}
	}
	if err := guard.Err(ctx); err != nil || len(rest.Steps) == 0 {
		return set, conflicts, err
	}
	return set, conflicts, set.Add(extraKind, rest, descriptions...)
}

// configKeys returns the configs whose main versions the plan changes.
func (p *restorePlan) configKeys() (keys []config.Key) {
	for i := range p.Steps {
		if k := p.Steps[i].Key; k.Kind == kindConfig {
			keys = append(keys, config.Key{Tenant: p.Tenant, Group: k.Group, DataID: k.Name})
		}
	}
	return keys
}

func (st *step) String() string {
	if st.To == "" {
		return "delete " + st.Key.String()
	}
	return "restore " + st.Key.String()
}

func (st *step) conflictMessage() string { return st.Key.String() + ": modified by another request" }

// precedesConfigs reports whether st must be applied before the config steps.
func (st *step) precedesConfigs() bool {
	return st.Key.Kind == kindNamespace || st.Key.Kind == kindPolicy
}

// canRunWith reports whether two steps have the same kind, and are either both writes or both deletions.
func (st *step) canRunWith(other *step) bool {
	return st.Key.Kind == other.Key.Kind && (st.To == "") == (other.To == "")
}

// finisher returns the change set hook that applies the non-config steps: those that precede the
// configs if beforeConfigs is set, and otherwise the rest. Consecutive writes, or consecutive
// deletions, of one kind run in parallel.
func (s *Service) finisher(beforeConfigs bool) func(context.Context, []byte, *config.Applied) error {
	return func(ctx context.Context, data []byte, out *config.Applied) error {
		var p restorePlan
		if err := json.Unmarshal(data, &p); err != nil {
			return err
		}
		p.Steps = slices.DeleteFunc(p.Steps, func(st step) bool { return st.precedesConfigs() != beforeConfigs })
		if len(p.Steps) == 0 {
			return nil
		}
		now, err := s.readState(ctx, s.o.Embedded.DB, s.o.Rows.DB, p.Tenant)
		skipped := make([]string, len(p.Steps)) // the reason why each step was skipped, or ""
		for next := 0; err == nil && next < len(p.Steps); {
			g, ctx := errgroup.WithContext(ctx)
			g.SetLimit(maxParallelWrites)
			for head := &p.Steps[next]; next < len(p.Steps) && head.canRunWith(&p.Steps[next]); next++ {
				st, reason := &p.Steps[next], &skipped[next]
				g.Go(func() (err error) {
					*reason, err = s.applyStep(ctx, st, now[st.Key].digest)
					return err
				})
			}
			err = g.Wait()
		}
		if err == nil {
			err = s.clearAppliedSkips(ctx, &p, skipped)
		}
		skipped = slices.DeleteFunc(skipped, func(reason string) bool { return reason == "" })
		out.Done += len(p.Steps) - len(skipped)
		out.Skipped = append(out.Skipped, skipped...)
		return service.Stored(err)
	}
}

// divideSteps gives the steps that precede the configs to the first part of a restore, and the others to the last.
func divideSteps(data []byte, part config.Part) ([]byte, error) {
	var p restorePlan
	if err := json.Unmarshal(data, &p); err != nil {
		return nil, err
	}
	p.Steps = slices.DeleteFunc(p.Steps, func(st step) bool {
		return (st.precedesConfigs() && !part.IsFirst) || (!st.precedesConfigs() && !part.IsLast)
	})
	if len(p.Steps) == 0 {
		return nil, nil
	}
	return json.Marshal(p)
}

// recordLocks returns a lock for each non-config item in an encoded plan. This prevents intentions
// from being saved after a restore has written their rules but before it writes their record.
func recordLocks(data []byte) (all []string) {
	var p restorePlan
	if json.Unmarshal(data, &p) != nil { // the finisher then rejects the set before any write
		return nil
	}
	for i := range p.Steps {
		k := &p.Steps[i].Key
		all = append(all, config.RecordLock(k.Kind, k.Group, k.Name))
	}
	return all
}

// clearAppliedSkips clears the skip reason of each step whose item has reached its target state,
// which happens when another node completes the same change set.
func (s *Service) clearAppliedSkips(ctx context.Context, p *restorePlan, skipped []string) error {
	if cmp.Or(skipped...) == "" {
		return nil
	}
	now, err := s.readState(ctx, s.o.Embedded.DB, s.o.Rows.DB, p.Tenant)
	for i := range p.Steps {
		if err == nil && now[p.Steps[i].Key].digest == p.Steps[i].To {
			skipped[i] = ""
		}
	}
	return err
}

// applyStep applies st to an item whose digest is currentDigest, unless the item is already in its
// target state. If the step can never succeed, applyStep returns the reason for skipping it. A
// write made since planning wins, as it would if it had come just after the restore.
func (s *Service) applyStep(ctx context.Context, st *step, currentDigest string) (skipped string, _ error) {
	op, err := persistence.Unmarshal(st.Op)
	switch {
	case err != nil, ctx.Err() != nil, currentDigest == st.To:
		return "", cmp.Or(err, ctx.Err())
	case currentDigest != st.From:
		return st.conflictMessage(), nil
	case st.precedesConfigs():
		_, err = s.o.Rows.Write(ctx, op)
	default:
		_, err = s.o.Embedded.Write(ctx, op)
	}
	refusal, refused := errors.AsType[persistence.Refusal](err)
	switch err = service.Stored(err); {
	case err == nil, refusal == persistence.ErrNotFound:
		return "", nil
	case refusal == persistence.ErrConflict, refusal == persistence.ErrExists:
		return st.conflictMessage(), nil
	case refused:
		return st.Key.String() + ": " + refusal.Error(), nil
	case config.Transient(err):
		return "", err
	}
	return st.Key.String() + ": " + service.Text(err), nil
}
