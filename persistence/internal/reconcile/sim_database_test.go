package reconcile

import (
	"cmp"
	"context"
	"maps"
	"slices"
)

const purgedMD5 = "d41d8cd98f00b204e9800998ecf8427e"

// memoryDB is the simulated database. The content of a version is its MD5. It implements Ledger.
// Clones share the configs and the history, which are therefore never modified in place.
type memoryDB struct {
	configs         map[Key]Version
	history         []historyRow
	lastID, lastNID int64
}

type historyRow struct {
	Row

	key Key
}

func (d *memoryDB) clone() *memoryDB {
	return &memoryDB{d.configs, slices.Clip(d.history), d.lastID, d.lastNID}
}

func (d *memoryDB) addRow(k Key, r Row, at int64) Mark {
	d.lastNID++
	r.Mark = Mark{NID: d.lastNID, At: at}
	d.history = append(d.history, historyRow{r, k})
	return r.Mark
}

func (d *memoryDB) end() Mark {
	if len(d.history) == 0 {
		return Mark{}
	}
	return d.history[len(d.history)-1].Mark
}

func (d *memoryDB) hasRow(m Mark) bool {
	return m.NID == 0 || slices.ContainsFunc(d.history, func(r historyRow) bool { return r.Mark == m })
}

// set changes a version without history. An empty content deletes it.
func (d *memoryDB) set(k Key, canary, content string, at int64) {
	v := d.configs[k]
	switch {
	case canary != "":
		v.Canaries = WithCanary(v.Canaries, Canary{Name: canary, MD5: content})
	case content == "":
		v = Version{}
	case !v.HasMain:
		d.lastID++
		v.HasMain, v.ID, v.Created = true, d.lastID, at
		fallthrough
	default:
		v.MD5, v.Modified = content, at
	}
	d.put(k, v)
}

func (d *memoryDB) put(k Key, v Version) {
	d.configs = maps.Clone(d.configs)
	d.configs[k] = v
	if !v.Exists() {
		delete(d.configs, k)
	}
}

// write changes a version as a server does, and returns its history row.
func (d *memoryDB) write(k Key, canary, content string, at int64) Mark {
	old := d.configs[k]
	row := Row{Op: Update, Canary: canary, MD5: old.md5Of(canary)}
	if row.MD5 == "" {
		row.Op, row.MD5 = Insert, content
	} else if content == "" {
		row.Op = Delete
	}
	if canary == "" && content == "" {
		for _, c := range old.Canaries {
			d.write(k, c.Name, "", at)
		}
	}
	d.set(k, canary, content, at)
	return d.addRow(k, row, at)
}

func (d *memoryDB) Rows(_ context.Context, keys []Key, p Position, verify bool) (map[Key][]Row, error) {
	all, byTime := map[Key][]Row{}, verify && !d.hasRow(p.End)
	for _, r := range d.history {
		if ((byTime && r.At >= p.End.At) || (!byTime && r.NID > p.End.NID)) && slices.Contains(keys, r.key) {
			all[r.key] = append(all[r.key], r.Row)
		}
	}
	return all, nil
}

func (d *memoryDB) Exist(_ context.Context, keys []Key) (map[Key]bool, error) {
	found := map[Key]bool{}
	for _, k := range keys {
		found[k] = d.configs[k].HasMain
	}
	return found, nil
}

func (d *memoryDB) HaveHistory(_ context.Context, keys []Key) (map[Key]bool, error) {
	found := map[Key]bool{}
	for _, r := range d.history {
		found[r.key] = slices.Contains(keys, r.key)
	}
	return found, nil
}

func (d *memoryDB) describeHistory(anchor Mark) *History {
	h := &History{Intact: d.hasRow(anchor), Next: d.lastNID + 1}
	for _, r := range d.history {
		h.First = cmp.Or(h.First, r.Mark)
		if r.NID <= anchor.NID && r.At <= anchor.At {
			h.Reached = r.NID
		}
		if r.NID == anchor.NID && !h.Intact {
			h.Next = r.NID
		}
	}
	return h
}

// connection implements Database. Other tasks run before and after each read.
type connection struct{ *process }

type snapshotKey struct{}

func (c connection) read(ctx context.Context) (*memoryDB, error) {
	if d, ok := ctx.Value(snapshotKey{}).(*memoryDB); ok {
		return d, nil
	}
	c.sim.yield()
	return c.sim.db.clone(), c.roundTrip()
}

func (c connection) Snapshot(ctx context.Context, read func(context.Context) error) error {
	d, err := c.read(ctx)
	if err != nil {
		return err
	}
	return cmp.Or(read(context.WithValue(ctx, snapshotKey{}, d)), c.roundTrip())
}

func (c connection) Rows(ctx context.Context, keys []Key, p Position, verify bool) (map[Key][]Row, error) {
	d, err := c.read(ctx)
	if err != nil {
		return nil, err
	}
	return d.Rows(ctx, keys, p, verify)
}

func (c connection) Configs(ctx context.Context, keys []Key) (all []Config, _ error) {
	d, err := c.read(ctx)
	for _, k := range keys {
		all = append(all, Config{Key: k, Stored: d.configs[k], Content: d.configs[k]})
	}
	return all, err
}

func (c connection) Digests(ctx context.Context, _ []Key) (map[Key]Version, error) {
	d, err := c.read(ctx)
	return d.configs, err
}

func (c connection) KeysOf(ctx context.Context, ids []int64) ([]Key, error) {
	d, err := c.read(ctx)
	return slices.DeleteFunc(slices.Clone(c.sim.keys), func(k Key) bool { return !slices.Contains(ids, d.configs[k].ID) }), err
}

func (c connection) CompareNames(ctx context.Context, found Hints) error {
	d, err := c.read(ctx)
	for _, k := range c.sim.keys {
		if v := d.configs[k]; v.ID != c.tracker.Served(k).ID && (v.HasMain || !c.tracker.IsHeld(k)) {
			found[k] |= 0
		}
	}
	return err
}

func (c connection) History(ctx context.Context, anchor Mark, _ bool) (*History, error) {
	loading := c.seesDump
	d, err := c.read(ctx)
	h := d.describeHistory(anchor)
	h.Loading = loading
	return h, err
}
