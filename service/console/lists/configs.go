// Package lists filters, sorts and pages configs, instances and services for the console's tables
// and for bulk operations.
package lists

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/config"
	"github.com/pharos-registry/pharos/service/config/listeners"
	"github.com/pharos-registry/pharos/service/config/mask"
)

// Values of ConfigFilter.State.
const (
	ConfigGray     = "gray"     // has a canary version
	ConfigListened = "listened" // has listeners
	ConfigBehind   = "behind"   // has outdated listeners
)

// ConfigFilter selects configs. An empty field matches all configs.
type ConfigFilter struct {
	Any, DataID, Group, App, Desc, User service.Search // Any matches the data ID, group, app, description or tags
	Types, Tags                         []string
	Content                             []byte
	After                               int64 // earliest modification time in Unix ms
	State                               string
}

// Counted reports whether the filter needs listener counts from all nodes.
func (f *ConfigFilter) Counted() bool { return f.State == ConfigListened || f.State == ConfigBehind }

// isEmpty reports whether the filter matches all configs.
func (f *ConfigFilter) isEmpty() bool {
	return f.Any.Blank() && f.DataID.Blank() && f.Group.Blank() && f.App.Blank() && f.Desc.Blank() && f.User.Blank() &&
		len(f.Types)+len(f.Tags)+len(f.Content) == 0 && f.After <= 0 && f.State == ""
}

// matches reports whether a config passes the filter, ignoring Content. The most expensive
// comparisons come last.
func (f *ConfigFilter) matches(x config.Found, n listeners.Counts) bool {
	k, v, about := x.Key, x.Item.Formal, x.About()
	if !f.DataID.Match(k.DataID) || !f.Group.Match(k.Group) ||
		!f.App.Match(about.AppName) || !f.Desc.Match(about.Desc) || !f.User.Match(about.User) {
		return false
	}
	if len(f.Types) > 0 && !slices.Contains(f.Types, v.Type) {
		return false
	}
	if f.After > 0 && v.Modified < f.After {
		return false
	}
	if !hasAll(about.Tags, f.Tags) {
		return false
	}
	matchesAny := f.Any.Blank() || f.Any.Match(k.DataID) || f.Any.Match(k.Group) ||
		f.Any.Match(about.AppName) || f.Any.Match(about.Desc) || f.Any.Match(about.Tags)
	if !matchesAny {
		return false
	}
	switch f.State {
	case ConfigGray:
		return x.Gray()
	case ConfigListened:
		return n.All[*k] != 0
	case ConfigBehind:
		return n.Behind[*k] != 0
	default:
		return true
	}
}

// hasAll reports whether a comma-separated list contains every item in want.
func hasAll(list string, want []string) bool {
	if len(want) == 0 {
		return true
	}
	has := service.Items(list)
	return !slices.ContainsFunc(want, func(t string) bool { return !slices.Contains(has, t) })
}

// Configs searches and compares configs.
type Configs struct {
	Config    *config.Service
	Listeners *listeners.Service
}

// Find returns the unsorted configs of a namespace that match the filter and that the viewer may see. A
// nil tenant means all namespaces.
func (c Configs) Find(ctx context.Context, viewer auth.Viewer, secrets mask.Viewer, f *ConfigFilter, n listeners.Counts, tenant *string) ([]config.Found, error) {
	found := c.Config.Cache().Seen(viewer, tenant, func(x config.Found) bool { return f.matches(x, n) })
	if len(f.Content) == 0 {
		return found, nil
	}
	var matches []config.Found
	listed := map[*config.Key]bool{} // a config is listed once, even if several of its versions match
	err := c.Config.SearchCopies(ctx, found, func(x config.Found, _ string, content []byte) {
		if !listed[x.Key] && secrets.Finds(*x.Key, content, f.Content) {
			matches = append(matches, x)
			listed[x.Key] = true
		}
	})
	return matches, err
}

// FindIn returns the unsorted configs of one namespace that match the filter and that the viewer
// may see. It fetches the listener counts from all nodes if the filter needs them.
func (c Configs) FindIn(ctx context.Context, viewer auth.Viewer, secrets mask.Viewer, f *ConfigFilter, tenant string) ([]config.Found, error) {
	var n listeners.Counts
	if f.Counted() {
		n = c.Listeners.CountsHere()
		c.Listeners.AddOthers(ctx, n, tenant, nil)
	}
	return c.Find(ctx, viewer, secrets, f, n, &tenant)
}

// CompareConfigs returns a function that orders configs by a column and then by name. For an
// unknown column it orders by name only.
func CompareConfigs(column string, n listeners.Counts) func(a, b config.Found) int {
	byName := func(a, b config.Found) int {
		return cmp.Or(cmp.Compare(a.Key.DataID, b.Key.DataID), cmp.Compare(a.Key.Group, b.Key.Group), cmp.Compare(a.Key.Tenant, b.Key.Tenant))
	}
	byNumber := func(value func(config.Found) int64) func(a, b config.Found) int {
		return func(a, b config.Found) int { return cmp.Or(cmp.Compare(value(a), value(b)), byName(a, b)) }
	}
	byText := func(value func(config.Found) string) func(a, b config.Found) int {
		return func(a, b config.Found) int { return cmp.Or(cmp.Compare(value(a), value(b)), byName(a, b)) }
	}
	switch column {
	case "groupName":
		return byText(func(x config.Found) string { return x.Key.Group })
	case "type":
		return byText(func(x config.Found) string { return x.Item.Formal.Type })
	case "appName":
		return byText(func(x config.Found) string { return x.About().AppName })
	case "user":
		return byText(func(x config.Found) string { return x.About().User })
	case "modified":
		return byNumber(func(x config.Found) int64 { return x.Item.Formal.Modified })
	case "size":
		return byNumber(func(x config.Found) int64 { return int64(x.Item.Formal.Size) })
	case "listeners":
		return byNumber(func(x config.Found) int64 { return int64(n.All[*x.Key]) })
	default:
		return byName
	}
}

// Facet is a column value and the number of configs that have it.
type Facet struct {
	Value string `json:"value"`
	Count int    `json:"count"`
}

// maxFacets limits the facets of each column.
const maxFacets = 50

// Facets returns the most frequent groups, types, applications and tags among found.
func Facets(found []config.Found) map[string][]Facet {
	groups, types, apps, tags := map[string]int{}, map[string]int{}, map[string]int{}, map[string]int{}
	for _, x := range found {
		about := x.About()
		groups[x.Key.Group]++
		types[x.Item.Formal.Type]++
		if about.AppName != "" {
			apps[about.AppName]++
		}
		if about.Tags != "" {
			for t := range strings.SplitSeq(about.Tags, ",") {
				tags[t]++
			}
		}
	}
	return map[string][]Facet{"groupName": facetsOf(groups), "type": facetsOf(types), "appName": facetsOf(apps), "tags": facetsOf(tags)}
}

func facetsOf(counts map[string]int) []Facet {
	all := make([]Facet, 0, len(counts))
	for v, n := range counts {
		all = append(all, Facet{v, n})
	}
	slices.SortFunc(all, func(a, b Facet) int { return cmp.Or(cmp.Compare(b.Count, a.Count), cmp.Compare(a.Value, b.Value)) })
	return all[:min(len(all), maxFacets)]
}
