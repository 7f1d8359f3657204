package configs

import (
	"math"

	"github.com/pharos-registry/pharos/controller/dialect"
	"github.com/pharos-registry/pharos/controller/form"
	"github.com/pharos-registry/pharos/middleware"
	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/base/peers"
	"github.com/pharos-registry/pharos/service/config"
	"github.com/pharos-registry/pharos/service/console/lists"
)

// comparison is one page of a comparison of the configs in two namespaces.
type comparison struct {
	Left      string         `json:"left"`
	Right     string         `json:"right"`
	OnlyLeft  []*lists.Pair  `json:"onlyLeft"`
	OnlyRight []*lists.Pair  `json:"onlyRight"`
	Different []*lists.Pair  `json:"different"`
	Equal     []*lists.Pair  `json:"equal"`
	Same      int            `json:"same"`
	Counts    map[string]int `json:"counts"`
	Total     int64          `json:"totalCount"`
	Page      int            `json:"pageNumber"`
	Pages     int64          `json:"pagesAvailable"`
	Nodes     []peers.Answer `json:"nodes"`
}

// compare compares the configs of two namespaces.
func (a *consoleReadAPI) compare(q *middleware.Request) (any, error) {
	f := form.Of(q)
	c := lists.Comparing{
		Left: config.Namespace(f.FullText("left")), Right: config.Namespace(f.FullText("right")),
		Any: f.Search("q"), Group: f.Search("groupName"), DataID: f.Search("dataId"), States: service.Items(f.Text("state")),
	}
	pageNo, size := f.Page()
	if len(c.States) == 0 {
		c.States = []string{lists.Different, lists.OnlyLeft, lists.OnlyRight}
	}
	if f.Err == nil {
		f.Err = c.Check()
	}
	if f.Err != nil {
		return nil, f.Err
	}
	for _, tenant := range []string{c.Left, c.Right} {
		if tenant == "" {
			continue
		}
		if _, err := a.Namespaces.Get(q.Context(), tenant); err != nil {
			return nil, err
		}
	}
	c.From, c.To = dialect.Window(math.MaxInt, pageNo, size)
	r, err := a.catalog().Compare(q.Context(), q.Viewer(), form.Secrets(q, a.Masker), &c)
	if err != nil {
		return nil, err
	}
	page := dialect.NewPage[any](r.Total, pageNo, size, nil)
	out := comparison{
		Left: service.NamespaceID(c.Left), Right: service.NamespaceID(c.Right), OnlyLeft: []*lists.Pair{}, OnlyRight: []*lists.Pair{}, Different: []*lists.Pair{}, Equal: []*lists.Pair{},
		Counts: r.Counts, Same: r.Counts[lists.Same], Total: page.TotalCount, Page: pageNo, Pages: page.PagesAvailable, Nodes: r.Nodes,
	}
	lists := map[string]*[]*lists.Pair{
		lists.OnlyLeft: &out.OnlyLeft, lists.OnlyRight: &out.OnlyRight, lists.Different: &out.Different, lists.Same: &out.Equal,
	}
	for _, p := range r.Pairs {
		l := lists[p.State]
		*l = append(*l, p)
	}
	return out, nil
}
