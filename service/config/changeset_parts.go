package config

import (
	"context"
	"errors"
	"slices"

	"github.com/pharos-registry/pharos/service"
)

// errSetTooLarge rejects a set that does not fit in the journal.
var errSetTooLarge = service.Errorf(service.TooLarge, "the changes are too large for one change set, so nothing was written; apply one group at a time").
	Because("change_set_too_large")

// Part identifies one of the change sets into which ApplyInParts divides a set.
type Part struct {
	IsFirst, IsLast bool
	// Has reports whether the part writes a config. A config that no part writes belongs to the last part.
	Has func(Key) bool
}

// successor returns an empty set that continues the operation of s, without its Lock.
func (s *Set) successor() *Set {
	next := s.s.NewSet(s.Name, s.Tenant, s.By)
	next.Halts, next.Anyway = s.Halts, s.Anyway
	return next
}

// ApplyInParts is like Apply, but divides the writes into change sets of bounded size; see Full. It holds Lock
// until the last set is complete, and continues if ctx is canceled. A crash or an error can stop it between two
// sets, and the error then says how much was written. A dry run is never divided.
func (s *Set) ApplyInParts(ctx context.Context) (*Applied, error) {
	JobOf(ctx).Expect(len(s.Writes))
	if service.PlanOf(ctx).IsDryRun() {
		return s.Apply(ctx)
	}
	parts, err := s.divide()
	if err != nil {
		return nil, err
	} else if len(parts) == 1 {
		return s.Apply(ctx)
	}
	ctx = s.withAuthor(context.WithoutCancel(ctx))
	unlock, err := s.holdLock(ctx)
	if err != nil {
		return nil, err
	}
	defer unlock()
	all := &Applied{Skipped: []string{}}
	for i, part := range parts {
		out, err := part.Apply(ctx)
		switch {
		case err == nil:
			all.Done, all.Skipped = all.Done+out.Done, append(all.Skipped, out.Skipped...)
		case i == 0 && !errors.Is(err, service.ErrUnconfirmed):
			return nil, err
		default:
			return nil, stoppedError(err, s.Name, s.countWritten(), len(s.Writes), runAgain)
		}
		parts[i] = nil
		for _, w := range part.Writes {
			w.Stored = nil // only the journal needs this copy of the content
		}
	}
	return all, nil
}

// ApplyWholeIfPossible is like Apply, but falls back to ApplyInParts if the set does not fit in the journal.
func (s *Set) ApplyWholeIfPossible(ctx context.Context) (*Applied, error) {
	JobOf(ctx).Expect(len(s.Writes))
	extras := slices.Clone(s.Extras)
	out, err := s.Apply(ctx)
	if !errors.Is(err, errSetTooLarge) {
		return out, err
	}
	s.Extras = extras // each part derives its own extras
	return s.ApplyInParts(ctx)
}

func (s *Set) countWritten() (n int) {
	for _, w := range s.Writes {
		if w.isWritten {
			n++
		}
	}
	return n
}

// divide distributes the writes and extras to sets that are not Full. The writes of one config stay together.
func (s *Set) divide() ([]*Set, error) {
	parts, partOf := []*Set{s.successor()}, map[Key]int{}
	for _, writes := range s.sequences() {
		part, size := parts[len(parts)-1], 0
		for _, w := range writes {
			size += len(contentOf(w.Op))
		}
		if part.Full(size) {
			part = s.successor()
			parts = append(parts, part)
		}
		part.Writes, part.contentBytes = append(part.Writes, writes...), part.contentBytes+size
		partOf[writes[0].Key] = len(parts) - 1
	}
	if len(parts) == 1 {
		return parts, nil
	}
	for i, part := range parts {
		p := Part{IsFirst: i == 0, IsLast: i == len(parts)-1}
		p.Has = func(k Key) bool {
			owner, isWritten := partOf[k]
			return (isWritten && owner == i) || (!isWritten && p.IsLast)
		}
		if err := part.addShares(s.Extras, p); err != nil {
			return nil, err
		}
	}
	return parts, nil
}

// addShares adds the share of each extra that belongs to the part p.
func (s *Set) addShares(extras []Extra, p Part) (err error) {
	for _, x := range extras {
		if divide := s.s.finishers[x.Kind].Divide; divide != nil {
			if x.Data, err = divide(x.Data, p); err != nil {
				return err
			}
		} else if !p.IsLast {
			continue
		}
		if x.Data != nil {
			s.Extras = append(s.Extras, x)
		}
	}
	return nil
}

// holdLock takes the set's Lock by journaling an empty set. If this node crashes or cannot remove that entry, the
// leader completes it, which releases the lock.
func (s *Set) holdLock(ctx context.Context) (unlock func(), _ error) {
	j := s.s.journal
	if j == nil || s.Lock == "" {
		return func() {}, nil
	}
	if err := j.checkUnlocked(ctx, s.Tenant, s.locksOfExtras()); err != nil {
		return nil, err
	}
	holder := s.successor()
	holder.Lock = s.Lock
	e, err := j.addEntry(ctx, holder)
	if err != nil {
		return nil, err
	}
	return func() {
		defer j.inProgress.Delete(e.key)
		if err := j.removeEntry(ctx, e, holder, false); err != nil {
			s.s.o.Log.Warn("failed to release change set lock; will retry", "namespace", service.NamespaceID(s.Tenant), "error", err)
		}
	}, nil
}
