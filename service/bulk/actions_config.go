package bulk

import (
	"context"
	"strconv"
	"strings"

	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/config"
)

// configTarget identifies the config that an action changes.
type configTarget struct {
	Kind      string `json:"kind"`
	Namespace string `json:"namespaceId"`
	Group     string `json:"groupName"`
	DataID    string `json:"dataId"`
}

func configTargetOf(k config.Key) configTarget {
	return configTarget{"config", service.NamespaceID(k.Tenant), k.Group, k.DataID}
}

// configState is the summary of a config that Item.Before and Item.After show.
type configState struct {
	MD5  string `json:"md5"`
	Type string `json:"type"`
	Size int    `json:"size"`
}

// configState returns the state of a config, or nil if it does not exist or the user may not read
// it.
func (p *planner) configState(k config.Key) any {
	c := p.config.Copy(k, "")
	if c == nil || !p.actor.Viewer.Sees(config.Resource(k)) {
		return nil
	}
	return configState{c.MD5, c.Type, c.Size}
}

// usageWarnings returns warnings if a config has listeners or rollouts.
func (p *planner) usageWarnings(k config.Key) (out []Warning) {
	if n := p.listenerCounts.All[k]; n > 0 {
		out = append(out, warning("listened", "n", strconv.Itoa(n)))
	}
	if n := len(p.config.Cache().Get(k).Grays()); n > 0 {
		out = append(out, warning("gray", "n", strconv.Itoa(n)))
	}
	return out
}

func configNames(k config.Key) map[string]string {
	return map[string]string{"namespaceId": service.NamespaceID(k.Tenant), "groupName": k.Group, "dataId": k.DataID}
}

// deleteConfig deletes a config if it still has the digest that was seen during planning.
type deleteConfig struct {
	key config.Key
	md5 string
}

// RemoveConfig returns an action that deletes the config with the given digest. An empty digest
// matches any version.
func RemoveConfig(k config.Key, md5 string) Act { return &deleteConfig{k, md5} }

func (r *deleteConfig) auditRecord() Record {
	return Record{Resource: auth.Config, Names: configNames(r.key), Before: r.md5}
}

func (r *deleteConfig) authorize(_ context.Context, _ *Acts, _ *Actor, check permissionFunc) error {
	return check(config.Resource(r.key), auth.Write)
}

func (r *deleteConfig) plan(p *planner) Item {
	now := p.config.MD5(r.key, "")
	it := Item{Target: configTargetOf(r.key), Effect: Delete, Before: p.configState(r.key)}
	switch {
	case now == "":
		it.Effect, it.Warnings = None, []Warning{warning("missing")}
		return it
	case r.md5 == "":
		r.md5 = now
	case r.md5 != now:
		it.Warnings = append(it.Warnings, warning("changed"))
		r.md5 = now
	}
	it.Warnings = append(it.Warnings, p.usageWarnings(r.key)...)
	return it
}

func (r *deleteConfig) execute(ctx context.Context, s *Acts, actor *Actor) (Act, error) {
	previous, err := s.config.Detail(ctx, r.key)
	switch {
	case err != nil:
		return nil, err
	case previous == nil || previous.MD5 != r.md5:
		return nil, errStale()
	}
	if err := s.config.RemoveExactly(ctx, r.key, r.md5, actor.By); err != nil {
		return nil, err
	}
	return newRestoreConfig(previous, ""), nil
}

// restoreConfig republishes a config, including its metadata, as it was before it was deleted or
// replaced. It reads the content from the config history.
type restoreConfig struct {
	previous config.Row // the config row to restore, without its content
	size     int
	expect   string // the expected current digest; empty if the config must not exist
}

func newRestoreConfig(previous *config.Row, expect string) *restoreConfig {
	b := &restoreConfig{previous: *previous, size: len(previous.Content), expect: expect}
	b.previous.Content = ""
	return b
}

func (b *restoreConfig) auditRecord() Record {
	return Record{Resource: auth.Config, Names: configNames(b.previous.ConfigKey), Before: b.expect, After: b.previous.MD5}
}

func (b *restoreConfig) authorize(_ context.Context, _ *Acts, _ *Actor, check permissionFunc) error {
	return check(config.Resource(b.previous.ConfigKey), auth.Write)
}

func (b *restoreConfig) plan(p *planner) Item {
	k := b.previous.ConfigKey
	it := Item{Target: configTargetOf(k), Effect: Create, Before: p.configState(k), Warnings: p.usageWarnings(k)}
	if b.expect != "" {
		it.Effect = Update
	}
	if p.actor.Viewer.Sees(config.Resource(k)) {
		it.After = configState{b.previous.MD5, deref(b.previous.Type), b.size}
	}
	if p.config.MD5(k, "") != b.expect {
		it.Warnings = append(it.Warnings, warning("changed")) // it will fail with a conflict, because later changes are never overwritten
	}
	return it
}

