package changes

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strconv"
	"strings"

	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/config"
	"github.com/pharos-registry/pharos/service/config/mask"
	"github.com/pharos-registry/pharos/service/config/merge"
)

// Limits of the lines that a conflict error quotes.
const (
	maxConflictLines = 20
	maxConflictBytes = 2000
)

// configChange is one change to a config or to a config rollout.
type configChange struct {
	subject Subject
	made    config.Made
}

// revertConfigs undoes the config changes of events, as one change set if they fit.
func (s *Service) revertConfigs(ctx context.Context, u *Undoing, events []*Event) (*config.Applied, error) {
	if len(events) == 0 {
		return &config.Applied{Skipped: []string{}}, nil
	}
	changes, err := s.configChanges(ctx, u, events)
	if err != nil {
		return nil, err
	}
	set := s.o.Config.NewSet(undoSetName, config.Namespace(events[0].Subject.Namespace), u.By)
	changes = withRollbacksLast(withoutEndedRollouts(withoutPromotedRollouts(changes)))
	made := make([]config.Made, len(changes))
	for i, c := range changes {
		made[i] = c.made
	}
	ctx = s.o.Config.ReadAheadForRevert(ctx, set.Tenant, made)
	job, guard := config.JobOf(ctx), s.o.Config.NewSecretGuard(u.Secrets)
	job.Expect(len(changes))
	for _, c := range changes {
		job.CountChecked()
		err := s.o.Config.Revert(set.Plan(ctx), c.subject.configKey().Tenant, c.made, guard, u.By)
		if conflict, ok := errors.AsType[*merge.ConflictError](err); ok {
			return nil, s.conflictError(c.subject, conflict)
		}
		if config.Overtook(err) {
			return nil, changedSinceError(c.subject)
		}
		if err != nil {
			return nil, err
		}
	}
	if err := guard.Err(ctx); err != nil {
		return nil, err
	}
	ids := make([]string, len(u.IDs))
	for i, id := range u.IDs {
		ids[i] = strings.Clone(id) // the event outlives the request
	}
	return set.ApplyWholeIfPossible(context.WithValue(ctx, undoneIDsKey{}, ids))
}

// withoutEndedRollouts drops all steps of a rollout if changes includes every one of them, from the rollout's
// start to its removal. Undoing them would leave no rollout, so nothing has to be merged into it. changes must
// be sorted newest first.
func withoutEndedRollouts(changes []configChange) (rest []configChange) {
	steps := map[Subject][]int{} // for each rollout, the indexes of an unbroken chain of steps back from its removal
	dropped := map[int]bool{}
	for i, c := range changes {
		later := steps[c.subject]
		switch {
		case c.made.Gray != "" && c.made.After == config.ExpectAbsent: // a removal begins a chain
			steps[c.subject] = []int{i}
		case later == nil || changes[later[len(later)-1]].made.Before != c.made.After: // no chain, or a step is missing
			delete(steps, c.subject)
		case c.made.Before != config.ExpectAbsent: // an update extends the chain
			steps[c.subject] = append(later, i)
		default: // the start of the rollout completes the chain
			for _, step := range append(later, i) {
				dropped[step] = true
			}
			delete(steps, c.subject)
		}
	}
	for i, c := range changes {
		if !dropped[i] {
			rest = append(rest, c)
		}
	}
	return rest
}

// withRollbacksLast moves the removal of each rollout, and its earlier steps, to the end of changes.
// Restoring a removed rollout merges the main version's changes into it, so those changes must be undone first.
func withRollbacksLast(changes []configChange) []configChange {
	var first, last []configChange
	removed := map[Subject]bool{}
	for _, c := range changes {
		if c.made.Gray != "" && c.made.After == config.ExpectAbsent {
			removed[c.subject] = true
		}
		if removed[c.subject] {
			last = append(last, c)
		} else {
			first = append(first, c)
		}
	}
	return append(first, last...)
}

