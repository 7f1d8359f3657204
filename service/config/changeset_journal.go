package config

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"encoding/base64"
	"encoding/json"
	"errors"
	"io"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/klauspost/compress/gzip"

	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/persistence/seal"
	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/base/peers"
	"github.com/pharos-registry/pharos/service/base/store"
)

const (
	journalKind          = "change set" // document kind of a set that is being applied
	maxJournalRows       = 4096         // rows retained, including those of finished sets
	maxJournalEntryBytes = 12 << 20     // compressed bytes; must fit a Raft entry after encoding and encryption
	resumeInterval       = time.Second
	applyingQuery        = "applying"
)

// Journal holds the options of an [Applier], which stores change sets until they are complete.
type Journal struct {
	Store *store.Store  // always the embedded database, even if an external database is used
	Keys  *seal.Keyring // encrypts sets at rest, because they contain config content
	Peers *peers.Nodes  // used to ask whether a peer is applying a set; may be nil
}

// Applier is the write-ahead journal of a Service's change sets.
type Applier struct {
	s             *Service
	j             Journal
	pending       atomic.Bool // true if the journal may contain an unfinished set
	inProgress    sync.Map    // journal key → *journalEntry, for the sets that this node is applying
	legacyReaders map[string]Reader
	lastErrors    atomic.Pointer[map[string]error] // the errors of Run's last round, by journal key
	applying      *peers.Query[string, bool]       // whether a node is applying the set with a journal key
}

// Reader converts an entry from an earlier release's journal into a Set.
type Reader func(ctx context.Context, body []byte) (*Set, error)

// journalEntry identifies a journaled set that this node is applying.
type journalEntry struct {
	kind      string
	key       string
	revision  int64
	removedAt atomic.Int64 // the latest revision that removed the key
}

// isFinished reports whether any node has removed the set from the journal. It reports false if e is nil.
func (e *journalEntry) isFinished() bool { return e != nil && e.removedAt.Load() > e.revision }

// withFence returns a context whose writes fail with ErrConflict once e has left the journal, so
// that a write delayed on a paused node cannot follow an undo of the whole set. It returns ctx
// unchanged if no other node could finish the set.
func (a *Applier) withFence(ctx context.Context, e *journalEntry) context.Context {
	if e == nil || !a.j.Store.HasBarrier() { // no other node could finish the set
		return ctx
	}
	return persistence.WithFence(ctx, &persistence.Fence{Kind: e.kind, Key: e.key, Revision: e.revision, Check: func(ctx context.Context) error {
		if err := a.j.Store.Current(ctx); err != nil {
			return err
		}
		if e.isFinished() {
			return persistence.ErrConflict
		}
		return nil
	}})
}

// NewApplier creates the journal of s, and starts observing the commits of j.Store.
func NewApplier(s *Service, j Journal) *Applier {
	a := &Applier{s: s, j: j, legacyReaders: map[string]Reader{}}
	s.journal = a
	a.legacyReaders["changeset"] = a.readChangeSet
	a.pending.Store(true)
	a.lastErrors.Store(&map[string]error{})
	j.Store.DB.ObserveRestore(func() { a.pending.Store(true) })
	j.Store.DB.Observe(func(op persistence.Op, res persistence.Result) {
		if put, ok := op.(persistence.PutDocument); ok && (put.Kind == journalKind || a.legacyReaders[put.Kind] != nil) {
			// An empty body removes the set from the journal, and res.ID is the revision of that removal.
			if e, ok := a.inProgress.Load(put.Key); ok && put.Body == "" && put.Kind == journalKind {
				e.(*journalEntry).removedAt.Store(res.ID)
			}
			a.pending.Store(true)
		}
	})
	a.applying = peers.NewQuery(cmp.Or(j.Peers, peers.Alone("")), applyingQuery, a.isApplying)
	return a
}

// Adopt registers a Reader for an earlier release's journal, so that the leader completes that
// journal's entries. It does nothing if s has no journal. Call Adopt before the node serves
// requests.
func (s *Service) Adopt(kind string, read Reader) {
	if s.journal != nil {
		s.journal.legacyReaders[kind] = read
	}
}

func (a *Applier) isApplying(key string) bool {
	_, ok := a.inProgress.Load(key)
	return ok
}

