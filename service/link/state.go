package link

import (
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"go.etcd.io/bbolt"
	bolterrors "go.etcd.io/bbolt/errors"

	"github.com/pharos-registry/pharos/service/transfer"
)

// ancestor is what a link remembers of a record.
type ancestor struct {
	Base string `json:"base,omitempty"` // the digest that both sides last had

	// A write is noted before it is sent. Otherwise a copy whose answer was lost would look
	// like a creation, and return to a side that has deleted the record since.
	SentTo string `json:"sentTo,omitempty"` // the name of the side
	Sent   string `json:"sent,omitempty"`   // the digest
}

// State is the file in which a link keeps digests. One process at a time has it open.
type State struct {
	db     *bbolt.DB
	bucket []byte
}

// OpenState opens the state of the link between two sides, which is the same in both directions.
func OpenState(path, a, b string) (*State, error) {
	db, err := bbolt.Open(path, 0o600, &bbolt.Options{Timeout: time.Millisecond})
	if errors.Is(err, bolterrors.ErrTimeout) {
		return nil, fmt.Errorf("another process uses %s: stop it, or compare with --check", path)
	} else if err != nil {
		return nil, fmt.Errorf("the state %s: %w", path, err)
	}
	db.MaxBatchSize, db.MaxBatchDelay = parallel, time.Millisecond
	s := &State{db, []byte(min(a, b) + " and " + max(a, b))}
	err = db.Update(func(tx *bbolt.Tx) error {
		if other, _ := tx.Cursor().First(); other != nil && tx.Bucket(s.bucket) == nil {
			return fmt.Errorf("%s is the state of %s: name another file", path, other)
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

func (s *State) load() (map[transfer.Key]*item, error) {
	all := map[transfer.Key]*item{}
	if s == nil {
		return all, nil
	}
	err := s.db.View(func(tx *bbolt.Tx) error {
		return tx.Bucket(s.bucket).ForEach(func(k, v []byte) error {
			it := &item{}
			err := errors.Join(json.Unmarshal(k, &it.key), json.Unmarshal(v, &it.ancestor))
			all[it.key] = it
			return err
		})
	})
	if err != nil {
		return nil, fmt.Errorf("read the state: %w", err)
	}
	return all, nil
}

// save gives an item another ancestor, on the disk first.
func (s *State) save(it *item, a ancestor) error {
	if s == nil || it.ancestor == a {
		return nil
	}
	err := s.db.Batch(func(tx *bbolt.Tx) error {
		b, k := tx.Bucket(s.bucket), []byte(transfer.JSON(it.key))
		if a == (ancestor{}) {
			return b.Delete(k)
		}
		return b.Put(k, []byte(transfer.JSON(a)))
	})
	if err != nil {
		return fmt.Errorf("the state is %w: %w", ErrDown, err)
	}
	it.ancestor = a
	return nil
}
