package apply

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"maps"
	"slices"
	"strings"

	"golang.org/x/sync/errgroup"

	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/base/records"
	"github.com/pharos-registry/pharos/service/config"
	"github.com/pharos-registry/pharos/service/config/keypaths"
)

const (
	recordKind        = "applied config"
	maxRecords        = 200_000
	concurrentRecords = 32 // lets Raft and the database batch the writes

	digestSize = 6    // bytes of the digest of a key, and of a value
	maxRotated = 1000 // pairs in record.Rotated
	wholeText  = ""   // the key under which the whole content is recorded
)

// record describes the content that apply last wrote to a config. It holds only digests, so that
// purging a secret from the history leaves no copy.
type record struct {
	MD5   string `json:"md5"`
	Keyed bool   `json:"keyed,omitempty"` // the content could be parsed into keys
	// Values is a series of digest pairs: a key, and its value. A value with secrets also has a pair for
	// its masked form.
	Values []byte `json:"values"`
	// Rotated has the digest pairs of the secrets that applies have changed, newest first.
	Rotated []byte `json:"rotated,omitempty"`
}

// hasRotated reports whether an apply has set the secret with the given valueDigest. r may be nil.
func (r *record) hasRotated(pair string) bool {
	return r != nil && slices.ContainsFunc(slices.Collect(slices.Chunk(r.Rotated, 2*digestSize)), func(p []byte) bool { return string(p) == pair })
}

func keyDigest(key string) string {
	sum := sha256.Sum256([]byte(key))
	return string(sum[:digestSize])
}

// valueDigest returns the keyDigest of a key, followed by a digest of the key and its value.
func valueDigest(key, value string) string {
	var buffer [256]byte // avoids an allocation for most values
	b := append(append(append(buffer[:0], key...), 0), value...)
	ofKey, ofValue := sha256.Sum256(b[:len(key)]), sha256.Sum256(b)
	return string(append(ofKey[:digestSize], ofValue[:digestSize]...))
}

// digests returns the set of all keyDigest and valueDigest results that r holds.
func (r *record) digests() map[string]bool {
	all := map[string]bool{}
	for pair := range slices.Chunk(r.Values, 2*digestSize) {
		all[string(pair)], all[string(pair[:min(len(pair), digestSize)])] = true, true
	}
	return all
}

func (s *Service) newRecord(k config.Key, kind, content string) *record {
	unlabeled := keypaths.Secrets{Spans: func(string) [][2]int { return nil }} // a record needs no labels
	format, text := keypaths.Format(kind, k.DataID), keypaths.NewContent(kind, k.DataID, content)
	masked := s.masker.HideIn(text).Shown
	values := unlabeled.ValuesOf(format, text)
	pairs := append(make([]string, 0, len(values)+1), valueDigest(wholeText, content))
	for key, v := range values {
		pairs = append(pairs, valueDigest(key, v.Text))
	}
	if masked != content {
		pairs = append(pairs, valueDigest(wholeText, masked))
		for key, v := range unlabeled.ValuesOf(format, keypaths.NewContent(kind, k.DataID, masked)) {
			if v.Text != values[key].Text {
				pairs = append(pairs, valueDigest(key, v.Text))
			}
		}
	}
	slices.Sort(pairs)
	return &record{MD5: config.Digest(content), Keyed: values != nil, Values: []byte(strings.Join(slices.Compact(pairs), ""))}
}

func recordKey(k config.Key) records.Key {
	return records.Key{Namespace: service.NamespaceID(k.Tenant), Name: k.Group + "/" + k.DataID}
}

// isApplied reports whether an apply has left a record in a namespace.
func (s *Service) isApplied(tenant string) bool {
	for name := range s.records.Records {
		if name.Namespace == service.NamespaceID(tenant) {
			return true
		}
	}
	return false
}

// Version names the content that a file gives to a config.
type Version struct {
	Group  string `json:"groupName"`
	DataID string `json:"dataId"`
	MD5    string `json:"expect"` // config.ExpectAbsent if the config has no file
}

func (v Version) key(tenant string) config.Key {
	return config.Key{Tenant: tenant, Group: v.Group, DataID: v.DataID}
}

// written is the extra of a change set that lists the versions to record.
type written struct {
	Tenant  string
	Configs []Version
	Source  *Source `json:",omitempty"`

	Rotated map[string][]byte `json:",omitempty"` // the additions to record.Rotated, by record name
}

func (w *written) addRotation(k config.Key, pair string) {
	if w.Rotated == nil {
		w.Rotated = map[string][]byte{}
	}
	name := recordKey(k).Name
	w.Rotated[name] = append(w.Rotated[name], pair...)
}