// putDocument writes a journal document and returns its new revision. replaces is the expected current
// revision, or 0 for a new set. An empty body removes the set from the journal.
func (a *Applier) putDocument(ctx context.Context, kind, key string, replaces int64, body string) (int64, error) {
	res, err := a.j.Store.Write(ctx, persistence.PutDocument{
		Rows: maxJournalRows,
		Kind: kind, Key: key, Revision: replaces, Modified: time.Now().UnixMilli(), Body: body,
	})
	return res.ID, err
}

// readDocument returns the journal document of a set. Its Body is empty if the set is not in the
// journal.
func (a *Applier) readDocument(ctx context.Context, kind, key string) (persistence.Document, error) {
	all, err := a.j.Store.DB.DocumentHistory(ctx, kind, key)
	if len(all) == 0 {
		return persistence.Document{}, service.Stored(err)
	}
	return all[0], nil
}

// addEntry writes c to the journal and marks it as in progress on this node. It returns ErrBusy if
// another set holds one of its locks.
func (a *Applier) addEntry(ctx context.Context, c *Set) (_ *journalEntry, err error) {
	// Sets with the same Lock have the same key, so they exclude each other. Any other set gets a random key.
	e := &journalEntry{kind: journalKind, key: journalKey(c.Tenant, cmp.Or(c.Lock, rand.Text()))}
	if _, taken := a.inProgress.LoadOrStore(e.key, e); taken {
		return nil, ErrBusy
	}
	defer func() {
		if err != nil {
			a.inProgress.Delete(e.key)
		}
	}()
	if err := a.checkKeyFree(ctx, e.key); err != nil {
		return nil, err
	}
	if err := a.checkUnlocked(ctx, c.Tenant, c.locksOfExtras()); err != nil {
		return nil, err
	}
	body, err := a.encodeSet(c)
	if err != nil {
		return nil, err
	}
	if e.revision, err = a.putDocument(ctx, journalKind, e.key, 0, body); errors.Is(err, persistence.ErrConflict) {
		return nil, ErrBusy
	}
	return e, service.Stored(err)
}

// completeEntry executes a set and removes it from the journal. After a transient error, the set stays
// in the journal for a retry.
func (a *Applier) completeEntry(ctx context.Context, e *journalEntry, c *Set) (*Applied, error) {
	defer a.inProgress.Delete(e.key)
	out, err := c.execute(ctx, e)
	if Transient(err) {
		return nil, err
	}
	return out, cmp.Or(a.removeEntry(ctx, e, c, err == nil), err)
}

// removeEntry removes a set from the journal. completed is false if the set was rejected.
func (a *Applier) removeEntry(ctx context.Context, e *journalEntry, c *Set, completed bool) error {
	if completed {
		ctx = context.WithValue(ctx, completedKey{}, c)
	}
	_, err := a.putDocument(ctx, e.kind, e.key, e.revision, "")
	if errors.Is(err, persistence.ErrConflict) { // another node already removed it
		return nil
	}
	if err == nil && completed && a.s.onApplied != nil {
		a.s.onApplied(ctx, c)
	}
	return service.Stored(err)
}

// encodeSet compresses a set, and encrypts it if config content is encrypted at rest.
func (a *Applier) encodeSet(c *Set) (_ string, err error) {
	for _, w := range c.Writes {
		if w.Stored, err = persistence.Marshal(w.Op); err != nil {
			return "", err
		}
	}
	var b bytes.Buffer
	z, _ := gzip.NewWriterLevel(&b, gzip.BestSpeed) // the level is valid
	switch err := errors.Join(json.NewEncoder(z).Encode(c), z.Close()); {
	case err != nil:
		return "", err
	case b.Len() > maxJournalEntryBytes:
		return "", errSetTooLarge
	case a.j.Keys.Seals():
		return a.j.Keys.Seal([]byte(journalKind), b.Bytes())
	}
	return base64.StdEncoding.EncodeToString(b.Bytes()), nil
}

