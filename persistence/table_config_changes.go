package persistence

import (
	"context"
	"slices"
	"time"
)

// Shared reports whether the database is external, so that other processes may write to it.
func (d *DB) Shared() bool { return d.external != nil }

// Change identifies a history row and the config that it belongs to.
type Change struct {
	ConfigKey

	NID      int64 // the history row's ID
	Modified time.Time
}

// LastHistory returns the NID of the newest history row, or 0 if the history is empty.
func (d *DB) LastHistory(ctx context.Context) (nid int64, err error) {
	s, err := d.querier(liveOnly)
	if err != nil {
		return 0, err
	}
	_, err = s.queryRow(ctx, "SELECT COALESCE(MAX(nid), 0) FROM his_config_info", nil, &nid)
	return nid, err
}

// Digest identifies the state of a config and its canary versions, without their content.
type Digest struct {
	Formal bool   // the main version exists, not only canary versions
	MD5    string // digest of the main version; may be "" even if it exists
	Grays  map[string]GrayDigest
}

// GrayDigest identifies the state of a canary version.
type GrayDigest struct {
	MD5  string
	Rule string // the gray_rule column
}

// digestBatchSize is the number of configs that Digests reads per query.
const digestBatchSize = 100

// Digests returns the digests of the given configs, omitting those that do not exist. It never uses
// the local copy.
func (d *DB) Digests(ctx context.Context, keys []ConfigKey) (map[ConfigKey]Digest, error) {
	s, err := d.querier(liveOnly)
	if err != nil {
		return nil, err
	}
	out := make(map[ConfigKey]Digest, len(keys))
	for part := range slices.Chunk(keys, digestBatchSize) {
		cond, args := s.layout.matchKeys("c.", part)
		rows, err := s.configs(ctx, false, false, cond, args, "")
		if err != nil {
			return nil, err
		}
		for i := range rows {
			out[rows[i].ConfigKey] = Digest{Formal: true, MD5: rows[i].MD5}
		}
		grays, err := s.graysWithoutContent(ctx, func(l *layout) (string, []any) { return l.matchKeys("g.", part) })
		if err != nil {
			return nil, err
		}
		for i := range grays {
			g, dig := &grays[i], out[grays[i].ConfigKey]
			if dig.Grays == nil {
				dig.Grays = map[string]GrayDigest{}
			}
			dig.Grays[g.Name] = GrayDigest{g.MD5, g.Rule}
			out[g.ConfigKey] = dig
		}
	}
	return out, nil
}
