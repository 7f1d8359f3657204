package config

import (
	"context"
	"crypto/rand"
	"errors"
	"slices"

	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/base/audit"
)

// Applied is the result of a change set.
type Applied struct {
	Done    int      `json:"done"`    // the number of changes that were applied
	Skipped []string `json:"skipped"` // the skipped changes, each with its reason
}

// Transient reports whether retrying a write that failed with err may succeed.
func Transient(err error) bool {
	return err != nil && slices.Contains([]service.Code{service.Unavailable, service.Internal, service.TooMany}, service.CodeOf(err))
}

// Apply performs the planned writes. Once the set is in the journal, it is completed even if ctx is
// canceled or this node crashes. A set with a single write and no extras bypasses the journal. A
// rejected write is skipped, together with later writes to the same config, and the other writes
// continue unless Halts is set. In a dry run, Apply adds the writes to the dry run's plan.
func (s *Set) Apply(ctx context.Context) (*Applied, error) {
	if service.PlanOf(ctx).IsDryRun() {
		return &Applied{Done: len(s.Writes), Skipped: []string{}}, s.recordDryRun(ctx)
	}
	if err := s.deriveExtras(ctx); err != nil {
		return nil, err
	}
	ctx = s.withAuthor(ctx)
	j := s.s.journal
	if j == nil || (len(s.Writes) <= 1 && len(s.Extras) == 0) { // a single write is already atomic
		return s.execute(ctx, nil)
	}
	ctx = context.WithoutCancel(ctx)
	e, err := j.addEntry(ctx, s)
	if s.Anyway && service.Is(err, service.Unavailable) && !errors.Is(err, service.ErrUnconfirmed) { // an unconfirmed journal write could apply the set twice
		return s.execute(ctx, nil)
	} else if err != nil {
		return nil, err
	}
	out, err := j.completeEntry(ctx, e, s)
	if Transient(err) {
		err = service.Wrap(service.Unavailable, &incompleteSetError{cause: err, outstanding: len(s.Writes) - s.countWritten()},
			"the changes were accepted but are not fully applied yet; the server will complete them as soon as it can write again")
	}
	return out, err
}

// incompleteSetError is the failure of a set that stays in the journal.
type incompleteSetError struct {
	cause       error
	outstanding int // the number of writes that the journal will retry
}

// Error implements error.
func (e *incompleteSetError) Error() string { return e.cause.Error() }

// Unwrap returns the cause and service.ErrUnconfirmed.
func (e *incompleteSetError) Unwrap() []error { return []error{e.cause, service.ErrUnconfirmed} }

// deriveExtras prepends the extras that the writes imply, so that their After hooks run last.
func (s *Set) deriveExtras(ctx context.Context) error {
	for kind, f := range s.s.finishers {
		if f.Derive == nil || slices.ContainsFunc(s.Extras, func(x Extra) bool { return x.Kind == kind }) {
			continue
		}
		data, err := f.Derive(ctx, s)
		if err != nil {
			return err
		} else if data != nil {
			s.Extras = slices.Insert(s.Extras, 0, Extra{Kind: kind, Data: data})
		}
	}
	return nil
}

// recordDryRun adds the writes and extras of s to the dry run of ctx.
func (s *Set) recordDryRun(ctx context.Context) error {
	recorder := service.PlanOf(ctx).DryRun().Configs()
	if recorder == nil {
		return service.Errorf(service.Internal, "this dry run does not support config changes")
	}
	keys := make([]Key, len(s.Writes))
	for i, w := range s.Writes {
		keys[i] = w.Key
	}
	ctx = s.s.ReadAhead(ctx, keys)
	for _, w := range s.Writes {
		if err := recorder.Record(ctx, w.Op); err != nil {
			return translateWriteError(err)
		}
	}
	if outer := plannedSet(ctx); outer != nil {
		outer.Extras = append(outer.Extras, s.Extras...)
	}
	return nil
}

// withAuthor returns a context that attributes writes to the set's author, unless ctx already has
// an audit.Act.
func (s *Set) withAuthor(ctx context.Context) context.Context {
	if audit.ActOf(ctx) != nil {
		return ctx
	}
	return audit.With(ctx, &audit.Act{User: s.By.User, Address: s.By.IP, Job: s.Name, Note: s.By.Note, ID: rand.Text()})
}

// execute performs the outstanding writes and extras. Several nodes may execute the same set
// concurrently. e is nil if the set is not journaled.
func (s *Set) execute(ctx context.Context, e *journalEntry) (*Applied, error) {
	out := &Applied{Skipped: []string{}}
	ctx = s.withoutReadAhead(ctx)
	if err := s.runBeforeHooks(context.WithValue(ctx, approverKey{}, s.By), out); err != nil {
		return nil, err
	}
	if err := s.writeAll(Approved(ctx), e); err != nil { // each write passed the approval gate during planning
		return nil, err
	}
	for _, w := range s.Writes {
		if w.Err == nil {
			out.Done++
		} else {
			out.Skipped = append(out.Skipped, w.String()+": "+service.Text(w.Err))
		}
	}
	if err := s.runAfterHooks(ctx, e, out); err != nil {
		return nil, err
	}
	if s.s.onApplied != nil && e == nil { // otherwise Applier.removeEntry calls it
		s.s.onApplied(ctx, s)
	}
	return out, nil
}

type approverKey struct{}

// ApproverOf returns who approved the set that calls Finisher.Before with ctx, or "".
func ApproverOf(ctx context.Context) string { return AuthorOf(ctx).Approver }

// AuthorOf returns the author of the set that calls Finisher.Before with ctx, or the zero value.
func AuthorOf(ctx context.Context) Author {
	by, _ := ctx.Value(approverKey{}).(Author)
	return by
}

// runBeforeHooks runs Finisher.Before for each extra. It fails if an extra has no Finisher.
func (s *Set) runBeforeHooks(ctx context.Context, out *Applied) error {
	for _, x := range s.Extras {
		f, ok := s.s.finishers[x.Kind]
		if !ok {
			return service.Errorf(service.Unavailable, "this version of Pharos does not support changes of kind %s; upgrade the server", x.Kind)
		}
		if f.Before != nil {
			if err := f.Before(ctx, x.Data, out); err != nil {
				return err
			}
		}
	}
	return nil
}

// runAfterHooks runs Finisher.After for each extra, in reverse order. It skips the hooks if another
// node has finished the set.
func (s *Set) runAfterHooks(ctx context.Context, e *journalEntry, out *Applied) error {
	for _, x := range slices.Backward(s.Extras) {
		if after := s.s.finishers[x.Kind].After; after != nil && !e.isFinished() {
			if err := after(ctx, x.Data, out); Transient(err) {
				return err
			} else if err != nil {
				out.Skipped = append(out.Skipped, service.Text(err))
			}
		}
	}
	return nil
}
