package bulk

import (
	"context"
	"slices"
	"strings"

	"github.com/pharos-registry/pharos/persistence/textutil"
	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/config"
)

// configMetadata is the editable metadata of a config.
type configMetadata struct {
	Type string   `json:"type"`
	App  string   `json:"appName"`
	Desc string   `json:"desc"`
	Tags []string `json:"tags"`
}

func newConfigMetadata(kind, app, desc, tags string) configMetadata {
	return configMetadata{kind, app, desc, append([]string{}, service.Items(tags)...)}
}

// equal reports whether l and m are equal. It ignores the order of tags, which the database does
// not preserve.
func (l configMetadata) equal(m configMetadata) bool {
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
func (r *Relabel) applyTo(l configMetadata) configMetadata {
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
	md5           string         // the expected digest of the content; planning sets it to the current digest, except in an undo
	before, after configMetadata // set during planning
	isUndo        bool           // if set, the after field holds the earlier metadata, which is restored as is
}

// LabelConfig returns an action that changes the metadata of a config. md5 is the digest that the
// user saw, or empty. If the config has a different digest when the action is planned, the plan
// warns about that and changes the current version.
func LabelConfig(k config.Key, change Relabel, md5 string) Act {
	return &relabelConfig{key: k, change: change, md5: md5}
}

func (r *relabelConfig) auditRecord() Record {
	return Record{Resource: auth.Config, Names: configAuditParams(r.key), Before: r.md5, After: r.md5}
}

func (r *relabelConfig) authorize(_ context.Context, _ *Acts, _ *Actor, check permissionFunc) error {
	return check(config.Resource(r.key), auth.Write)
}

func (r *relabelConfig) plan(p *planner) Item {
	it := Item{Target: configTargetOf(r.key), Effect: Update}
	x := p.config.Cache().Get(r.key)
	if x == nil || x.Formal == nil || x.Formal.About == nil {
		it.Effect, it.Warnings = None, []Warning{newWarning("missing")}
		return it
	}
	seen := newConfigMetadata(x.Formal.Type, x.Formal.About.AppName, x.Formal.About.Desc, x.Formal.About.Tags)
	switch {
	case !r.isUndo:
		r.before, r.after = seen, r.change.applyTo(seen)
	case !r.before.equal(seen) || r.md5 != x.Formal.MD5:
		it.Warnings = append(it.Warnings, newWarning("changed")) // the action will fail with a conflict
	}
	if !r.isUndo {
		if r.md5 != "" && r.md5 != x.Formal.MD5 {
			it.Warnings = append(it.Warnings, newWarning("changed"))
		}
		r.md5 = x.Formal.MD5
	}
	joined := strings.Join(r.after.Tags, ",")
	switch {
	case seen.equal(r.after):
		it.Effect, it.Warnings = None, []Warning{newWarning("same")}
	case (&config.Publish{Tags: &joined}).CheckAbout() != nil:
		it.Effect, it.Warnings = None, []Warning{newWarning("tags_full")}
	}
	if p.actor.Viewer.Sees(config.Resource(r.key)) {
		it.Before, it.After = seen, r.after
	}
	return it
}

func (r *relabelConfig) execute(ctx context.Context, s *Acts, actor *Actor) (Act, error) {
	row, err := s.config.Detail(ctx, r.key)
	switch {
	case err != nil:
		return nil, err
	case row == nil || row.MD5 != r.md5 || !r.before.equal(newConfigMetadata(textutil.Deref(row.Type), row.AppName, textutil.Deref(row.Desc), textutil.Deref(row.Tags))):
		return nil, errStale()
	}
	tags := strings.Join(r.after.Tags, ",")
	if r.after.Type != r.before.Type { // otherwise, NULL stays NULL
		row.Type = &r.after.Type
	}
	err = s.config.Publish(ctx, config.Publish{
		Key: r.key, Content: row.Content, EncryptedKey: row.EncryptedDataKey, AppName: &r.after.App, Type: row.Type, ExactType: true, Desc: &r.after.Desc, Tags: &tags,
		Use: row.Use, Effect: row.Effect, Schema: row.Schema, CASMD5: r.md5, Present: true, By: actor.By,
	})
	return &relabelConfig{key: r.key, md5: r.md5, before: r.after, after: r.before, isUndo: true}, err
}