// configChanges checks the caller's permissions, and returns the changes of events, newest first. A
// change that was selected both by itself and with its change set appears once.
func (s *Service) configChanges(ctx context.Context, u *Undoing, events []*Event) (changes []configChange, err error) {
	edits := s.log.find(func(e *Event) bool { return e.Subject.Kind == kindConfigMetadata })
	slices.SortFunc(edits, newestFirst)
	var nids []int64
	for _, e := range events {
		made := slices.Clone(e.Configs)
		if err := s.o.Config.Locate(ctx, config.Namespace(e.Subject.Namespace), made, e.At); err != nil {
			return nil, err
		}
		for _, m := range slices.Backward(made) {
			x := newSubject(kindConfig, e.Subject.Namespace, m.Group, m.DataID, m.Gray)
			if err := u.May(configResource(&x)); err != nil {
				return nil, err
			}
			m.KeepDesc, m.KeepTags = editedSince(edits, newSubject(kindConfigMetadata, x.Namespace, x.Group, x.Name, ""), e.At)
			changes = append(changes, configChange{x, m})
			nids = append(nids, m.NID)
		}
	}
	compare, err := s.o.Config.HistoryOrder(ctx, nids)
	if err != nil {
		return nil, err
	}
	slices.SortStableFunc(changes, func(a, b configChange) int { return compare(b.made.NID, a.made.NID) })
	return slices.CompactFunc(changes, func(a, b configChange) bool { return a.made.NID != 0 && a.made.NID == b.made.NID }), nil
}

// editedSince reports, separately for the description and the tags of config x, whether the value
// has changed since the Unix millisecond time at. The edits must be sorted newest first.
func editedSince(edits []*Event, x Subject, at int64) (desc, tags bool) {
	var first, last *Event // the oldest and the newest edit since at
	for _, e := range edits {
		if e.Subject == x && e.At >= at {
			first = e
			last = cmp.Or(last, e)
		}
	}
	if first == nil {
		return false, false
	}
	before, _ := decode[configMetadata](first.Before)
	after, _ := decode[configMetadata](last.After)
	if before == nil || after == nil {
		return true, true
	}
	return before.Description != after.Description, before.Tags != after.Tags
}

func (s *Service) conflictError(x Subject, c *merge.ConflictError) error {
	changed, advice := "was modified again after this change", "include the later change in the undo, or edit the config"
	if c.WithStable {
		changed, advice = "lacks a change that was made to the current version since the rollout started", "start a new rollout from the current version"
	}
	return service.Errorf(service.Conflict, "%s %s, and %s, so nothing was written; %s", x, changed, c.Reason, advice).
		Keyed("undo_conflict", "subject", x.String(), "line", strconv.Itoa(c.Current.From+1), "current", s.quoteExcerpt(x.Name, c.Current), "restored", s.quoteExcerpt(x.Name, c.Other))
}

// quoteExcerpt returns the first lines of an excerpt. Secrets are masked for every caller, because errors
// end up in terminals and logs.
func (s *Service) quoteExcerpt(name string, x merge.Excerpt) string {
	from, to := lineOffset(x.Text, x.From), lineOffset(x.Text, min(x.To, x.From+maxConflictLines))
	var secrets [][2]int
	if s.o.Masker != nil {
		secrets = s.o.Masker.Spans(name, x.Text)
	}
	var b strings.Builder
	for _, span := range secrets {
		if span[1] > from && span[0] < to && from < to {
			b.WriteString(x.Text[from:max(from, span[0])] + mask.Token)
			from = min(span[1], to)
		}
	}
	b.WriteString(x.Text[from:to])
	text := strings.TrimRight(b.String(), "\r\n")
	if len(text) > maxConflictBytes || x.To-x.From > maxConflictLines {
		text = strings.ToValidUTF8(text[:min(len(text), maxConflictBytes)], "") + "…"
	}
	return text
}

// lineOffset returns the byte offset of the zero-based line n.
func lineOffset(text string, n int) (offset int) {
	for line := range strings.Lines(text) {
		n--
		if n < 0 {
			break
		}
		offset += len(line)
	}
	return offset
}