func (s *Service) recordWritten(ctx context.Context, data []byte, _ *config.Applied) error {
	var w written
	if err := json.Unmarshal(data, &w); err != nil {
		return err
	}
	return s.recordAll(ctx, w.Tenant, w.Configs, w.Rotated)
}

// divideWritten returns the versions that one part of an apply writes.
func divideWritten(data []byte, part config.Part) ([]byte, error) {
	var w written
	if err := json.Unmarshal(data, &w); err != nil {
		return nil, err
	}
	w.Configs = slices.DeleteFunc(w.Configs, func(v Version) bool { return !part.Has(v.key(w.Tenant)) })
	maps.DeleteFunc(w.Rotated, func(name string, _ []byte) bool {
		group, dataID, _ := strings.Cut(name, "/")
		return !part.Has(config.Key{Tenant: w.Tenant, Group: group, DataID: dataID})
	})
	return json.Marshal(w)
}

// Unchanged lists the configs that already match their files.
type Unchanged struct {
	Tenant  string
	Configs []Version
	Prune   bool    // the files are the whole namespace
	Source  *Source // the commit of the files; may be nil
}

// Record records configs that already match their files, as if apply had written them. Otherwise a change
// that was brought into Git would still conflict with the next change of that key. With Prune, Record also
// forgets the content of configs that no longer exist. It skips the configs that isAllowed rejects.
func (s *Service) Record(ctx context.Context, u *Unchanged, isAllowed func(config.Key) bool) error {
	for name := range s.records.Records {
		group, dataID, _ := strings.Cut(name.Name, "/")
		if u.Prune && name.Namespace == service.NamespaceID(u.Tenant) && s.configs.MD5(config.Key{Tenant: u.Tenant, Group: group, DataID: dataID}, "") == "" {
			u.Configs = append(u.Configs, Version{group, dataID, config.ExpectAbsent})
		}
	}
	u.Configs = slices.DeleteFunc(u.Configs, func(v Version) bool { return !isAllowed(v.key(u.Tenant)) })
	err := s.recordAll(ctx, u.Tenant, slices.DeleteFunc(slices.Clone(u.Configs), func(v Version) bool {
		last := s.records.Read(recordKey(v.key(u.Tenant))).Value
		return last != nil && last.MD5 == v.MD5
	}), nil)
	if err != nil || u.Source == nil {
		return err
	}
	names := namesOf(u.Configs)
	if u.Prune && isAllowed(config.Key{Tenant: u.Tenant, Group: everyName, DataID: everyName}) {
		names = append(names, everyName)
	}
	return s.recordUnchangedCommit(ctx, u, names)
}

func (s *Service) recordAll(ctx context.Context, tenant string, versions []Version, rotated map[string][]byte) error {
	if len(versions) == 0 {
		return nil
	}
	if err := s.store.Current(ctx); err != nil {
		return service.Stored(err)
	}
	keys := make([]config.Key, len(versions))
	for i, v := range versions {
		keys[i] = v.key(tenant)
	}
	g, ctx := errgroup.WithContext(s.configs.ReadAhead(ctx, keys))
	g.SetLimit(concurrentRecords)
	for i, k := range keys {
		last := s.records.Read(recordKey(k))
		row, err := s.configs.Detail(ctx, k) // in order, for the read-ahead
		if err != nil {
			return cmp.Or(g.Wait(), err)
		}
		g.Go(func() error { return s.recordOne(ctx, k, versions[i].MD5, row, last, rotated[recordKey(k).Name]) })
	}
	return g.Wait()
}

// recordOne replaces the record last if row, which may be nil, has the given digest.
func (s *Service) recordOne(ctx context.Context, k config.Key, digest string, row *config.Row, last records.Record[record], rotated []byte) error {
	var next *record
	switch {
	case row == nil && digest == config.ExpectAbsent && last.Value != nil:
	case row != nil && config.Digest(row.Content) == digest && (last.Value == nil || last.Value.MD5 != digest):
		next = s.newRecord(k, typeOf(row), row.Content)
		if last.Value != nil {
			rotated = slices.Concat(rotated, last.Value.Rotated)
		}
		next.Rotated = rotated[:min(len(rotated), maxRotated*2*digestSize)]
	default:
		return nil
	}
	_, err := s.records.Put(ctx, recordKey(k), last.Revision, "", next)
	if errors.Is(err, persistence.ErrConflict) { // another node completes the same change set
		return nil
	}
	return err
}

func typeOf(row *config.Row) string {
	if row == nil || row.Type == nil {
		return ""
	}
	return *row.Type
}
