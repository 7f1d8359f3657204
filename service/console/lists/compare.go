package lists

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/base/peers"
	"github.com/pharos-registry/pharos/service/config"
	"github.com/pharos-registry/pharos/service/config/keypaths"
	"github.com/pharos-registry/pharos/service/config/mask"
)

// Comparison limits: configs per namespace, bytes parsed per response, and keys listed per config
// in each of the added, removed and changed lists.
const (
	maxComparedConfigs = 100_000
	maxComparedBytes   = 8 << 20
	maxKeysListed      = 50
)

// States of a config name in a comparison of two namespaces.
const (
	OnlyLeft  = "left"
	OnlyRight = "right"
	Different = "different"
	Same      = "same"
)

// stateSortOrder maps every valid state to its sort key.
//
//nolint:gochecknoglobals // read-only table
var stateSortOrder = map[string]int{Different: 0, OnlyLeft: 1, OnlyRight: 2, Same: 3}

// Comparing is a comparison query. It selects the two namespaces and the rows to return.
type Comparing struct {
	Left, Right        string // namespaces; "" is the public namespace
	Any, Group, DataID service.Search
	States             []string
	From, To           int // row range; To is exclusive
}

// Check returns an error if a state is unknown or the two namespaces are the same.
func (c *Comparing) Check() error {
	for _, s := range c.States {
		if _, ok := stateSortOrder[s]; !ok {
			return service.Errorf(service.BadParam, "state must be one or more of different, left, right, same").Because("not_a_choice").At("state")
		}
	}
	if c.Left == c.Right {
		return service.Errorf(service.BadParam, "left and right must be different namespaces").Because("same_namespace").At("right")
	}
	return nil
}

// Side is a config on one side of a comparison.
type Side struct {
	ID        string `json:"id"`
	MD5       string `json:"md5"`
	Type      string `json:"type"`
	Size      int    `json:"size"`
	Modified  int64  `json:"modified"`
	User      string `json:"user"`
	Listeners int    `json:"listeners"`
	May       string `json:"may"`                 // the viewer's permissions on the config
	Gray      string `json:"grayNames,omitempty"` // comma-separated names of its canary versions
}

// Pair is a config name and its config in each of two namespaces.
type Pair struct {
	Group  string `json:"groupName"`
	DataID string `json:"dataId"`
	Left   *Side  `json:"left"`
	Right  *Side  `json:"right"`
	*KeyChanges

	Attributes []service.AttributeChange `json:"attributes,omitempty"` // changes from the left config to the right config

	State   string `json:"-"`
	configs [2]*config.Found
}

// KeyChanges lists the keys that were added, removed or changed from the left config to the right
// config.
type KeyChanges struct {
	Semantic bool      `json:"semantic"` // false if the configs were not compared by key
	Added    []string  `json:"keysAdded"`
	Removed  []string  `json:"keysRemoved"`
	Changed  []string  `json:"keysChanged"`
	Counts   KeyCounts `json:"counts"` // includes keys omitted from the lists
	Masked   bool      `json:"masked"` // secrets were masked and not compared
}

// KeyCounts counts added, removed and changed keys.
type KeyCounts struct {
	Added   int `json:"added"`
	Removed int `json:"removed"`
	Changed int `json:"changed"`
}

// Comparison is the result of a comparison.
type Comparison struct {
	Pairs  []*Pair // the requested rows
	Counts map[string]int
	Total  int // number of rows in the requested states
	Nodes  []peers.Answer
}

// Compare compares two namespaces. A config that the user may not read counts as missing.
func (c Configs) Compare(ctx context.Context, viewer auth.Viewer, secrets mask.Viewer, query *Comparing) (*Comparison, error) {
	rows, err := c.pairConfigs(viewer, query)
	if err != nil {
		return nil, err
	}
	out := &Comparison{Counts: map[string]int{OnlyLeft: 0, OnlyRight: 0, Different: 0, Same: 0}, Nodes: []peers.Answer{}}
	for _, r := range rows {
		out.Counts[r.State]++
	}
	rows = slices.DeleteFunc(rows, func(r *Pair) bool { return !slices.Contains(query.States, r.State) })
	out.Total = len(rows)
	out.Pairs = service.Window(rows, query.From, query.To, func(x, y *Pair) int {
		return cmp.Or(cmp.Compare(stateSortOrder[x.State], stateSortOrder[y.State]), cmp.Compare(x.DataID, y.DataID), cmp.Compare(x.Group, y.Group))
	})
	c.fillPairs(ctx, viewer, secrets, query.Right, out)
	return out, nil
}

// pairConfigs matches the configs of two namespaces by group and data ID. The result is unsorted.
func (c Configs) pairConfigs(viewer auth.Viewer, query *Comparing) ([]*Pair, error) {
	type name struct{ group, dataID string }
	all := map[name]*Pair{}
	for side, tenant := range []string{query.Left, query.Right} {
		found := c.Config.Configs(&tenant)
		if len(found) > maxComparedConfigs {
			return nil, service.Errorf(service.TooLarge, "cannot compare a namespace that has more than %d configs", maxComparedConfigs).
				Because("compare_too_large", "limit", maxComparedConfigs)
		}
		for i := range found {
			k := found[i].Key
			if !query.DataID.Match(k.DataID) || !query.Group.Match(k.Group) || (!query.Any.Match(k.DataID) && !query.Any.Match(k.Group)) || !viewer.Sees(config.Resource(*k)) {
				continue
			}
			n := name{k.Group, k.DataID}
			if all[n] == nil {
				all[n] = &Pair{Group: k.Group, DataID: k.DataID}
			}
			all[n].configs[side] = &found[i]
		}
	}
	for _, r := range all {
		r.State = pairState(r.configs[0], r.configs[1])
	}
	return slices.Collect(maps.Values(all)), nil
}

