package configs

import (
	"context"
	"slices"

	"github.com/pharos-registry/pharos/controller/dialect"
	"github.com/pharos-registry/pharos/controller/form"
	"github.com/pharos-registry/pharos/middleware"
	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/base/peers"
	"github.com/pharos-registry/pharos/service/config"
	"github.com/pharos-registry/pharos/service/config/listeners"
)

func (a *consoleReadAPI) listListeners(q *middleware.Request) (any, error) {
	f := form.Of(q)
	pageNo, size := f.Page()
	filter := listeners.Filter{Namespace: f.TenantFilter(), IP: f.Text("ip"), State: f.Text("state"), Text: f.Text("q")}
	f.Search("ip")
	f.Search("q") // called only to check the length
	if !slices.Contains([]string{"", listeners.Current, listeners.Gray, listeners.Behind, listeners.Missing, listeners.Trouble}, filter.State) {
		f.Keep(service.Errorf(service.BadParam, "state must be current, gray, behind, missing or trouble").Because("not_a_choice").At("state"))
	}
	if f.Err != nil {
		return nil, f.Err
	}
	rows := a.Peers.Need(pageNo, size)
	all, nodes := a.Listeners.List(q.Context(), filter, q.Viewer(), rows)
	page := dialect.Gather(all, rows, pageNo, size, listeners.Compare, nodes)
	if err := a.fillVersionNames(q.Context(), page.PageItems); err != nil {
		return nil, err
	}
	return dialect.Gathered[listeners.Row]{Page: dialect.NewPage(all.Total, pageNo, size, a.Listeners.WithNear(page.PageItems, q.Viewer())), Nodes: nodes}, nil
}

// maxVersionLookups limits the number of configs whose version names are looked up for one page of
// listeners.
const maxVersionLookups = 100

// fillVersionNames sets the name of the config version that each listener holds. It looks up at
// most maxVersionLookups configs, and leaves the name empty for listeners of the others.
func (a *consoleReadAPI) fillVersionNames(ctx context.Context, lines []listeners.Line) error {
	names := map[config.Key]map[string]config.NamedVersion{}
	for i := range lines {
		l := &lines[i]
		k := l.Key()
		known, ok := names[k]
		if !ok && len(names) < maxVersionLookups {
			var err error
			if known, err = a.Config.ReleaseNames(ctx, k); err != nil {
				return err
			}
			names[k] = known
		}
		l.SetVersion(known)
	}
	return nil
}

// convergence reports which version of a config each listener holds.
type convergence struct {
	Target    *targetVersion   `json:"target"`
	Gray      []grayTarget     `json:"gray"`
	Counts    map[string]int   `json:"counts"`
	Clients   []listeners.Line `json:"clients"`
	Truncated bool             `json:"truncated"`
	Nodes     []peers.Answer   `json:"nodes"`
}

// targetVersion is the main version, which listeners outside a rollout should hold.
type targetVersion struct {
	MD5      string `json:"md5"`
	Version  string `json:"version"`
	Modified int64  `json:"modified"`
}

// grayTarget identifies a canary version that listeners may hold.
type grayTarget struct {
	Name string `json:"name"`
	MD5  string `json:"md5"`
}

// maxListenersPerResponse limits the listeners in one response.
const maxListenersPerResponse = 1000

func (a *consoleReadAPI) getConvergence(q *middleware.Request) (any, error) {
	f := form.Of(q)
	k, err := f.StoredConfigKey(a.Config)
	if err != nil {
		return nil, err
	}
	out := convergence{Gray: []grayTarget{}}
	out.Clients, out.Nodes = a.Listeners.Of(q.Context(), k)
	out.Counts = map[string]int{"total": len(out.Clients), listeners.Current: 0, listeners.Gray: 0, listeners.Behind: 0}
	for i := range out.Clients {
		out.Counts[out.Clients[i].State]++
	}
	if len(out.Clients) > maxListenersPerResponse {
		out.Clients, out.Truncated = out.Clients[:maxListenersPerResponse], true
	}
	a.Listeners.SetNames(out.Clients, q.Viewer())
	it := a.Config.Cache().Get(k)
	for _, g := range it.Grays() {
		out.Gray = append(out.Gray, grayTarget{g.Name, g.MD5})
	}
	names, err := a.Config.ReleaseNames(q.Context(), k)
	if err != nil {
		return nil, err
	}
	if it != nil && it.Formal != nil {
		out.Target = &targetVersion{it.Formal.MD5, names[it.Formal.MD5].Name, it.Formal.Modified}
	}
	for i := range out.Clients {
		out.Clients[i].SetVersion(names)
	}
	if out.Clients == nil {
		out.Clients = []listeners.Line{}
	}
	return out, nil
}

// grayMatch is a listener that a canary rule matches.
type grayMatch struct {
	listeners.Line
	Sees bool `json:"sees"` // false if another canary version takes precedence
}

// grayPreview lists the listeners that a proposed canary version would match.
type grayPreview struct {
	Matched   []grayMatch    `json:"matched"`
	Count     int            `json:"count"` // number of matching listeners, even if Matched is truncated
	Total     int            `json:"total"` // number of listeners of the config
	Truncated bool           `json:"truncated"`
	Nodes     []peers.Answer `json:"nodes"`
}

// previewGray reports which current listeners a proposed canary version would match.
func (a *consoleReadAPI) previewGray(q *middleware.Request) (any, error) {
	f := form.Of(q)
	k, err := f.StoredConfigKey(a.Config)
	if err != nil {
		return nil, err
	}
	tag, ips := "", ""
	switch f.Text("kind") {
	case "ip":
		ips, err = a.Listeners.ResolveTarget(q.Context(), k, f.FullText("betaIps"))
		f.Keep(err)
		f.Keep(config.CheckBetaIPs(ips))
	case "tag":
		tag = f.FullText("tag")
	default:
		f.Keep(service.Errorf(service.BadParam, "kind must be ip or tag").Because("not_a_choice").At("kind"))
	}
	if f.Err != nil {
		return nil, f.Err
	}
	if err := config.CheckTag(tag); err != nil {
		return nil, err
	}
	trial := a.Config.Trial(k, tag, ips)
	lines, nodes := a.Listeners.ConnectedOf(q.Context(), k)
	out := grayPreview{Matched: []grayMatch{}, Total: len(lines), Nodes: nodes}
	for i := range lines {
		l := &lines[i]
		named, sees := trial(l.Viewer())
		if !named {
			continue
		}
		out.Count++
		if out.Count > maxListenersPerResponse {
			out.Truncated = true
			continue
		}
		out.Matched = append(out.Matched, grayMatch{*l, sees})
	}
	return out, nil
}
