package card

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/naming"
	"github.com/pharos-registry/pharos/service/usage"
)

const (
	kind       = "card"
	maxCards   = 20_000
	maxHistory = 20
	attempts   = 16 // of a change that others overtake

	// AnyRevision makes a change whatever the revision of the card is.
	AnyRevision = -1
)

// Options are what a Service needs.
type Options struct {
	DB      *persistence.DB // the embedded one
	Write   func(context.Context, persistence.Op) (persistence.Result, error)
	Current func(context.Context) error // waits for the writes of other nodes; nil: there are none
	Naming  *naming.Service
	Usage   *usage.Service
	Log     *slog.Logger
}

// Version is a card as somebody saved it.
type Version struct {
	Card

	Revision int64  `json:"revision"`           // 0: nobody has
	Modified int64  `json:"modified,omitempty"` // unix ms
	Author   string `json:"author,omitempty"`
	Removed  bool   `json:"removed,omitempty"`
}

// Service has the saved cards in memory, fed by the database, and the operations on them.
type Service struct {
	o Options

	mu    sync.RWMutex            // guards the following field
	saved map[naming.Key]*Version // which never change
}

// New loads the cards. Call it before the first write of one to the database.
func New(ctx context.Context, o Options) (*Service, error) {
	s := &Service{o: o, saved: map[naming.Key]*Version{}}
	o.DB.Observe(func(op persistence.Op, r persistence.Result) {
		if put, ok := op.(persistence.PutDocument); ok && put.Kind == kind {
			put.Revision = r.ID
			k, v := s.decode(put.Document)
			s.mu.Lock()
			defer s.mu.Unlock()
			if s.saved[k] = v; v.Removed {
				delete(s.saved, k)
			}
		}
	})
	return s, s.Reload(ctx)
}

// Reload reads all cards again, after a snapshot has replaced the database.
func (s *Service) Reload(ctx context.Context) error {
	rows, err := s.o.DB.Documents(ctx, kind)
	if err != nil {
		return fmt.Errorf("service cards: %w", err)
	}
	saved := make(map[naming.Key]*Version, len(rows))
	for _, row := range rows {
		k, v := s.decode(row)
		saved[k] = v
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.saved = saved
	return nil
}

// documentKey joins the names with a character that change allows in none of them.
func documentKey(k naming.Key) string { return k.Namespace + "\n" + k.Group + "\n" + k.Service }

func (s *Service) decode(d persistence.Document) (k naming.Key, v *Version) {
	k.Namespace, k.Group, _ = strings.Cut(d.Key, "\n")
	k.Group, k.Service, _ = strings.Cut(k.Group, "\n")
	v = &Version{Card{Lifecycle: Live}, d.Revision, d.Modified, strings.Clone(d.Author), d.Body == ""}
	if err := json.Unmarshal([]byte(d.Body), &v.Card); err != nil && !v.Removed {
		s.o.Log.Error("a stored service card cannot be read: save it again", "service", k.Grouped(), "error", err)
	}
	return k, v
}

// Saved returns the saved card of a service, to be read only; nil if there is none.
func (s *Service) Saved(k naming.Key) *Version {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.saved[k]
}

// keys returns the services whose saved cards match.
func (s *Service) keys(match func(naming.Key, *Version) bool) (all []naming.Key) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	for k, v := range s.saved {
		if match(k, v) {
			all = append(all, k)
		}
	}
	return all
}

// History returns the versions of a card, the last one first.
func (s *Service) History(ctx context.Context, k naming.Key) ([]*Version, error) {
	rows, err := s.o.DB.DocumentHistory(ctx, kind, documentKey(k))
	all := make([]*Version, len(rows))
	for i, row := range rows {
		_, all[i] = s.decode(row)
	}
	return all, service.Stored(err)
}

// Ref names the card of a change, and who makes it.
type Ref struct {
	Key      naming.Key
	Revision int64 // the change is refused with Conflict if the card has another one
	Author   string
}

// Save changes some fields of a card and returns its revision. The first time it also stores
// what was derived from metadata. The service need not exist.
func (s *Service) Save(ctx context.Context, ref Ref, change Change) (int64, error) {
	return s.change(ctx, ref, func(old *Version) (*Card, error) {
		next, err := old.with(ref.Key, change)
		return &next, err
	})
}

// Remove removes a saved card. Its history stays.
func (s *Service) Remove(ctx context.Context, ref Ref) error {
	_, err := s.change(ctx, ref, func(old *Version) (_ *Card, err error) {
		if old.Revision == 0 {
			err = service.Errorf(service.NotFound, "%s has no saved card", ref.Key.Grouped())
		}
		return nil, err
	})
	return err
}

// edit returns what a card becomes; nil removes it.
type edit func(old *Version) (*Card, error)

func (s *Service) change(ctx context.Context, ref Ref, do edit) (int64, error) {
	k := ref.Key
	if err := checkText("the name of the service", k.Namespace+k.Grouped(), maxName+maxSuccessor, ""); err != nil {
		return 0, err
	}
	for range attempts {
		switch revision, err := s.attempt(ctx, ref, do); {
		case errors.Is(err, persistence.ErrTooMany):
			return 0, service.Errorf(service.TooLarge, "a server may have %d cards: delete those of services that are gone", maxCards)
		case !errors.Is(err, persistence.ErrConflict):
			return revision, service.Stored(err)
		}
	}
	return 0, service.Errorf(service.Conflict, "others keep changing the card of %s: nothing was written, try again", k.Grouped())
}

func (s *Service) attempt(ctx context.Context, ref Ref, do edit) (int64, error) {
	if s.o.Current != nil {
		if err := s.o.Current(ctx); err != nil {
			return 0, err
		}
	}
	old := s.Get(ref.Key).Version
	if ref.Revision != AnyRevision && ref.Revision != old.Revision {
		return 0, service.Errorf(service.Conflict, "the card of %s has changed since it was read: read it again", ref.Key.Grouped())
	}
	next, err := do(&old)
	if err != nil {
		return 0, err
	}
	var body []byte
	if next != nil {
		if old.Revision > 0 && slices.Equal(next.texts(), old.texts()) { // a pipeline that saves on each run does not flush the history
			return old.Revision, nil
		}
		if body, err = json.Marshal(next); err != nil || len(body) > maxBytes {
			return 0, service.Errorf(service.TooLarge, "a card may take %d bytes: shorten its description or links", maxBytes)
		}
	}
	r, err := s.o.Write(ctx, persistence.PutDocument{History: maxHistory, Rows: maxCards, Document: persistence.Document{
		Kind: kind, Key: documentKey(ref.Key), Revision: old.Revision, Modified: time.Now().UnixMilli(), Author: ref.Author, Body: string(body),
	}})
	return r.ID, err
}
