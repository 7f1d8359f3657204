package bulk

import (
	"cmp"
	"context"
	"strconv"
	"strings"

	"github.com/pharos-registry/pharos/persistence/textutil"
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
	if !p.actor.Viewer.Sees(config.Resource(k)) {
		return nil
	}
	if n := p.listenerCounts[k]; n > 0 {
		out = append(out, newWarning("listened", "n", strconv.Itoa(n)))
	}
	if n := len(p.config.Cache().Get(k).Grays()); n > 0 {
		out = append(out, newWarning("gray", "n", strconv.Itoa(n)))
	}
	return out
}

func configAuditParams(k config.Key) map[string]string {
	return map[string]string{"namespaceId": service.NamespaceID(k.Tenant), "groupName": k.Group, "dataId": k.DataID}
}

// deleteConfig deletes a config if it still has the digest that was seen during planning.
type deleteConfig struct {
	key config.Key
	md5 string
}

// RemoveConfig returns an action that deletes a config. md5 is the digest that the user saw, or
// empty. If the config has a different digest when the action is planned, the plan warns about that
// and deletes the current version.
func RemoveConfig(k config.Key, md5 string) Act { return &deleteConfig{k, md5} }

func (d *deleteConfig) auditRecord() Record {
	return Record{Resource: auth.Config, Names: configAuditParams(d.key), Before: d.md5}
}

func (d *deleteConfig) authorize(_ context.Context, _ *Acts, _ *Actor, check permissionFunc) error {
	return check(config.Resource(d.key), auth.Write)
}

func (d *deleteConfig) plan(p *planner) Item {
	currentMD5 := p.config.MD5(d.key, "")
	it := Item{Target: configTargetOf(d.key), Effect: Delete, Before: p.configState(d.key)}
	switch {
	case currentMD5 == "":
		it.Effect, it.Warnings = None, []Warning{newWarning("missing")}
		return it
	case d.md5 == "":
		d.md5 = currentMD5
	case d.md5 != currentMD5:
		it.Warnings = append(it.Warnings, newWarning("changed"))
		d.md5 = currentMD5
	}
	it.Warnings = append(it.Warnings, p.usageWarnings(d.key)...)
	return it
}

func (d *deleteConfig) execute(ctx context.Context, s *Acts, actor *Actor) (Act, error) {
	previous, err := s.config.Detail(ctx, d.key)
	switch {
	case err != nil:
		return nil, err
	case previous == nil || previous.MD5 != d.md5:
		return nil, errStale()
	}
	if err := s.config.RemoveExactly(ctx, d.key, d.md5, actor.By); err != nil {
		return nil, err
	}
	return newRestoreConfig(previous, ""), nil
}

// restoreConfig republishes a config, including its metadata, as it was before it was deleted or
// replaced. It reads the content from the config history.
type restoreConfig struct {
	previous    config.Row // the config row to restore, without its content
	size        int
	expectedMD5 string // the expected current digest; empty if the config must not exist
}

func newRestoreConfig(previous *config.Row, expectedMD5 string) *restoreConfig {
	b := &restoreConfig{previous: *previous, size: len(previous.Content), expectedMD5: expectedMD5}
	b.previous.Content = ""
	return b
}

func (r *restoreConfig) auditRecord() Record {
	return Record{Resource: auth.Config, Names: configAuditParams(r.previous.ConfigKey), Before: r.expectedMD5, After: r.previous.MD5}
}

func (r *restoreConfig) authorize(_ context.Context, _ *Acts, _ *Actor, check permissionFunc) error {
	return check(config.Resource(r.previous.ConfigKey), auth.Write)
}

func (r *restoreConfig) plan(p *planner) Item {
	k := r.previous.ConfigKey
	it := Item{Target: configTargetOf(k), Effect: Create, Before: p.configState(k), Warnings: p.usageWarnings(k)}
	if r.expectedMD5 != "" {
		it.Effect = Update
	}
	if p.actor.Viewer.Sees(config.Resource(k)) {
		it.After = configState{r.previous.MD5, textutil.Deref(r.previous.Type), r.size}
	}
	if p.config.MD5(k, "") != r.expectedMD5 {
		it.Warnings = append(it.Warnings, newWarning("changed")) // the action will fail with a conflict, because later changes are never overwritten
	}
	return it
}

