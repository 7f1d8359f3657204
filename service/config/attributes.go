package config

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/pharos-registry/pharos/persistence/textutil"
	"github.com/pharos-registry/pharos/service"
)

// Attributes are the parts of a config, other than its content, that a user edits. Clone, import,
// compare and the history all compare them with ChangesTo.
type Attributes struct {
	Type, App, Desc string
	Tags            string // comma-separated
}

// Attributes returns the attributes of a main version.
func (c *Copy) Attributes() Attributes {
	about := cmp.Or(c.About, &About{})
	return Attributes{c.Type, about.AppName, about.Desc, about.Tags}
}

// ChangesTo returns the attributes that have another value in next. A missing type counts as text.
// It ignores the order of tags and the spaces around a value, which not every table preserves.
func (a Attributes) ChangesTo(next Attributes) (changes []service.AttributeChange) {
	add := func(name, before, after string) {
		if before, after := strings.TrimSpace(before), strings.TrimSpace(after); before != after {
			changes = append(changes, service.AttributeChange{Name: name, Before: before, After: after})
		}
	}
	add("type", cmp.Or(a.Type, defaultType), cmp.Or(next.Type, defaultType))
	add("appName", a.App, next.App)
	add("tags", sortedTags(a.Tags), sortedTags(next.Tags))
	add("desc", a.Desc, next.Desc)
	return changes
}

func sortedTags(tags string) string {
	return strings.Join(slices.Compact(slices.Sorted(slices.Values(service.Items(tags)))), ",")
}

// Matches reports whether a main version has the given content digest and attributes.
func (c *Copy) Matches(md5 string, a Attributes) bool {
	return c.MD5 == md5 && len(c.Attributes().ChangesTo(a)) == 0
}

// attributesOver returns the attributes that a config has after p, which must not be Whole.
func (p *Publish) attributesOver(current Attributes) Attributes {
	next := Attributes{*cmp.Or(p.Type, &current.Type), *cmp.Or(p.AppName, &current.App), *cmp.Or(p.Desc, &current.Desc), *cmp.Or(p.Tags, &current.Tags)}
	if next.Type != current.Type && !p.ExactType && !knownTypes[next.Type] { // as in Service.Publish
		next.Type = defaultType
	}
	return next
}

// replacedAttributes returns the attributes that the history row h replaced.
func replacedAttributes(h *HistoryRow) Attributes {
	n := parseExtInfo(h.ExtInfo)
	return Attributes{textutil.Deref(n.Type), h.AppName, textutil.Deref(n.Desc), textutil.Deref(n.Tags)}
}

// AttributesChangedBy returns the attributes that the history row h changed, if h is an update that
// left the content as it was. For other updates it returns nil, because their result cannot be told
// from that of a later Describe, which writes no history row.
func (s *Service) AttributesChangedBy(ctx context.Context, h *HistoryRow) ([]service.AttributeChange, error) {
	if strings.TrimSpace(h.Op) != "U" || h.PublishType == "gray" || h.ExtInfo == nil { // Nacos before 2.5 records no attributes
		return nil, nil
	}
	current := s.Copy(h.ConfigKey, "") // read first: a publish in between then adds the next row
	switch next, err := s.db.HistoryNext(ctx, *h); {
	case err != nil:
		return nil, service.Stored(err)
	case next != nil && next.MD5 == h.MD5 && next.ExtInfo != nil:
		return replacedAttributes(h).ChangesTo(replacedAttributes(next)), nil
	case next == nil && current != nil && current.MD5 == h.MD5:
		return replacedAttributes(h).ChangesTo(current.Attributes()), nil
	}
	return nil, nil
}
