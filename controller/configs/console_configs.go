package configs

import (
	"context"
	"math"
	"strconv"

	"github.com/pharos-registry/pharos/controller/dialect"
	"github.com/pharos-registry/pharos/controller/form"
	"github.com/pharos-registry/pharos/middleware"
	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/base/peers"
	"github.com/pharos-registry/pharos/service/config"
	"github.com/pharos-registry/pharos/service/config/listeners"
	"github.com/pharos-registry/pharos/service/config/mask"
	"github.com/pharos-registry/pharos/service/console/lists"
)

// consoleReadAPI handles the Pharos console's read requests for configs and their listeners.
type consoleReadAPI struct{ Deps }

func (d Deps) catalog() lists.Configs {
	return lists.Configs{Config: d.Config, Listeners: d.Listeners}
}

func itoa(n int64) string { return strconv.FormatInt(n, 10) }

func derefString(s *string) string {
	if s == nil {
		return ""
	}
	return *s
}

// configRow is one row of the console's config list.
type configRow struct {
	ID        string   `json:"id"`
	Namespace string   `json:"namespaceId"`
	Group     string   `json:"groupName"`
	DataID    string   `json:"dataId"`
	Type      string   `json:"type"`
	AppName   string   `json:"appName"`
	Desc      string   `json:"desc"`
	Tags      []string `json:"tags"`
	MD5       string   `json:"md5"`
	Size      int      `json:"size"`
	Modified  int64    `json:"modified"`
	User      string   `json:"user"`
	Gray      []string `json:"gray"` // names of the canary versions
	Listeners int      `json:"listeners"`
	Behind    int      `json:"behind"` // number of listeners with an outdated version
	Encrypted bool     `json:"encrypted"`
	May       string   `json:"may"` // actions that the caller may perform
}

func newConfigRow(x config.Found, n listeners.Counts) configRow {
	k, c, about := x.Key, x.Item.Formal, x.About()
	row := configRow{
		ID: itoa(about.ID), Namespace: service.NamespaceID(k.Tenant), Group: k.Group, DataID: k.DataID, Type: c.Type, AppName: about.AppName,
		Desc: about.Desc, Tags: dialect.NotNull(service.Items(about.Tags)), MD5: c.MD5, Size: c.Size, Modified: c.Modified, User: about.User,
		Gray: []string{}, Listeners: n.All[*k], Behind: n.Behind[*k], Encrypted: c.EncryptedKey != "",
	}
	for _, g := range x.Item.Grays() {
		row.Gray = append(row.Gray, g.Name)
	}
	return row
}

// configsPage is one page of the config list, with optional facets for filtering.
type configsPage struct {
	dialect.Page[configRow]
	Facets map[string][]lists.Facet `json:"facets,omitempty"`
	Nodes  []peers.Answer           `json:"nodes"`
	Masked bool                     `json:"masked"` // an export of these configs has masks instead of secrets
}

func (a *consoleReadAPI) listConfigs(q *middleware.Request) (any, error) {
	f := form.Of(q)
	query := lists.ConfigQuery{Filter: f.ConfigFilter()}
	pageNo, size := f.Page()
	query.By, query.Down = f.Order("dataId", "groupName", "type", "appName", "modified", "size", "listeners", "user").By, f.Text("order") == "desc"
	query.Facets = f.Bool("facets", false)
	if f.Err != nil {
		return nil, f.Err
	}
	if tenant := form.Tenant(q); !f.AllNamespaces() {
		query.Tenant = &tenant
	}
	query.From, query.To = dialect.Window(math.MaxInt, pageNo, size)
	secrets := form.Secrets(q, a.Masker)
	p, err := a.catalog().Page(q.Context(), q.Viewer(), secrets, &query)
	if err != nil {
		return nil, err
	}
	rows, masked := []configRow{}, query.Tenant != nil && secrets.Hides(config.Key{Tenant: *query.Tenant})
	for _, x := range p.Rows {
		masked = masked || secrets.Hides(*x.Key)
		row := newConfigRow(x, p.Listeners)
		row.May = q.Rights(config.Resource(*x.Key))
		rows = append(rows, row)
	}
	return configsPage{Page: dialect.NewPage(p.Total, pageNo, size, rows), Facets: p.Facets, Nodes: p.Nodes, Masked: masked}, nil
}

