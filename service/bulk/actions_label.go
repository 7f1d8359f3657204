package bulk

import (
	"context"
	"slices"
	"strings"

	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/config"
)

// labels is the editable metadata of a config.
type labels struct {
	Type string   `json:"type"`
	App  string   `json:"appName"`
	Desc string   `json:"desc"`
	Tags []string `json:"tags"`
}

func labelsOf(kind, app, desc, tags string) labels {
	return labels{kind, app, desc, append([]string{}, service.Items(tags)...)}
}

// equal reports whether l and m are equal. It ignores the order of tags, which the database does
// not preserve.
func (l labels) equal(m labels) bool {
	return l.Type == m.Type && l.App == m.App && l.Desc == m.Desc && slices.Equal(slices.Sorted(slices.Values(l.Tags)), slices.Sorted(slices.Values(m.Tags)))
}

// Relabel is a change to config metadata. Nil fields are left unchanged.
type Relabel struct {
	Type, App, Desc *string
	Tags            []string // replaces the current tags
	Add, Remove     []string // tags to add and to remove
}

// Blank reports whether r changes nothing.
func (r *Relabel) Blank() bool {
	return r.Type == nil && r.App == nil && r.Desc == nil && r.Tags == nil && len(r.Add)+len(r.Remove) == 0
}

// applyTo returns l with the change applied.
func (r *Relabel) applyTo(l labels) labels {
	for p, v := range map[*string]*string{&l.Type: r.Type, &l.App: r.App, &l.Desc: r.Desc} {
		if v != nil {
			*p = *v
		}
	}
	tags := l.Tags
	if r.Tags != nil {
		tags = r.Tags
	}
	l.Tags = []string{}
	for _, t := range slices.Concat(tags, r.Add) {
		if !slices.Contains(r.Remove, t) && !slices.Contains(l.Tags, t) {
			l.Tags = append(l.Tags, t)
		}
	}
	return l
}

// relabelConfig changes the metadata of a config. The content is unchanged, so listeners are not
// notified.
type relabelConfig struct {
	key           config.Key
	change        Relabel
	md5           string // the content's digest; empty matches any version, until planning sets it
	before, after labels // set during planning
	isUndo        bool   // if set, the after field holds the earlier metadata, which is restored as is
}

// LabelConfig returns an action that changes the metadata of the config with the given digest. An
// empty digest matches any version.
func LabelConfig(k config.Key, change Relabel, md5 string) Act {
	return &relabelConfig{key: k, change: change, md5: md5}
}

func (l *relabelConfig) auditRecord() Record {
	return Record{Resource: auth.Config, Names: configNames(l.key), Before: l.md5, After: l.md5}
}

func (l *relabelConfig) authorize(_ context.Context, _ *Acts, _ *Actor, check permissionFunc) error {
	return check(config.Resource(l.key), auth.Write)
}

func (l *relabelConfig) plan(p *planner) Item {
	it := Item{Target: configTargetOf(l.key), Effect: Update}
	x := p.config.Cache().Get(l.key)
	if x == nil || x.Formal == nil || x.Formal.About == nil {
		it.Effect, it.Warnings = None, []Warning{warning("missing")}
		return it
	}
	seen := labelsOf(x.Formal.Type, x.Formal.About.AppName, x.Formal.About.Desc, x.Formal.About.Tags)
	switch {
	case !l.isUndo:
		l.before, l.after = seen, l.change.applyTo(seen)
	case !l.before.equal(seen) || l.md5 != x.Formal.MD5:
		it.Warnings = append(it.Warnings, warning("changed")) // it will fail with a conflict
	}
	if !l.isUndo {
		if l.md5 != "" && l.md5 != x.Formal.MD5 {
			it.Warnings = append(it.Warnings, warning("changed"))
		}
		l.md5 = x.Formal.MD5
	}
	joined := strings.Join(l.after.Tags, ",")
	switch {
	case seen.equal(l.after):
		it.Effect, it.Warnings = None, []Warning{warning("same")}
	case (&config.Publish{Tags: &joined}).CheckAbout() != nil:
		it.Effect, it.Warnings = None, []Warning{warning("tags_full")}
	}
	if p.actor.Viewer.Sees(config.Resource(l.key)) {
		it.Before, it.After = seen, l.after
	}
	return it
}

func (l *relabelConfig) execute(ctx context.Context, s *Acts, actor *Actor) (Act, error) {
	r, err := s.config.Detail(ctx, l.key)
	switch {
	case err != nil:
		return nil, err
	case r == nil || r.MD5 != l.md5 || !l.before.equal(labelsOf(deref(r.Type), r.AppName, deref(r.Desc), deref(r.Tags))):
		return nil, errStale()
	}
	tags := strings.Join(l.after.Tags, ",")
	err = s.config.Publish(ctx, config.Publish{
		Key: l.key, Content: r.Content, EncryptedKey: r.EncryptedDataKey, AppName: &l.after.App, Type: &l.after.Type, Desc: &l.after.Desc, Tags: &tags,
		Use: r.Use, Effect: r.Effect, Schema: r.Schema, CASMD5: l.md5, Present: true, By: actor.By,
	})
	return &relabelConfig{key: l.key, md5: l.md5, before: l.after, after: l.before, isUndo: true}, err
}