// loadContent reads the config's previous content and encrypted data key from the config history.
func (r *restoreConfig) loadContent(ctx context.Context, s *Acts) (content, key string, err error) {
	const maxVersions = 50 // the version to restore is expected among the most recent ones
	page, err := s.config.History(ctx, r.previous.ConfigKey, 1, maxVersions)
	if err != nil {
		return "", "", err
	}
	for i := range page.Items {
		h := &page.Items[i]
		// The row of a deletion or an update holds the content that it replaced.
		if op := strings.TrimSpace(h.Op); h.MD5 != r.previous.MD5 || h.PublishType == "gray" || (op != "D" && op != "U") {
			continue
		}
		full, err := s.config.Version(ctx, r.previous.ConfigKey, h.NID)
		if err != nil {
			return "", "", err
		}
		if full != nil && full.MD5 == r.previous.MD5 {
			return full.Content, full.EncryptedDataKey, nil
		}
	}
	return "", "", service.Errorf(service.NotFound, "the previous content is no longer in the config history").Because("version_missing")
}

func (r *restoreConfig) execute(ctx context.Context, s *Acts, actor *Actor) (Act, error) {
	content, key, err := r.loadContent(ctx, s)
	if err != nil {
		return nil, err
	}
	p := config.Copied(&r.previous, r.previous.ConfigKey, actor.By)
	p.Content, p.EncryptedKey = content, key
	return s.replaceConfig(ctx, p, r.expectedMD5)
}

// replaceConfig publishes p if the config's digest is expectedMD5, and returns the inverse action.
// An empty expectedMD5 means that the config must not exist.
func (a *Acts) replaceConfig(ctx context.Context, p config.Publish, expectedMD5 string) (Act, error) {
	previous, err := a.config.Detail(ctx, p.Key)
	mustExist := expectedMD5 != ""
	switch {
	case err != nil:
		return nil, err
	case !mustExist && previous != nil, mustExist && (previous == nil || previous.MD5 != expectedMD5):
		return nil, errStale()
	}
	p.Present, p.Absent = mustExist, !mustExist
	p.CASMD5 = expectedMD5
	if err := a.config.Publish(ctx, p); err != nil {
		return nil, err
	}
	newMD5 := config.Digest(p.Content)
	if previous == nil {
		return &deleteConfig{p.Key, newMD5}, nil
	}
	return newRestoreConfig(previous, newMD5), nil
}

// copyConfig copies a config, including its metadata.
type copyConfig struct {
	from, to    config.Key
	md5         string // the source's digest
	expectedMD5 string // the destination's digest; empty if it does not exist
	overwrite   bool
}

// CopyConfig returns an action that copies a config. It replaces an existing config only if
// overwrite is set.
func CopyConfig(from, to config.Key, overwrite bool) Act {
	return &copyConfig{from: from, to: to, overwrite: overwrite}
}

func (c *copyConfig) auditRecord() Record {
	names := configAuditParams(c.to)
	names["from"] = config.GroupKey(c.from)
	return Record{Resource: auth.Config, Names: names, Before: c.expectedMD5, After: c.md5}
}

func (c *copyConfig) authorize(ctx context.Context, s *Acts, actor *Actor, check permissionFunc) error {
	if err := actor.Secrets.MayCopy(ctx, s.config, c.from, check); err != nil {
		return err
	}
	return check(config.Resource(c.to), auth.Write)
}

func (c *copyConfig) plan(p *planner) Item {
	source, target := p.config.Copy(c.from, ""), p.config.Copy(c.to, "")
	c.md5, c.expectedMD5 = cmp.Or(source, &config.Copy{}).MD5, cmp.Or(target, &config.Copy{}).MD5
	it := Item{Target: configTargetOf(c.to), Effect: Create, Before: p.configState(c.to), After: p.configState(c.from)}
	switch {
	case c.md5 == "":
		it.Effect, it.Warnings = None, []Warning{newWarning("missing")}
	case target != nil && target.Matches(source.MD5, source.Attributes()):
		it.Effect, it.Warnings = None, []Warning{newWarning("same")}
	case c.expectedMD5 != "" && !c.overwrite:
		it.Effect, it.Warnings = None, []Warning{newWarning("exists")}
	case c.expectedMD5 != "":
		it.Effect, it.Warnings = Update, p.usageWarnings(c.to)
	}
	return it
}

func (c *copyConfig) execute(ctx context.Context, s *Acts, actor *Actor) (Act, error) {
	r, err := s.config.Detail(ctx, c.from)
	switch {
	case err != nil:
		return nil, err
	case r == nil || r.MD5 != c.md5:
		return nil, errStale()
	}
	return s.replaceConfig(ctx, config.Copied(r, c.to, actor.By), c.expectedMD5)
}
