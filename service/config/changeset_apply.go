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
	"github.com/pharos-registry/pharos/service/audit"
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
// canceled or this node crashes. A rejected write is skipped, together with later writes to the
// same config, and the other writes continue unless Halts is set. In a dry run, Apply passes the
// writes to the dry run's recorder.
func (c *Set) Apply(ctx context.Context) (*Applied, error) {
	if IsDryRun(ctx) {
		return &Applied{Done: len(c.Writes), Skipped: []string{}}, c.recordDryRun(ctx)
	}
	ctx, j := c.withAuthor(ctx), c.s.journal
	if j == nil || len(c.Writes) <= 1 && len(c.Extras) == 0 { // a single write is already atomic
		return c.execute(ctx, nil)
	}
	ctx = context.WithoutCancel(ctx)
	e, err := j.addEntry(ctx, c)
	if c.Anyway && service.Is(err, service.Unavailable) && !errors.Is(err, service.ErrUnconfirmed) { // an unconfirmed journal write could apply the set twice
		return c.execute(ctx, nil)
	} else if err != nil {
		return nil, err
	}
	out, err := j.completeEntry(ctx, e, c)
	if Transient(err) {
		err = service.Wrap(service.Unavailable, errors.Join(err, service.ErrUnconfirmed), "the changes were accepted but are not fully applied yet; the server will complete them as soon as it can write again")
	}
	return out, err
}

func (c *Set) recordDryRun(ctx context.Context) error {
	outer, _ := ctx.Value(setKey{}).(*Set)
	record, ok := ctx.Value(dryRunKey{}).(Writer)
	if !ok {
		return service.Errorf(service.Internal, "this dry run does not support config changes")
	}
	for _, w := range c.Writes {
		if _, err := record(ctx, w.Op); err != nil {
			return translateWriteError(err)
		}
	}
	if outer != nil {
		outer.Extras = append(outer.Extras, c.Extras...)
	}
	return nil
}

// withAuthor returns a context that attributes writes to the set's author, unless ctx already has
// an audit.Act.
func (c *Set) withAuthor(ctx context.Context) context.Context {
	if audit.ActOf(ctx) != nil {
		return ctx
	}
	return audit.With(ctx, &audit.Act{User: c.By.User, Address: c.By.IP, Job: c.Name, Note: c.By.Note, ID: rand.Text()})
}

// execute performs the outstanding writes and extras. Several nodes may run it concurrently for the
// same set. e is nil if the set is not journaled.
func (c *Set) execute(ctx context.Context, e *journalEntry) (*Applied, error) {
	out := &Applied{Skipped: []string{}}
	if err := c.runBeforeHooks(ctx, out); err != nil {
		return nil, err
	}
	if err := c.writeAll(Approved(ctx), e); err != nil { // each write passed the approval gate during planning
		return nil, err
	}
	for _, w := range c.Writes {
		if w.Err == nil {
			out.Done++
		} else {
			out.Skipped = append(out.Skipped, w.String()+": "+service.Text(w.Err))
		}
	}
	if err := c.runAfterHooks(ctx, e, out); err != nil {
		return nil, err
	}
	if c.s.onApplied != nil && e == nil { // otherwise Applier.removeEntry calls it
		c.s.onApplied(ctx, c)
	}
	return out, nil
}

// runBeforeHooks runs Finisher.Before for each extra. It fails if an extra has no Finisher.
func (c *Set) runBeforeHooks(ctx context.Context, out *Applied) error {
	for _, x := range c.Extras {
		f, ok := c.s.finishers[x.Kind]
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
func (c *Set) runAfterHooks(ctx context.Context, e *journalEntry, out *Applied) error {
	for _, x := range slices.Backward(c.Extras) {
		if after := c.s.finishers[x.Kind].After; after != nil && !e.isFinished() {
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
func (c *Set) writeAll(ctx context.Context, e *journalEntry) error {
	var order []Key
	of := map[Key][]*Write{}
	for _, w := range c.Writes {
		if of[w.Key] = append(of[w.Key], w); len(of[w.Key]) == 1 {
			order = append(order, w.Key)
		}
	}
	g, ctx := errgroup.WithContext(ctx)
	g.SetLimit(maxConcurrentWrites)
	if c.s.o.CheckQuotas { // quota checks are not atomic with the write
		g.SetLimit(1)
	}
	var halted atomic.Bool
	for _, k := range order {
		g.Go(func() error { return c.writeSequence(ctx, e, of[k], &halted) })
	}
	return g.Wait()
}

// writeSequence performs the writes of one config in order, and skips the rest after a rejection.
func (c *Set) writeSequence(ctx context.Context, e *journalEntry, writes []*Write, halted *atomic.Bool) error {
	rejected := halted.Load()
	for i, w := range writes {
		if w.Err = errEarlierWriteRejected; !rejected {
			w.Err = c.write(ctx, e, w, writes[i+1:])
		}
		if rejected = w.Err != nil; Transient(w.Err) {
			return w.Err
		}
		if c.Halts && rejected && !Overtook(w.Err) {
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
// a later write, because an earlier attempt applied it. Any other change since planning wins, as it
// would if it had arrived just after w.
func (c *Set) write(ctx context.Context, e *journalEntry, w *Write, later []*Write) (err error) {
	if ctx.Err() != nil {
		return service.Stored(ctx.Err())
	}
	op := asCompareAndSet(w.Op, w.Before)
	switch o := op.(type) {
	case persistence.PublishConfig:
		o.Count, err = c.s.usageQuotas(), c.s.checkQuotas(ctx, Publish{Key: o.ConfigKey, Content: o.Content})
		op = o
	case persistence.RemoveConfig:
		o.Count = c.s.usageQuotas()
		op = o
	}
	if e.isFinished() { // another node finished the set, and the config may have been reverted since
		err = persistence.ErrConflict
	} else if err == nil {
		_, err = c.s.o.Write(c.s.journal.withFence(ctx, e), op)
	}
	if err = translateWriteError(err); !Overtook(err) {
		return err
	}
	now, readErr := c.s.storedMD5(ctx, w.Key, w.Gray)
	if readErr != nil || now == w.After || slices.ContainsFunc(later, func(l *Write) bool { return l.Gray == w.Gray && l.After == now }) {
		return readErr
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
