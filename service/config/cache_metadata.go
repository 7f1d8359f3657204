package config

import (
	"cmp"
	"slices"
	"strings"
	"unique"

	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/persistence/textutil"
)

// About is the metadata of a config that lists display and searches filter on. It is immutable.
type About struct {
	ID      int64
	AppName string
	User    string // the last writer
	Desc    string
	Tags    string // comma-separated; empty if there are no tags
	Typed   bool   // the type column is not NULL
}

// intern returns a canonical copy of s, so that configs with equal values share memory.
func intern(s string) string {
	if s == "" {
		return ""
	}
	return unique.Make(s).Value()
}

func aboutOf(r *persistence.ConfigInfo, tags string) *About {
	return &About{ID: r.ID, AppName: intern(r.AppName), User: intern(textutil.Deref(r.SrcUser)), Desc: strings.Clone(textutil.Deref(r.Desc)), Tags: intern(tags), Typed: r.Type != nil}
}

// equal reports whether a and b hold the same metadata. Either may be nil.
func (a *About) equal(b *About) bool { return a == b || (a != nil && b != nil && *a == *b) }

// updateMetadata applies a change of ID, description or tags to the cache. It notifies no listeners.
func (c *Cache) updateMetadata(k Key, o *Row) {
	c.update(k, func(it *Item) (*Item, bool) {
		if it == nil || it.Formal == nil || it.Formal.About == nil {
			return it, false
		}
		about := *it.Formal.About
		about.ID = cmp.Or(o.ID, about.ID)
		if o.Desc != nil {
			about.Desc = strings.Clone(*o.Desc)
		}
		if o.Tags != nil {
			about.Tags = intern(strings.TrimRight(*o.Tags, ","))
		}
		n := it.Formal.withType(it.Formal.Type)
		n.About = &about
		return it.withMainVersion(n), false
	})
}

// Found is a config in a list or search result.
type Found struct {
	Key  *Key // shared with the cache; must not be modified
	Item *Item
}

// About returns the config's metadata.
func (f Found) About() *About { return f.Item.Formal.About }

// Gray reports whether the config has canary versions (Nacos: gray).
func (f Found) Gray() bool { return len(f.Item.grays) > 0 }

// row converts f to a database row without content.
func (f Found) row() Row {
	c, about := f.Item.Formal, f.About()
	r := Row{
		ConfigKey: *f.Key, ID: about.ID, Size: c.Size, MD5: c.MD5, EncryptedDataKey: c.EncryptedKey, AppName: about.AppName,
		SrcUser: &about.User, Desc: &about.Desc, Modified: c.modified(),
	}
	if about.Typed {
		r.Type = &c.Type
	}
	if about.Tags != "" {
		r.Tags = &about.Tags
	}
	return r
}

// Configs returns the configs of a namespace, or of all namespaces if tenant is nil, sorted by
// namespace and ID.
func (s *Service) Configs(tenant *string) []Found {
	all, total := s.cache.ByID(tenant)
	return slices.AppendSeq(make([]Found, 0, total), all)
}
