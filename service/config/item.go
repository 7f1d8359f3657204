package config

import (
	"cmp"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/pharos-registry/pharos/persistence"
)

// Copy describes one servable version of a config: the main version (Formal in identifiers) or a
// canary version (Gray, as in Nacos). It has no content; see [Text]. A Copy is immutable, and every
// publish creates a new one.
type Copy struct {
	Size         int    // content length in bytes
	MD5          string // the MD5 of the content, in lowercase hex
	EncryptedKey string // the wrapped data key if a client encrypted the content
	Type         string // canary versions inherit the main version's type; empty if unknown
	Modified     int64  // Unix milliseconds
	Gray         string // the canary name, such as "beta" or "tag_blue"; empty for the main version

	About *About // nil for canary versions

	switches *Switches // the parsed content; set only for the switch config
}

func (c *Copy) modified() time.Time { return time.UnixMilli(c.Modified).UTC() }

// Tag returns the client tag that the version targets, or "" if it is not a tag version.
func (c *Copy) Tag() string {
	tag, ok := strings.CutPrefix(c.Gray, persistence.TagPrefix)
	if !ok {
		return ""
	}
	return tag
}

// Item is an immutable snapshot of a config's main and canary versions.
type Item struct {
	Formal *Copy // the main version; nil if there are only canary versions
	grays  []grayEntry

	repair atomic.Pointer[repair] // the only field that changes, under the shard lock
}

type grayEntry struct {
	compiledRule
	storedRule string // the rule as stored
	*Copy
}

// GrayName returns the name of the canary version that a publish with the given tag or beta
// addresses writes, or "" for the main version.
func GrayName(tag, betaIPs string) string {
	switch {
	case !isBlank(betaIPs):
		return persistence.BetaName
	case !isBlank(tag):
		return persistence.TagPrefix + strings.TrimSpace(tag)
	default:
		return ""
	}
}

// Copy returns the named version of a config, or nil if it does not exist. An empty name selects
// the main version.
func (s *Service) Copy(k Key, gray string) *Copy {
	return s.cache.Get(k).copyNamed(gray)
}

// copyNamed returns the named version, or nil. An empty name selects the main version.
func (it *Item) copyNamed(gray string) *Copy {
	switch {
	case it == nil:
		return nil
	case gray == "":
		return it.Formal
	}
	c, _ := it.grayNamed(gray)
	return c
}

// MD5 returns the MD5 of the named version of a config, or "" if it does not exist.
func (s *Service) MD5(k Key, gray string) string {
	if c := s.Copy(k, gray); c != nil {
		return c.MD5
	}
	return ""
}

// View returns the version that client v receives: the first canary version whose rule matches, or
// else the main version, which may be nil.
func (it *Item) View(v Viewer) *Copy {
	if it == nil {
		return nil
	}
	if g := it.matchingGray(v); g != nil {
		return g
	}
	return it.mainFor(v.IP)
}

// matchingGray returns the first canary version whose rule matches v, or nil.
func (it *Item) matchingGray(v Viewer) *Copy {
	for i := range it.grays {
		if it.grays[i].matches(v) {
			return it.grays[i].Copy
		}
	}
	return nil
}

// MD5 returns the MD5 of the version that client v receives, or "" if there is no such version.
func (it *Item) MD5(v Viewer) string {
	if c := it.View(v); c != nil {
		return c.MD5
	}
	return ""
}

// withMainVersion returns a new item with the main version c. Canary versions inherit the main
// version's type, so they are replaced if the type changes.
func (it *Item) withMainVersion(c *Copy) *Item {
	n := &Item{Formal: c}
	if it == nil {
		return n
	}
	n.grays = it.grays
	if len(n.grays) > 0 && (it.Formal == nil || it.Formal.Type != c.Type) {
		n.grays = slices.Clone(n.grays)
		for i := range n.grays {
			n.grays[i].Copy = n.grays[i].withType(c.Type)
		}
	}
	return n
}

func (c *Copy) withType(t string) *Copy {
	return &Copy{
		Size: c.Size, MD5: c.MD5, EncryptedKey: c.EncryptedKey, Type: t, Modified: c.Modified, Gray: c.Gray, switches: c.switches,
	}
}

// withGray returns a new item in which g is added, or replaces the canary version with the same
// name.
func (it *Item) withGray(g grayEntry) *Item {
	n := &Item{}
	if it != nil {
		n.Formal = it.Formal
		n.grays = slices.DeleteFunc(slices.Clone(it.grays), func(x grayEntry) bool { return x.Gray == g.Gray })
	}
	if n.Formal != nil {
		g.Type = n.Formal.Type
	}
	n.grays = append(n.grays, g)
	slices.SortFunc(n.grays, func(a, b grayEntry) int {
		return cmp.Or(cmp.Compare(b.priority, a.priority), cmp.Compare(a.Gray, b.Gray))
	})
	return n
}

// withoutGray returns a new item without the named canary version, or nil if no version remains.
func (it *Item) withoutGray(name string) *Item {
	if it == nil {
		return nil
	}
	n := &Item{Formal: it.Formal}
	n.grays = slices.DeleteFunc(slices.Clone(it.grays), func(x grayEntry) bool { return x.Gray == name })
	if n.Formal == nil && len(n.grays) == 0 {
		return nil
	}
	return n
}

// grayNamed returns the named canary version and its stored rule, or nil and "" if it does not
// exist.
func (it *Item) grayNamed(name string) (*Copy, string) {
	if it == nil {
		return nil, ""
	}
	for i := range it.grays {
		if it.grays[i].Gray == name {
			return it.grays[i].Copy, it.grays[i].storedRule
		}
	}
	return nil, ""
}

// sameContent reports whether two items have the same content and rules, so that every client
// receives the same content from both.
func sameContent(a, b *Item) bool {
	if a == nil || b == nil {
		return a == b
	}
	return slices.EqualFunc(a.grays, b.grays, func(x, y grayEntry) bool { return x.Gray == y.Gray && x.MD5 == y.MD5 && x.storedRule == y.storedRule }) &&
		(a.Formal == nil) == (b.Formal == nil) && (a.Formal == nil || a.Formal.MD5 == b.Formal.MD5)
}

// MaxSize returns the size in bytes of the config's largest version. The item may be nil.
func (it *Item) MaxSize() (size int) {
	if it == nil {
		return 0
	}
	if it.Formal != nil {
		size = it.Formal.Size
	}
	for i := range it.grays {
		size = max(size, it.grays[i].Size)
	}
	return size
}
