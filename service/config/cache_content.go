package config

import (
	"context"
	"slices"
	"sync/atomic"
	"time"

	"github.com/maypok86/otter/v2"

	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/internal/blocking"
)

// Text is one version of a config together with its content.
type Text struct {
	*Copy

	Content []byte // as stored

	// Rendered caches a response that an adapter built from this Text. It is evicted with the Text.
	Rendered atomic.Value

	packed []byte // the cached gRPC encoding, or nil; see Service.Packed
	blank  bool   // the content is only white space, which clients see as a missing config
}

func newText(c *Copy, content string) *Text {
	return &Text{Copy: c, Content: []byte(content), blank: isBlank(content)}
}

// Parameters of the content cache.
const (
	// maxReadAttempts limits how often a read is attempted while the config keeps changing.
	maxReadAttempts = 5
	// contentReadTimeout limits a database read, independently of the callers' deadlines.
	contentReadTimeout = 10 * time.Second
	// textOverhead is the estimated memory of a Text beyond its content, including Rendered, in
	// bytes.
	textOverhead = 1 << 10
)

// contentCache is a size-limited cache of config content, backed by the database. Its key is the
// immutable *Copy, so content can never be served with the MD5 of another version.
type contentCache struct {
	db    *persistence.DB
	cache service.Cache[*Copy, *Text]
	load  func(context.Context, *Copy, textReader) (*Text, error) // loads and caches, sharing one read among callers
}

type textReader func(context.Context, *Copy) (*Text, error)

func newContentCache(db *persistence.DB, maxBytes int64) contentCache {
	cache := otter.Must(&otter.Options[*Copy, *Text]{
		MaximumWeight: uint64(max(maxBytes, textOverhead)),
		Weigher:       func(_ *Copy, t *Text) uint32 { return uint32(len(t.Content) + len(t.packed) + textOverhead) }, //nolint:gosec // content is smaller than 1 GB
	})
	return contentCache{db, cache, func(ctx context.Context, c *Copy, read textReader) (*Text, error) {
		return cache.Get(ctx, c, otter.LoaderFunc[*Copy, *Text](read))
	}}
}

// put stores the content of a version that was just written or read.
func (cc contentCache) put(c *Copy, content string) { cc.cache.Set(c, newText(c, content)) }

// get returns the content of c, reading the database on a cache miss. Concurrent callers share one
// read. An error that satisfies persistence.IsMoved means that the stored config no longer matches
// c.
func (cc contentCache) get(ctx context.Context, k Key, c *Copy) (*Text, error) {
	if x, ok := cc.cache.GetIfPresent(c); ok {
		return x, nil
	}
	blocking.Begin(ctx)
	return cc.load(ctx, c, func(ctx context.Context, c *Copy) (*Text, error) {
		// Ignore the first caller's cancellation, because other callers may be waiting for the same
		// read.
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), contentReadTimeout)
		defer cancel()
		content, err := cc.db.Text(ctx, k, c.Gray, c.MD5)
		if err != nil {
			return nil, err
		}
		return newText(c, content), nil
	})
}

// evictReplaced evicts the content of the versions that are in old but not in now.
func (cc contentCache) evictReplaced(old, now *Item) {
	if old == nil || old == now {
		return
	}
	if old.Formal != nil && (now == nil || now.Formal != old.Formal) {
		cc.cache.Invalidate(old.Formal)
	}
	for i := range old.grays {
		c := old.grays[i].Copy
		if now == nil || !slices.ContainsFunc(now.grays, func(g grayEntry) bool { return g.Copy == c }) {
			cc.cache.Invalidate(c)
		}
	}
}

// readChosen returns the content of the version that choose selects, or nil if choose returns nil.
// If the config changes during the read, it tries again, up to maxReadAttempts times in total.
func (s *Service) readChosen(ctx context.Context, k Key, choose func(*Item) *Copy) (*Text, error) {
	for range maxReadAttempts {
		it := s.cache.Get(k)
		c := choose(it)
		if c == nil {
			return nil, nil //nolint:nilnil // nil means not found
		}
		if r := it.repair.Load(); r != nil && r.text.Copy == c {
			return r.text, nil
		}
		t, err := s.contents.get(ctx, k, c)
		if err == nil {
			return t, nil
		}
		if !persistence.IsMoved(err) {
			return nil, contentReadError(err)
		}
		if err := s.syncStaleItem(ctx, k, it); err != nil {
			return nil, service.Stored(err)
		}
	}
	return nil, service.Stored(errChanging)
}

// syncStaleItem brings the cache up to date after a read found that the item differs from the
// database.
func (s *Service) syncStaleItem(ctx context.Context, k Key, it *Item) error {
	if err := s.db.Notified(ctx, k); err != nil || s.cache.Get(k) != it {
		return err
	}
	return s.db.Sync(ctx, persistence.SyncScope{Keys: []Key{k}})
}

// contentReadError converts an error from reading content into a service error.
func contentReadError(err error) error {
	if persistence.IsSealed(err) {
		return service.Wrap(service.Internal, err, "failed to decrypt the config content; see the server log for details")
	}
	return service.Stored(err)
}

