package config

import (
	"context"
	"crypto/rand"
	"errors"
	"slices"
	"sync/atomic"

	"golang.org/x/sync/errgroup"

	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/base/audit"
)

// maxConcurrentWrites is the number of configs written in parallel, which lets the database batch
// their commits.
const maxConcurrentWrites = 32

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
// continue unless Halts is set. In a dry run, Apply passes the writes to the dry run's recorder.
func (s *Set) Apply(ctx context.Context) (*Applied, error) {
	if IsDryRun(ctx) {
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
		err = service.Wrap(service.Unavailable, errors.Join(err, service.ErrUnconfirmed), "the changes were accepted but are not fully applied yet; the server will complete them as soon as it can write again")
	}
	return out, err
}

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

func (s *Set) recordDryRun(ctx context.Context) error {
	outer, _ := ctx.Value(setKey{}).(*Set)
	record, ok := ctx.Value(dryRunKey{}).(Writer)
	if !ok {
		return service.Errorf(service.Internal, "this dry run does not support config changes")
	}
	for _, w := range s.Writes {
		if _, err := record(ctx, w.Op); err != nil {
			return translateWriteError(err)
		}
	}
	if outer != nil {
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

// writeAll performs the writes, in order for each config and concurrently across configs. It
// records each rejection in Write.Err, and returns only transient errors.
func (s *Set) writeAll(ctx context.Context, e *journalEntry) error {
	var order []Key
	writesByKey := map[Key][]*Write{}
	for _, w := range s.Writes {
		writesByKey[w.Key] = append(writesByKey[w.Key], w)
		if len(writesByKey[w.Key]) == 1 {
			order = append(order, w.Key)
		}
	}
	g, ctx := errgroup.WithContext(ctx)
	g.SetLimit(maxConcurrentWrites)
	if s.s.o.CheckQuotas { // quota checks are not atomic with the write
		g.SetLimit(1)
	}
	var halted atomic.Bool
	for _, k := range order {
		g.Go(func() error { return s.writeSequence(ctx, e, writesByKey[k], &halted) })
	}
	return g.Wait()
}

// writeSequence performs the writes of one config in order, and skips the rest after a rejection. All
// sequences of a set share halted: once it is set, a sequence that has not started skips all its writes.
func (s *Set) writeSequence(ctx context.Context, e *journalEntry, writes []*Write, halted *atomic.Bool) error {
	rejected := halted.Load()
	for i, w := range writes {
		w.Err = errEarlierWriteRejected
		if !rejected {
			w.Err = s.write(ctx, e, w, writes[i+1:])
		}
		rejected = w.Err != nil
		if Transient(w.Err) {
			return w.Err
		}
		if s.Halts && rejected && !Overtook(w.Err) {
			halted.Store(true)
		}
	}
	return nil
}

var errEarlierWriteRejected = service.Errorf(service.Stale, "skipped because an earlier change was rejected")

// Overtook reports whether err is a write conflict: another request changed the config first.
func Overtook(err error) bool {
	return service.Is(err, service.Conflict) || service.Is(err, service.Stale)
}

// write performs w. A conflict counts as success if the config already shows the result of w or of
// a write in later, because an earlier attempt applied that write. Any other change since planning
// is retained, and write returns the conflict.
func (s *Set) write(ctx context.Context, e *journalEntry, w *Write, later []*Write) (err error) {
	if ctx.Err() != nil {
		return service.Stored(ctx.Err())
	}
	op := asCompareAndSet(w.Op, w.Before)
	switch o := op.(type) {
	case persistence.PublishConfig:
		o.Count = s.s.usageQuotas()
		err = s.s.checkQuotas(ctx, Publish{Key: o.ConfigKey, Content: o.Content})
		op = o
	case persistence.RemoveConfig:
		o.Count = s.s.usageQuotas()
		op = o
	}
	if e.isFinished() { // another node finished the set, and the config may have been reverted since
		err = persistence.ErrConflict
	} else if err == nil {
		_, err = s.s.write(s.s.journal.withFence(ctx, e), op)
	}
	if err = translateWriteError(err); !Overtook(err) {
		return err
	}
	stored, readErr := s.s.storedMD5(ctx, w.Key, w.Gray)
	if readErr != nil {
		return readErr
	}
	alreadyApplied := stored == w.After ||
		slices.ContainsFunc(later, func(l *Write) bool { return l.Gray == w.Gray && l.After == stored })
	if alreadyApplied {
		return nil
	}
	return err
}

func translateWriteError(err error) error {
	switch refusal, _ := errors.AsType[persistence.Refusal](err); refusal {
	case persistence.ErrConflict, persistence.ErrExists, persistence.ErrNotFound:
		return &OvertakenError{}
	case persistence.ErrTooMany:
		return service.Errorf(service.GrayFull, "the config has too many rollouts")
	case persistence.ErrUnsupported:
		return service.Errorf(service.Unsupported, "a database table required for this change is missing")
	default:
		return service.Stored(err)
	}
}
