package config

import (
	"context"
	"errors"
	"slices"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/service"
)

const (
	// maxEmbeddedWrites is the number of configs that a set writes in parallel to the embedded database, which
	// lets Raft and the database group their commits.
	maxEmbeddedWrites = 32
	// maxExternalWrites is the number of connections that all sets of a node use together.
	maxExternalWrites = 4

	// A batch for an external database is limited, because other writers may wait for it.
	maxWriteBatchConfigs = 100
	maxWriteBatchBytes   = 512 << 10 // old and new content
)

type progressKey struct{}

// WithProgress returns a context in which a change set calls advance with the number of writes that it has
// just performed or skipped. advance may be called concurrently, and must not block.
func WithProgress(ctx context.Context, advance func(writes int)) context.Context {
	return context.WithValue(ctx, progressKey{}, advance)
}

func reportProgress(ctx context.Context, writes int) {
	if advance, ok := ctx.Value(progressKey{}).(func(int)); ok && writes > 0 {
		advance(writes)
	}
}

// writeAll performs the writes, in order for each config. It records each rejection in Write.Err, and
// returns only transient errors.
func (s *Set) writeAll(ctx context.Context, e *journalEntry) error {
	sequences := s.sequences()
	var halted atomic.Bool
	if !s.s.db.Shared() {
		return s.writeSequences(ctx, e, sequences, &halted)
	}
	for len(sequences) > 0 {
		n, err := s.batchSize(ctx, sequences)
		rest := sequences[:n]
		if err == nil && !halted.Load() && !e.isFinished() {
			rest, err = s.writeBatch(ctx, e, rest)
		}
		if err == nil {
			err = s.writeSequences(ctx, e, rest, &halted)
		}
		if err != nil {
			return markUnwritten(slices.Concat(rest, sequences[n:]), err)
		}
		sequences = sequences[n:]
	}
	return nil
}

// sequences returns the writes of each config, in the order of their first writes.
func (s *Set) sequences() (all [][]*Write) {
	index := make(map[Key]int, len(s.Writes))
	for _, w := range s.Writes {
		i, ok := index[w.Key]
		if !ok {
			i, all = len(all), append(all, nil)
			index[w.Key] = i
		}
		all[i] = append(all[i], w)
	}
	return all
}

// markUnwritten records err in the writes that have no outcome yet, and returns it.
func markUnwritten(sequences [][]*Write, err error) error {
	for _, w := range slices.Concat(sequences...) {
		if w.Err == nil && !w.isWritten {
			w.Err = err
		}
	}
	return err
}

// batchSize returns how many of the first sequences form the next batch. A publish that would exceed a quota
// forms a batch of its own, so that it fails in order.
func (s *Set) batchSize(ctx context.Context, sequences [][]*Write) (int, error) {
	quotas, size := s.s.newQuotaCheck(), 0
	for i, writes := range sequences {
		w := writes[0]
		size += len(contentOf(w.Op)) + s.s.contentSize(w.Key)
		if i == maxWriteBatchConfigs || size > maxWriteBatchBytes {
			return max(i, 1), nil
		}
		op, ok := w.Op.(persistence.PublishConfig)
		if !ok {
			continue
		}
		if err := quotas.reserve(ctx, op.ConfigKey, op.Content); Transient(err) {
			return 0, err
		} else if err != nil {
			return max(i, 1), nil //nolint:nilerr // the separate write reports the exceeded quota
		}
	}
	return len(sequences), nil
}

// contentSize returns the length of a config's main version in bytes, or 0 if it does not exist.
func (s *Service) contentSize(k Key) int {
	if c := s.Copy(k, ""); c != nil {
		return c.Size
	}
	return 0
}

// writeBatch performs the plain publishes and removals among sequences in one transaction, and returns
// the sequences that remain.
func (s *Set) writeBatch(ctx context.Context, e *journalEntry, sequences [][]*Write) ([][]*Write, error) {
	var members []*Write
	batch := persistence.ConfigBatch{Count: s.s.usageQuotas()}
	for _, writes := range sequences {
		switch w := writes[0]; w.Op.(type) {
		case persistence.PublishConfig, persistence.RemoveConfig:
			if len(writes) == 1 {
				members, batch.Ops = append(members, w), append(batch.Ops, asCompareAndSet(w.Op, w.Before))
			}
		}
	}
	if len(members) < 2 {
		return sequences, nil
	}
	res, err := s.commit(ctx, e, func() persistence.Op {
		batch.Time = time.Now()
		return batch
	})
	// After any other error, the separate writes show which config has caused it.
	if err = service.Stored(err); service.Is(err, service.Unavailable) {
		return sequences, err
	}
	for i, one := range res.Batch {
		if one != nil {
			members[i].Err, members[i].isWritten = nil, true
		}
	}
	rest := slices.DeleteFunc(slices.Clone(sequences), func(writes []*Write) bool { return writes[0].isWritten })
	reportProgress(ctx, len(sequences)-len(rest))
	return rest, nil
}

// commit writes the op that build returns, under the journal's fence. With an external database, it first waits
// for one of the connections that sets may use.
func (s *Set) commit(ctx context.Context, e *journalEntry, build func() persistence.Op) (persistence.Result, error) {
	if s.s.db.Shared() && len(s.Writes) > 1 { // a single write is not bulk work
		if err := s.s.bulkWrites.Acquire(ctx, 1); err != nil {
			return persistence.Result{}, err
		}
		defer s.s.bulkWrites.Release(1)
	}
	return s.s.write(s.s.journal.withFence(ctx, e), build())
}

// writeSequences performs the writes one by one, concurrently across configs.
func (s *Set) writeSequences(ctx context.Context, e *journalEntry, sequences [][]*Write, halted *atomic.Bool) error {
	g, ctx := errgroup.WithContext(ctx)
	switch {
	case s.s.o.CheckQuotas: // quota checks are not atomic with the write
		g.SetLimit(1)
	case s.s.db.Shared():
		g.SetLimit(maxExternalWrites)
	default:
		g.SetLimit(maxEmbeddedWrites)
	}
	for _, writes := range sequences {
		g.Go(func() error { return s.writeSequence(ctx, e, writes, halted) })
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
		rejected, w.isWritten = w.Err != nil, w.Err == nil
		if Transient(w.Err) {
			return markUnwritten([][]*Write{writes}, w.Err)
		}
		reportProgress(ctx, 1)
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
	op := w.Op
	switch o := op.(type) {
	case persistence.PublishConfig:
		o.Count = s.s.usageQuotas()
		err = s.s.newQuotaCheck().check(ctx, o.ConfigKey, o.Content)
		op = o
	case persistence.RemoveConfig:
		o.Count = s.s.usageQuotas()
		op = o
	}
	if e.isFinished() { // another node finished the set, and the config may have been reverted since
		err = persistence.ErrConflict
	} else if err == nil {
		_, err = s.commit(ctx, e, func() persistence.Op { return asCompareAndSet(op, w.Before) })
	}
	if err = translateWriteError(err); !Overtook(err) {
		return err
	}
	stored, _, readErr := s.s.storedVersion(ctx, w.Key, w.Gray)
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
		return service.Errorf(service.GrayFull, "the config has too many rollouts").Because("rollouts_full")
	case persistence.ErrUnsupported:
		return service.Errorf(service.Unsupported, "a database table required for this change is missing").Because("table_missing")
	default:
		return service.Stored(err)
	}
}