func pairState(left, right *config.Found) string {
	switch {
	case right == nil:
		return OnlyLeft
	case left == nil:
		return OnlyRight
	case left.Item.Formal.Matches(right.Item.Formal.MD5, right.Item.Formal.Attributes()) && maps.Equal(canaryDigests(left), canaryDigests(right)):
		return Same
	default:
		return Different
	}
}

// canaryDigests returns the MD5 of each canary version of a config, keyed by name. Rollout rules
// are not compared, because addresses are specific to one environment.
func canaryDigests(x *config.Found) map[string]string {
	if !x.Gray() {
		return nil
	}
	digests := map[string]string{}
	for _, g := range x.Item.Grays() {
		digests[g.Name] = g.MD5
	}
	return digests
}

// fillPairs sets the config details, listener counts and key changes of each row. The right-hand
// configs are in tenant.
func (c Configs) fillPairs(ctx context.Context, viewer auth.Viewer, secrets mask.Viewer, tenant string, out *Comparison) {
	keys := []config.Key{}
	for _, r := range out.Pairs {
		for _, x := range r.configs {
			if x != nil {
				keys = append(keys, *x.Key)
			}
		}
	}
	n := c.Listeners.CountsOf(keys)
	if len(keys) > 0 { // with no keys, AddOthers would count the whole namespace
		out.Nodes = c.Listeners.AddOthers(ctx, n, tenant, keys)
	}
	side := func(x *config.Found) *Side {
		if x == nil {
			return nil
		}
		v, about, gray := x.Item.Formal, x.About(), strings.Join(slices.Sorted(maps.Keys(canaryDigests(x))), ",")
		return &Side{strconv.FormatInt(about.ID, 10), v.MD5, v.Type, v.Size, v.Modified, about.User, n.All[*x.Key], viewer.Rights(config.Resource(*x.Key)), gray}
	}
	budget := maxComparedBytes
	for _, r := range out.Pairs {
		r.Left, r.Right = side(r.configs[0]), side(r.configs[1])
		if r.State == Different {
			r.KeyChanges = c.keyChanges(ctx, secrets, r.configs[0], r.configs[1], &budget)
			r.Attributes = r.configs[0].Item.Formal.Attributes().ChangesTo(r.configs[1].Item.Formal.Attributes())
		}
	}
}

// keyChanges compares two configs by key, and subtracts their size in bytes from budget. The result
// is not Semantic if the configs are encrypted, differ in format, cannot be read or parsed, or are
// too large. If the user may not see the secrets of one config, secrets are masked in both, so that
// the user cannot guess a secret by writing candidates into the other config.
func (c Configs) keyChanges(ctx context.Context, secrets mask.Viewer, left, right *config.Found, budget *int) *KeyChanges {
	out := &KeyChanges{Added: []string{}, Removed: []string{}, Changed: []string{}}
	l, r := left.Item.Formal, right.Item.Formal
	format := keypaths.Format(l.Type, left.Key.DataID)
	if format == "" || format != keypaths.Format(r.Type, right.Key.DataID) || l.EncryptedKey != "" || r.EncryptedKey != "" || ctx.Err() != nil {
		return out
	}
	*budget -= l.Size + r.Size
	if *budget < 0 || max(l.Size, r.Size) > keypaths.MaxText {
		return out
	}
	before, after, ok := c.readContents(ctx, left, right)
	if !ok {
		return out
	}
	if secrets.Hides(*left.Key) || secrets.Hides(*right.Key) {
		b, f := secrets.Text(*left.Key, before), secrets.Text(*right.Key, after)
		before, after, out.Masked = b.Shown, f.Shown, len(b.Places)+len(f.Places) > 0
	}
	d, err := keypaths.Compare(format, before, after)
	if err != nil {
		return out
	}
	first := func(paths []string) []string { return append([]string{}, paths[:min(len(paths), maxKeysListed)]...) }
	out.Semantic, out.Counts = true, KeyCounts{len(d.Added), len(d.Removed), len(d.Changed)}
	out.Added, out.Removed, out.Changed = first(d.Added), first(d.Removed), first(d.Changed)
	return out
}

// readContents returns the content of two configs. It reports false if either cannot be read.
func (c Configs) readContents(ctx context.Context, left, right *config.Found) (before, after string, ok bool) {
	l, err := c.Config.Text(ctx, *left.Key, "")
	if err != nil || l == nil {
		return "", "", false
	}
	r, err := c.Config.Text(ctx, *right.Key, "")
	if err != nil || r == nil {
		return "", "", false
	}
	return string(l.Content), string(r.Content), true
}
