package persistence

import (
	"context"
	"database/sql"
	"slices"
	"strings"
	"time"

	"github.com/pharos-registry/pharos/persistence/internal/limits"
	"github.com/pharos-registry/pharos/persistence/internal/reconcile"
	"github.com/pharos-registry/pharos/persistence/textutil"
)

// This file reads configs from the external database, and converts them for package reconcile, which
// detects changes by comparing summaries that have no content.

// Versions holds the main version and the canary versions of one config, including their content.
type Versions struct {
	Main  *ConfigInfo `json:"main,omitempty"`
	Grays []Gray      `json:"grays,omitempty"`

	orphans []reconcile.Canary // see addGrays
}

// Summary describes v without its content.
func (v Versions) Summary() (s reconcile.Version) {
	if c := v.Main; c != nil {
		s = reconcile.Version{
			HasMain: true, ID: c.ID, Created: c.Created.UnixMilli(), Modified: c.Modified.UnixMilli(), MD5: strings.Clone(c.MD5),
			Metadata: reconcile.Hash(c.AppName, c.EncryptedDataKey, textutil.Deref(c.Type), textutil.Deref(c.SrcUser), textutil.Deref(c.Desc), textutil.Deref(c.Use), textutil.Deref(c.Effect), textutil.Deref(c.Schema), textutil.Deref(c.Tags)),
		}
	}
	for i := range v.Grays {
		s.Canaries = withCanary(s.Canaries, &v.Grays[i])
	}
	return s
}

// ToConfig converts v to the form that package reconcile uses.
func (v Versions) ToConfig(k ConfigKey) reconcile.Config {
	return reconcile.Config{Key: reconcile.Key(k).Retained(), Stored: v.Summary(), Content: v, Orphans: v.orphans, Unreadable: v.Main != nil && v.Main.Err != nil}
}

func configKeys(keys []reconcile.Key) (all []ConfigKey) {
	for _, k := range keys {
		all = append(all, ConfigKey(k))
	}
	return all
}

// summary is like Versions.Summary, but has only the hashes and canary rules that a digest contains.
func (d Digest) summary() reconcile.Version {
	s := reconcile.Version{HasMain: d.Formal, MD5: d.MD5}
	for name, g := range d.Grays {
		s.Canaries = withCanary(s.Canaries, &Gray{Name: name, Rule: g.Rule, MD5: g.MD5})
	}
	return s
}

// Size returns the length of all content in bytes.
func (v Versions) Size() (n int) {
	if v.Main != nil {
		n = len(v.Main.Content)
	}
	for i := range v.Grays {
		n += len(v.Grays[i].Content)
	}
	return n
}

func withCanary(all []reconcile.Canary, g *Gray) []reconcile.Canary {
	return reconcile.WithCanary(all, reconcile.Canary{Name: g.Name, Rule: g.Rule, MD5: g.MD5})
}

// maxVersionBatchBytes limits the content of the main versions that one call of readVersions returns.
const maxVersionBatchBytes = 32 << 20

// readVersions reads the given configs. It returns errBatchFull if they are too large together.
func (d *DB) readVersions(ctx context.Context, keys []ConfigKey) (map[ConfigKey]Versions, error) {
	q, err := d.querier(liveOnly)
	if err != nil {
		return nil, err
	}
	all, size := map[ConfigKey]Versions{}, 0
	for part := range slices.Chunk(keys, limits.BatchRows) {
		cond, args := q.layout.matchKeys("c.", part)
		rows, err := q.mainVersions(ctx, cond, args, &size)
		if err != nil {
			return nil, err
		}
		for i := range rows {
			all[rows[i].ConfigKey] = Versions{Main: new(rows[i])} // a copy does not keep the batch in memory
		}
		if err := d.addGrays(ctx, part, all); err != nil {
			return nil, err
		}
	}
	return all, nil
}

// addGrays adds the canary versions of keys to all, except the orphans that a Nacos server leaves
// behind when it deletes a config.
func (d *DB) addGrays(ctx context.Context, keys []ConfigKey, all map[ConfigKey]Versions) error {
	grays, err := d.grays(ctx, liveOnly, func(l *layout) (string, []any) { return l.matchKeys("g.", keys) })
	for i := 0; i < len(grays) && err == nil; i++ {
		var removed time.Time
		g := &grays[i]
		v := all[g.ConfigKey]
		if v.Main == nil {
			removed, err = d.RemovedAt(ctx, g.ConfigKey)
		}
		if removed.After(g.Modified) {
			v.orphans = withCanary(v.orphans, g)
		} else {
			v.Grays = append(v.Grays, *g)
		}
		all[g.ConfigKey] = v
	}
	return err
}

// mainVersions reads the matching configs, and adds their length to size. It returns errBatchFull if size
// exceeds maxVersionBatchBytes before the last row.
func (q querier) mainVersions(ctx context.Context, cond string, args []any, size *int) ([]ConfigInfo, error) {
	const withContent, withTags = true, true
	from, conditionKeyword := q.layout.configSource()
	query := "SELECT " + q.layout.configCols(withContent, withTags) + from + conditionKeyword + cond
	rows, err := queryAll(ctx, q, query, args, func(r *sql.Rows, c *ConfigInfo) error {
		if *size > maxVersionBatchBytes {
			return errBatchFull
		}
		err := q.scanConfig(r, c)
		*size += len(c.Content)
		return err
	})
	if err != nil {
		return nil, err
	}
	return rows, q.addDataKeys(ctx, rows)
}
