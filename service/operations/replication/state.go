package replication

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"go.etcd.io/bbolt"
	bolterrors "go.etcd.io/bbolt/errors"

	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/service/operations/transfer"
)

// ancestor is the persistent sync state of a record: the common ancestor for the three-way merge.
type ancestor struct {
	Base string `json:"base,omitempty"` // the digest that both sides last shared

	// A write is recorded before it is sent. Otherwise a copy whose response was lost would look
	// like a creation, and be copied back to a side that has since deleted the record.
	SentTo string `json:"sentTo,omitempty"` // name of the destination side
	Sent   string `json:"sent,omitempty"`   // digest of the sent record

	hold
}

// hold blocks the deletion of a record, or copying it from a side. It is cleared when both sides agree on the record.
type hold struct {
	Held  bool `json:"held,omitempty"`
	Limit int  `json:"limit,omitempty"` // MaxDeletions when the hold began; only a different value confirms the deletion

	// Replaced marks the sides, in the order of their names, whose version may come from a backup.
	Replaced [2]bool `json:"replaced,omitzero"`
}

// State is a link's state file, which stores record digests, store identities and mirrors. Only one
// process can open it at a time.
type State struct {
	db     *bbolt.DB
	bucket []byte
}

// OpenState opens the state file for the sides named a and b. The order of the names does not
// matter.
func OpenState(path, a, b string) (*State, error) {
	db, err := bbolt.Open(path, 0o600, &bbolt.Options{Timeout: time.Millisecond})
	if errors.Is(err, bolterrors.ErrTimeout) {
		return nil, fmt.Errorf("state file %s is in use by another process; stop that process, or use --check to compare only", path)
	} else if err != nil {
		return nil, fmt.Errorf("failed to open state file %s: %w", path, err)
	}
	db.MaxBatchSize, db.MaxBatchDelay = maxParallel, time.Millisecond
	s := &State{db, []byte(min(a, b) + " and " + max(a, b))}
	err = db.Update(func(tx *bbolt.Tx) error {
		if other, _ := tx.Cursor().First(); other != nil && tx.Bucket(s.bucket) == nil {
			return fmt.Errorf("state file %s belongs to a different pair of servers (%s); specify another state file", path, other)
		}
		_, err := tx.CreateBucketIfNotExists(s.bucket)
		return err
	})
	if err != nil {
		return nil, errors.Join(err, db.Close())
	}
	return s, nil
}

// Close closes the file.
func (s *State) Close() error { return s.db.Close() }

func (s *State) load() (map[transfer.Key]*syncItem, error) {
	all := map[transfer.Key]*syncItem{}
	if s == nil {
		return all, nil
	}
	err := s.db.View(func(tx *bbolt.Tx) error {
		return tx.Bucket(s.bucket).ForEach(func(k, v []byte) error {
			it := &syncItem{}
			err := errors.Join(json.Unmarshal(k, &it.key), json.Unmarshal(v, &it.ancestor))
			all[it.key] = it
			return err
		})
	})
	if err != nil {
		return nil, fmt.Errorf("failed to read state file: %w", err)
	}
	return all, nil
}

// save persists new ancestors in one transaction, and then assigns them to their items. It does nothing if s
// is nil.
func (s *State) save(ancestors map[*syncItem]ancestor) error {
	maps.DeleteFunc(ancestors, func(it *syncItem, a ancestor) bool { return it.ancestor == a })
	if s == nil || len(ancestors) == 0 {
		return nil
	}
	err := s.db.Batch(func(tx *bbolt.Tx) error {
		for it, a := range ancestors {
			if err := s.put(tx, it.key, a); err != nil {
				return err
			}
		}
		return nil
	})
	if err != nil {
		return wrapStateError(err)
	}
	for it, a := range ancestors {
		it.ancestor = a
	}
	return nil
}

func wrapStateError(err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("state file is %w: %w", ErrDown, err)
}

func (s *State) put(tx *bbolt.Tx, key transfer.Key, a ancestor) error {
	b, k := tx.Bucket(s.bucket), []byte(transfer.JSON(key))
	if a == (ancestor{}) {
		return b.Delete(k)
	}
	return b.Put(k, []byte(transfer.JSON(a)))
}

// addHolds puts the deletion of the items on hold, unless it already is. limit is the current MaxDeletions.
func (s *State) addHolds(items []*syncItem, limit int) error {
	items = slices.DeleteFunc(slices.Clone(items), func(it *syncItem) bool { return it.Held })
	return s.editHolds(items, func(h *hold) { h.Held, h.Limit = true, limit })
}

// editHolds changes the holds of the items in one transaction.
func (s *State) editHolds(items []*syncItem, edit func(*hold)) error {
	ancestors := make(map[*syncItem]ancestor, len(items))
	for _, it := range items {
		a := it.ancestor
		edit(&a.hold)
		ancestors[it] = a
	}
	return s.save(ancestors)
}

// Names of the auxiliary buckets. The \xff prefix sorts them after the record bucket, which
// OpenState expects to be first.
const (
	identityBucket     = "\xffidentities"  // keyed by side name
	mirrorBucketPrefix = "\xffmirrors at " // followed by the side name; the bucket is a set of keys
)

// identity returns the store identity that a side last reported.
func (s *State) identity(side string) (id persistence.Identity, _ error) {
	err := s.db.View(func(tx *bbolt.Tx) error {
		if b := tx.Bucket([]byte(identityBucket)); b != nil && b.Get([]byte(side)) != nil {
			return json.Unmarshal(b.Get([]byte(side)), &id)
		}
		return nil
	})
	return id, wrapStateError(err)
}

func (s *State) setIdentity(side string, id persistence.Identity) error {
	return wrapStateError(s.db.Update(func(tx *bbolt.Tx) error {
		b, err := tx.CreateBucketIfNotExists([]byte(identityBucket))
		if err != nil {
			return err
		}
		return b.Put([]byte(side), []byte(transfer.JSON(id)))
	}))
}

// mirrors returns the mirrors that the link manages on a side.
func (s *State) mirrors(side string) (map[transfer.Key]bool, error) {
	all := map[transfer.Key]bool{}
	if s == nil {
		return all, nil
	}
	err := s.db.View(func(tx *bbolt.Tx) error {
		b := tx.Bucket([]byte(mirrorBucketPrefix + side))
		if b == nil {
			return nil
		}
		return b.ForEach(func(text, _ []byte) error {
			var k transfer.Key
			err := json.Unmarshal(text, &k)
			all[k] = true
			return err
		})
	})
	return all, wrapStateError(err)
}

// setMirrors updates a side's stored mirror set from old to current.
func (s *State) setMirrors(side string, old, current map[transfer.Key]bool) error {
	if s == nil || maps.Equal(old, current) {
		return nil
	}
	return wrapStateError(s.db.Update(func(tx *bbolt.Tx) error {
		b, err := tx.CreateBucketIfNotExists([]byte(mirrorBucketPrefix + side))
		for k := range old {
			if err == nil && !current[k] {
				err = b.Delete([]byte(transfer.JSON(k)))
			}
		}
		for k := range current {
			if err == nil && !old[k] {
				err = b.Put([]byte(transfer.JSON(k)), []byte{})
			}
		}
		return err
	}))
}
