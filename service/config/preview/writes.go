package preview

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"github.com/pharos-registry/pharos/service/config"
	"github.com/pharos-registry/pharos/service/config/changerequest"
)

// versionID identifies the main version of a config, or one of its canary versions.
type versionID struct {
	key     config.Key
	rollout string
}

// plannedWrites collects the config writes of a dry plan. Unlike a change request, it can span
// namespaces and has no limit on the number of configs.
type plannedWrites struct {
	configs *config.Service
	changes map[versionID]*changerequest.Change
	omitted map[config.Key]bool // configs whose content was dropped to limit memory
	size    int
}

func (p *plannedWrites) record(ctx context.Context, w *config.Write) error {
	id := versionID{w.Key, w.Gray}
	c, err := changerequest.ChangeOf(ctx, p.configs, w, p.changes[id])
	if err != nil {
		return err
	}
	if c.IsNoop() {
		delete(p.changes, id)
		return nil
	}
	p.size += len(c.Before.Content) + len(c.After.Content)
	if p.size > maxPreviewBytes {
		omitContent(&c.Before)
		omitContent(&c.After)
		p.omitted[w.Key] = true
	}
	p.changes[id] = c
	return nil
}

// omitContent replaces the content with its digest, which still distinguishes versions.
func omitContent(v *changerequest.Version) {
	if v.Exists() {
		v.MD5 = v.Digest()
		v.Content = v.MD5
	}
}

// byConfig groups the changes by config, in the order of their names.
func (p *plannedWrites) byConfig() (all []*configChange) {
	for _, id := range slices.SortedFunc(maps.Keys(p.changes), func(a, b versionID) int {
		return cmp.Or(cmp.Compare(a.key.Tenant, b.key.Tenant), cmp.Compare(a.key.Group, b.key.Group), cmp.Compare(a.key.DataID, b.key.DataID), cmp.Compare(a.rollout, b.rollout))
	}) {
		if len(all) == 0 || all[len(all)-1].key != id.key {
			all = append(all, &configChange{key: id.key, before: map[string]changerequest.Version{}, omitted: p.omitted[id.key]})
		}
		c := all[len(all)-1]
		c.changes = append(c.changes, p.changes[id])
		c.before[id.rollout] = p.changes[id].Before
	}
	return all
}