// Read returns the content that the client at ip receives, or nil if the content is missing or
// blank. tag is a tag that the request names explicitly, and clientTag is the client's own tag,
// which applies if tag is blank. If no canary version matches, Read falls back to the main version
// only if tag is blank.
func (s *Service) Read(ctx context.Context, k Key, ip, tag, clientTag string) (*Text, error) {
	return s.ReadAs(ctx, k, Viewer{IP: ip, Tag: clientTag}, tag)
}

// ReadAs returns the content that client v receives, or nil if the content is missing or blank. A
// nonblank tag replaces v.Tag and disables the fallback to the main version.
func (s *Service) ReadAs(ctx context.Context, k Key, v Viewer, tag string) (*Text, error) {
	s.reads.Add(1)
	explicitTag := !isBlank(tag)
	if explicitTag {
		v.Tag = tag
	}
	t, err := s.readChosen(ctx, k, func(it *Item) *Copy {
		if it == nil {
			return nil
		}
		c := it.matchingGray(v)
		if c == nil && !explicitTag {
			c = it.mainFor(v.IP)
		}
		return c
	})
	if t == nil || t.blank {
		return nil, err
	}
	return t, nil
}

// Packed returns the gRPC encoding of t, calling pack if it is not cached. The result is cached
// with t and counts toward the cache size, so pack must depend only on t.
func (s *Service) Packed(t *Text, pack func() []byte) []byte {
	if t.packed == nil {
		t = &Text{Copy: t.Copy, Content: t.Content, packed: pack(), blank: t.blank}
		if _, kept := s.contents.cache.GetIfPresent(t.Copy); kept { // otherwise the entry was replaced or evicted
			s.contents.cache.Set(t.Copy, t)
		}
	}
	return t.packed
}

// Text returns the named version of a config with its content, or nil if it does not exist. An
// empty name selects the main version.
func (s *Service) Text(ctx context.Context, k Key, gray string) (*Text, error) {
	return s.readChosen(ctx, k, func(it *Item) *Copy { return it.copyNamed(gray) })
}

// Limits on one batch that EachText reads.
const (
	maxBatchRows  = 128
	maxBatchBytes = 4 << 20
)

// EachText sorts found by ID and calls fn with the main version of each config. It skips configs
// that are unreadable or have been removed. It reads in batches of a few megabytes.
func (s *Service) EachText(ctx context.Context, found []Found, fn func(x Found, content []byte)) error {
	slices.SortFunc(found, byID)
	for len(found) > 0 {
		ids, size := make([]int64, 0, maxBatchRows), 0
		for _, x := range found[:min(len(found), maxBatchRows)] {
			size += x.Item.Formal.Size
			if size > maxBatchBytes && len(ids) > 0 {
				break
			}
			ids = append(ids, x.About().ID)
		}
		read, err := s.db.Texts(ctx, ids)
		if err != nil {
			return service.Stored(err)
		}
		for _, x := range found[:len(ids)] {
			if err := s.visitMainVersion(ctx, x, read[x.About().ID], fn); err != nil {
				return err
			}
		}
		found = found[len(ids):]
	}
	return nil
}

func (s *Service) visitMainVersion(ctx context.Context, x Found, read persistence.Text, fn func(x Found, content []byte)) error {
	c := x.Item.Formal
	if read.Err == nil && read.MD5 != "" && read.MD5 == c.MD5 {
		fn(x, []byte(read.Content))
		return nil
	}
	return s.visitCopy(ctx, x, "", fn)
}

// visitCopy calls fn with the content of the named version, unless the version is removed or
// unreadable.
func (s *Service) visitCopy(ctx context.Context, x Found, gray string, fn func(x Found, content []byte)) error {
	t, err := s.Text(ctx, *x.Key, gray)
	switch {
	case ctx.Err() != nil:
		return service.Stored(ctx.Err())
	case err != nil && service.CodeOf(err) == service.Unavailable:
		return err
	case err == nil && t != nil:
		fn(x, t.Content)
	}
	return nil
}

// SearchCopies calls fn with the content of each main version in found, with an empty canary name,
// and then of each canary version. It skips removed and unreadable versions. It may read every
// config, so it counts toward the limit on concurrent searches.
func (s *Service) SearchCopies(ctx context.Context, found []Found, fn func(x Found, gray string, content []byte)) error {
	if len(found) == 0 {
		return nil
	}
	if err := s.searchLimiter.acquire(ctx); err != nil {
		return err
	}
	defer s.searchLimiter.release()
	if err := s.EachText(ctx, found, func(x Found, content []byte) { fn(x, "", content) }); err != nil {
		return err
	}
	for _, x := range found {
		for i := range x.Item.grays {
			name := x.Item.grays[i].Gray
			if err := s.visitCopy(ctx, x, name, func(x Found, content []byte) { fn(x, name, content) }); err != nil {
				return err
			}
		}
	}
	return nil
}