// loadContent reads the config's previous content and encrypted data key from the config history.
func (b *restoreConfig) loadContent(ctx context.Context, s *Acts) (content, key string, err error) {
	const maxVersions = 50 // the version is among the most recent ones
	page, err := s.config.History(ctx, b.previous.ConfigKey, 1, maxVersions)
	if err != nil {
		return "", "", err
	}
	for i := range page.Items {
		h := &page.Items[i]
		if op := strings.TrimSpace(h.Op); h.MD5 != b.previous.MD5 || h.PublishType == "gray" || op != "D" && op != "U" {
			continue
		}
		full, err := s.config.Version(ctx, b.previous.ConfigKey, h.NID)
		if err != nil {
			return "", "", err
		}
		if full != nil && full.MD5 == b.previous.MD5 {
			return full.Content, full.EncryptedDataKey, nil
		}
	}
	return "", "", service.Errorf(service.NotFound, "the previous content is no longer in the config history")
}

func (b *restoreConfig) execute(ctx context.Context, s *Acts, actor *Actor) (Act, error) {
	content, key, err := b.loadContent(ctx, s)
	if err != nil {
		return nil, err
	}
	p := config.Copied(&b.previous, b.previous.ConfigKey, actor.By)
	p.Content, p.EncryptedKey = content, key
	return s.replaceConfig(ctx, p, b.expect)
}

// replaceConfig publishes p if the config's digest is expectedMD5, and returns the inverse action.
// An empty expectedMD5 means that the config must not exist.
func (s *Acts) replaceConfig(ctx context.Context, p config.Publish, expect string) (Act, error) {
	previous, err := s.config.Detail(ctx, p.Key)
	switch {
	case err != nil:
		return nil, err
	case expect == "" && previous != nil, expect != "" && (previous == nil || previous.MD5 != expect):
		return nil, errStale()
	}
	p.Absent, p.CASMD5, p.Present = expect == "", expect, expect != ""
	if err := s.config.Publish(ctx, p); err != nil {
		return nil, err
	}
	now := config.Digest(p.Content)
	if previous == nil {
		return &deleteConfig{p.Key, now}, nil
	}
	return newRestoreConfig(previous, now), nil
}

// copyConfig copies a config, including its metadata.
type copyConfig struct {
	from, to  config.Key
	md5       string // the source's digest
	expect    string // the destination's digest; empty if it does not exist
	overwrite bool
}

// CopyConfig returns an action that copies a config. It replaces an existing config only if
// overwrite is set.
func CopyConfig(from, to config.Key, overwrite bool) Act {
	return &copyConfig{from: from, to: to, overwrite: overwrite}
}

func (d *copyConfig) auditRecord() Record {
	names := configNames(d.to)
	names["from"] = config.GroupKey(d.from)
	return Record{Resource: auth.Config, Names: names, Before: d.expect, After: d.md5}
}

func (d *copyConfig) authorize(ctx context.Context, s *Acts, actor *Actor, check permissionFunc) error {
	if err := actor.Secrets.MayCopy(ctx, s.config, d.from, check); err != nil {
		return err
	}
	return check(config.Resource(d.to), auth.Write)
}

func (d *copyConfig) plan(p *planner) Item {
	d.md5, d.expect = p.config.MD5(d.from, ""), p.config.MD5(d.to, "")
	it := Item{Target: configTargetOf(d.to), Effect: Create, Before: p.configState(d.to), After: p.configState(d.from)}
	switch {
	case d.md5 == "":
		it.Effect, it.Warnings = None, []Warning{warning("missing")}
	case d.md5 == d.expect:
		it.Effect, it.Warnings = None, []Warning{warning("same")}
	case d.expect != "" && !d.overwrite:
		it.Effect, it.Warnings = None, []Warning{warning("exists")}
	case d.expect != "":
		it.Effect, it.Warnings = Update, p.usageWarnings(d.to)
	}
	return it
}

func (d *copyConfig) execute(ctx context.Context, s *Acts, actor *Actor) (Act, error) {
	r, err := s.config.Detail(ctx, d.from)
	switch {
	case err != nil:
		return nil, err
	case r == nil || r.MD5 != d.md5:
		return nil, errStale()
	}
	return s.replaceConfig(ctx, config.Copied(r, d.to, actor.By), d.expect)
}

func deref(s *string) string {
	if s == nil {
		return ""
	}
	return *s
}
