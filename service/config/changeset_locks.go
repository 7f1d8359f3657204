package config

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/persistence/seal"
	"github.com/pharos-registry/pharos/service"
)

// ErrBusy is returned for a set whose Lock is held by another set.
var ErrBusy = service.Errorf(service.Conflict, "other changes are being applied to this namespace, so nothing was written; try again").Because("busy")

// RecordLock returns the name of the lock on a service's record of the given kind.
func RecordLock(kind, group, name string) string { return kind + " " + group + "@@" + name }

func journalKey(tenant, lock string) string { return tenant + "\n" + lock }

// Unlocked checks that a lock is free: it returns ErrBusy if an unfinished change set holds the
// lock. A set that cannot be decoded is assumed to hold every lock in its namespace.
func (s *Service) Unlocked(ctx context.Context, tenant, lock string) error {
	if s.journal == nil {
		return nil
	}
	if err := s.journal.j.Store.Current(ctx); err != nil {
		return service.Stored(err)
	}
	return s.journal.checkUnlocked(ctx, tenant, []string{lock})
}

// checkUnlocked returns ErrBusy if a journaled set, or one of its extras, holds any of the locks.
func (a *Applier) checkUnlocked(ctx context.Context, tenant string, locks []string) error {
	if len(locks) == 0 {
		return nil
	}
	open, err := a.j.Store.DB.Documents(ctx, journalKind)
	if err != nil {
		return service.Stored(err)
	}
	slices.Sort(locks)
	wanted := func(lock string) bool {
		_, found := slices.BinarySearch(locks, lock)
		return found
	}
	for i := range open {
		lock, ok := strings.CutPrefix(open[i].Key, journalKey(tenant, ""))
		if !ok {
			continue
		}
		if c, err := a.decodeSet(ctx, &open[i]); err != nil || wanted(lock) || slices.ContainsFunc(c.locksOfExtras(), wanted) {
			return a.blockedBy(&open[i])
		}
	}
	return nil
}

// checkKeyFree returns ErrBusy if the journal has a set with this key.
func (a *Applier) checkKeyFree(ctx context.Context, key string) error {
	d, err := a.readDocument(ctx, journalKind, key)
	if err == nil && d.Body != "" {
		return a.blockedBy(&d)
	}
	return err
}

func (s *Set) locksOfExtras() (locks []string) {
	for _, x := range s.Extras {
		if of := s.s.finishers[x.Kind].Locks; of != nil {
			locks = append(locks, of(x.Data)...)
		}
	}
	return locks
}

// blockedBy returns the error for a write that must wait for the set in d: ErrBusy, wrapped with
// the reason if the set is known to be stuck.
func (a *Applier) blockedBy(d *persistence.Document) error {
	cause := a.blockingError(d)
	if cause == nil {
		return ErrBusy
	}
	return service.Wrap(service.Conflict, errors.Join(ErrBusy, cause), "an incomplete change set blocks this namespace: "+service.Text(cause)).
		Because("change_set_incomplete", "cause", service.Text(cause))
}

// blockingError returns the error that prevents the set in d from completing, or nil if this node
// has seen no such error.
func (a *Applier) blockingError(d *persistence.Document) error {
	if strings.HasPrefix(d.Body, seal.Prefix) {
		if _, err := a.decrypt(d); err != nil {
			return err
		}
	}
	return (*a.lastErrors.Load())[d.Key]
}

func (a *Applier) decrypt(d *persistence.Document) ([]byte, error) {
	b, err := a.j.Keys.Open([]byte(d.Kind), d.Body)
	switch {
	case errors.Is(err, seal.ErrNoKey):
		id, _, _ := strings.Cut(strings.TrimPrefix(d.Body, seal.Prefix), ":")
		return nil, service.Wrap(service.Unavailable, err, fmt.Sprintf(
			"the change set is encrypted with the key %.64s, which this node lacks; add that key to pharos.config.encryption.old-keys on every node and restart", id))
	case err != nil:
		return nil, service.Wrap(service.Internal, err, "the change set is damaged and cannot be decrypted")
	}
	return b, nil
}

// UnfinishedSet describes a change set that is still in the journal.
type UnfinishedSet struct {
	Accepted time.Time
	Reason   string // why it is not complete, for operators
}

// Unfinished returns the oldest change set in the journal for each namespace ID.
func (a *Applier) Unfinished(ctx context.Context) (map[string]UnfinishedSet, error) {
	open, err := a.j.Store.DB.Documents(ctx, journalKind)
	oldest := map[string]UnfinishedSet{}
	for i := range open {
		tenant, _, _ := strings.Cut(open[i].Key, "\n")
		id, set := service.NamespaceID(tenant), UnfinishedSet{time.UnixMilli(open[i].Modified), "a node is still applying it"}
		if first, ok := oldest[id]; ok && !set.Accepted.Before(first.Accepted) {
			continue
		}
		if cause := a.blockingError(&open[i]); cause != nil {
			set.Reason = service.Text(cause)
		}
		oldest[id] = set
	}
	return oldest, service.Stored(err)
}
