package config

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/pharos-registry/pharos/service"
)

// RemoveAll removes the configs with the given IDs, in change sets of bounded size. It ignores unknown IDs,
// and removes nothing unless it may remove every config.
func (s *Service) RemoveAll(ctx context.Context, ids []int64, author Author, authorize Permit) error {
	if err := s.CatchUp(ctx); err != nil { // another node may have just published one of the configs
		return err
	}
	keys, err := s.db.KeysByIDs(ctx, slices.Compact(slices.Sorted(slices.Values(ids))))
	if err != nil {
		return service.Stored(err)
	}
	for _, k := range keys {
		if err := cmp.Or(authorize(k), s.o.checkGate(ctx, k)); err != nil {
			return err
		}
	}
	slices.SortFunc(keys, func(a, b Key) int {
		return cmp.Or(strings.Compare(a.Tenant, b.Tenant), strings.Compare(a.Group, b.Group), strings.Compare(a.DataID, b.DataID))
	})
	ctx = s.ReadAhead(ctx, keys)
	for rest := keys; len(rest) > 0; {
		set, removed := s.NewSet("bulk", rest[0].Tenant, author), len(keys)-len(rest)
		set.Anyway = true
		for ; err == nil && len(rest) > 0 && rest[0].Tenant == set.Tenant && !set.Full(0); rest = rest[1:] {
			err = s.remove(set.Plan(ctx), rest[0], "", author)
		}
		if err == nil {
			err = s.applyRemovals(ctx, set)
		}
		if err != nil {
			return removalError(ctx, err, removed+set.countWritten(), len(keys))
		}
	}
	return nil
}

// removalError returns the error of RemoveAll, which says how far it got unless nothing was removed.
func removalError(ctx context.Context, cause error, removed, total int) error {
	if service.PlanOf(ctx).IsDryRun() || (removed == 0 && !errors.Is(cause, service.ErrUnconfirmed)) {
		return cause
	}
	return stoppedError(cause, "deletion", removed, total, runAgain)
}

// applyRemovals applies set, and then removes the configs that have changed since it was planned.
func (s *Service) applyRemovals(ctx context.Context, set *Set) error {
	if _, err := set.Apply(ctx); err != nil {
		return err
	}
	for _, w := range set.Writes {
		err := w.Err
		if Overtook(err) {
			err = s.remove(ctx, w.Key, "", set.By)
		}
		if err != nil {
			return err
		}
	}
	return nil
}