// documentJSON returns the JSON in a document of the current or a legacy journal. The body is encrypted,
// base64 or plain JSON. The decrypted or decoded bytes are either JSON or gzip-compressed JSON.
func (a *Applier) documentJSON(d *persistence.Document) (b []byte, err error) {
	b = []byte(d.Body)
	switch {
	case strings.HasPrefix(d.Body, seal.Prefix):
		b, err = a.decrypt(d)
	case !strings.HasPrefix(d.Body, "{"):
		b, err = base64.StdEncoding.DecodeString(d.Body)
	}
	if err != nil || bytes.HasPrefix(b, []byte("{")) {
		return b, err
	}
	z, err := gzip.NewReader(bytes.NewReader(b))
	if err != nil {
		return nil, err
	}
	return io.ReadAll(z)
}

// Run completes journaled sets that no node is applying, until ctx is canceled. The leader
// completes them immediately. Followers take over after a delay, in case the leader runs release
// 66254ba, which ignores this journal.
func (a *Applier) Run(ctx context.Context) error {
	o := &a.s.o
	return service.LeaderLoop{Name: "change set recovery", Leads: func() bool { return true }, Every: resumeInterval, Log: o.Log}.Run(ctx, func(ctx context.Context) (all error) {
		if !a.pending.Swap(false) {
			return nil
		}
		failed := map[string]error{}
		for _, kind := range append(slices.Collect(maps.Keys(a.legacyReaders)), journalKind) {
			open, err := a.j.Store.DB.Documents(ctx, kind)
			all = errors.Join(all, err)
			if err != nil || len(open) > 0 {
				a.pending.Store(true)
			}
			for i := range open {
				if err := a.resumeEntry(ctx, &open[i]); err != nil {
					all = errors.Join(all, err)
					failed[open[i].Key] = err
				}
			}
		}
		a.lastErrors.Store(&failed)
		return all
	})
}

// resumeEntry completes the journaled set in d, unless a node is applying it. A follower completes
// only entries of the current journal, and only after followerDelay.
func (a *Applier) resumeEntry(ctx context.Context, d *persistence.Document) error {
	const followerDelay = 30 * time.Second
	age := time.Since(time.UnixMilli(d.Modified)).Abs()
	if a.j.Store.DB.Standing().IsInherited(d) { // the set belongs to another server, which holds the recovery copy
		return nil
	}
	legacy := d.Kind != journalKind
	if !a.s.o.Leads() && (legacy || age < followerDelay) {
		return nil
	}
	e := &journalEntry{kind: d.Kind, key: d.Key, revision: d.Revision}
	// A missing node may be applying the set too. That is safe, because of the fence on its writes.
	responses, _ := a.applying.All(ctx, d.Key)
	if slices.ContainsFunc(responses, func(r peers.Response[bool]) bool { return r.Value }) {
		return nil
	}
	if _, taken := a.inProgress.LoadOrStore(e.key, e); taken {
		return nil
	}
	defer a.inProgress.CompareAndDelete(e.key, e)
	if err := a.j.Store.Current(ctx); err != nil { // a new leader may not have applied the set's removal yet
		return err
	}
	if now, err := a.readDocument(ctx, d.Kind, d.Key); err != nil || now.Revision != d.Revision {
		return err
	}
	c, err := a.decodeSet(ctx, d)
	if err != nil {
		return err
	}
	ctx = c.withAuthor(ctx)
	out, err := c.execute(ctx, e)
	if Transient(err) {
		return err
	}
	if err == nil {
		a.s.o.Log.Info("completed interrupted change set", "what", c.Name, "namespace", service.NamespaceID(c.Tenant), "done", out.Done, "skipped", out.Skipped)
	} else {
		a.s.o.Log.Warn("failed to complete interrupted change set; it may be partially applied", "what", c.Name, "namespace", service.NamespaceID(c.Tenant), "error", err)
	}
	return a.removeEntry(ctx, e, c, err == nil)
}

func (a *Applier) decodeSet(ctx context.Context, d *persistence.Document) (*Set, error) {
	b, err := a.documentJSON(d)
	if err != nil {
		return nil, err
	}
	if read := a.legacyReaders[d.Kind]; read != nil {
		return read(Approved(ctx), b)
	}
	c := a.s.NewSet("", "", Author{})
	if err := json.Unmarshal(b, c); err != nil {
		return nil, err
	}
	for _, w := range c.Writes {
		op, err := persistence.Unmarshal(w.Stored)
		if err != nil {
			return nil, err
		}
		w.Op = forRetry(op, w.Modified)
	}
	return c, nil
}