// configOne is the console's detail view of one config, with its canary versions and listener
// counts.
type configOne struct {
	configFull
	Size      int       `json:"size"`
	User      string    `json:"user"`
	Changed   int64     `json:"modified"`
	Version   string    `json:"version"`
	May       string    `json:"may"`
	Gray      []grayOne `json:"gray"`
	Listeners int       `json:"listeners"`
	Behind    int       `json:"behind"`

	Masks  []hiddenAt `json:"masks"`  // positions of the masked secrets in the content
	Reveal bool       `json:"reveal"` // the caller may reveal the secrets

	Nodes []peers.Answer `json:"nodes"`
}

// grayOne is a canary (Nacos: gray) version in the console's detail view.
type grayOne struct {
	Name      string   `json:"name"`
	Kind      string   `json:"kind" enum:"beta,labels,tag"`
	Rule      string   `json:"rule"`
	Addresses []string `json:"addresses,omitempty"`
	Tag       string   `json:"tag,omitempty"`
	MD5       string   `json:"md5"`
	Modified  int64    `json:"modified"`
	Content   string   `json:"content"`
	config.Base
}

// grayView returns the view of a canary version, with its content masked for viewer.
func (a *consoleReadAPI) grayView(ctx context.Context, viewer mask.Viewer, k config.Key, g config.GrayCopy) (grayOne, error) {
	kind := "labels"
	switch {
	case g.IPs != nil:
		kind = "beta"
	case g.Tag != "":
		kind = "tag"
	}
	base, err := a.Config.BaseOf(ctx, k, g.Name)
	if err != nil {
		return grayOne{}, err
	}
	view := grayOne{g.Name, kind, g.Rule, g.IPs, g.Tag, g.MD5, g.Modified, "", base}
	t, err := a.Config.Text(ctx, k, g.Name)
	if err == nil && t != nil {
		view.MD5, view.Modified, view.Content = t.MD5, t.Modified, viewer.Show(k, string(t.Content))
	}
	return view, err
}

func (a *consoleReadAPI) getConfig(q *middleware.Request) (any, error) {
	f := form.Of(q)
	k, err := f.StoredConfigKey(a.Config)
	if err != nil {
		return nil, err
	}
	r, err := a.Config.Detail(q.Context(), k)
	switch {
	case err != nil:
		return nil, err
	case r == nil:
		return nil, service.Errorf(service.NotFound, "config not found").Because("missing")
	}
	n, viewer := a.Listeners.CountsOf([]config.Key{k}), form.Secrets(q, a.Masker)
	nodes := a.Listeners.AddOthers(q.Context(), n, k.Tenant, []config.Key{k})
	view := configOne{
		configFull: newConfigFull(r), Size: len(r.Content), User: derefString(r.SrcUser), Changed: r.Modified.UnixMilli(), May: q.Rights(config.Resource(k)), Gray: []grayOne{},
		Listeners: n.All[k], Behind: n.Behind[k], Nodes: nodes,
	}
	view.Masks, view.Reveal = []hiddenAt{}, viewer.MayReveal(k)
	view.Created = r.Created.UnixMilli() // the Nacos-compatible views report the modification time instead
	if viewer.Hides(k) {
		t := viewer.Text(k, r.Content)
		view.Content, view.Masks = t.Shown, maskPositions(t)
	} else {
		view.Content = viewer.Show(k, r.Content) // records the access to any secrets for the audit log
	}
	if view.Version, err = a.Config.NewestRelease(q.Context(), k); err != nil {
		return nil, err
	}
	for _, g := range a.Config.Cache().Get(k).Grays() {
		copied, err := a.grayView(q.Context(), viewer, k, g)
		if err != nil {
			return nil, err
		}
		view.Gray = append(view.Gray, copied)
	}
	return view, nil
}

// hiddenAt is the position of a masked secret in a config's content: its line and key path.
type hiddenAt struct {
	Line int    `json:"line"`
	Path string `json:"path"`
}

func maskPositions(t mask.Text) []hiddenAt {
	out := make([]hiddenAt, len(t.Places))
	for i, p := range t.Places {
		out[i] = hiddenAt{p.Line, p.Path}
	}
	return out
}
