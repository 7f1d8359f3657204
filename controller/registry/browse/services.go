package browse

import (
	"math"

	"github.com/pharos-registry/pharos/controller/dialect"
	"github.com/pharos-registry/pharos/controller/form"
	"github.com/pharos-registry/pharos/middleware"
	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/base/peers"
	"github.com/pharos-registry/pharos/service/console/lists"
	"github.com/pharos-registry/pharos/service/governance/catalog"
	"github.com/pharos-registry/pharos/service/monitoring/sla"
	"github.com/pharos-registry/pharos/service/naming"
)

// serviceLine is a row in the console's service table.
type serviceLine struct {
	Namespace   string        `json:"namespaceId"`
	Group       string        `json:"groupName"`
	Name        string        `json:"serviceName"`
	Kind        string        `json:"kind" enum:"ephemeral,persistent"`
	Clusters    int           `json:"clusters"`
	Instances   int           `json:"instances"`
	Healthy     int           `json:"healthy"`
	Disabled    int           `json:"disabled"`
	Serving     int           `json:"serving"` // see naming.View.Serving
	Usual       int           `json:"usual"`
	Expected    int           `json:"expected"`
	State       string        `json:"state" enum:"down,flapping,gone,shrunk,unknown,up"` // availability state; see sla.Status
	Level       string        `json:"level" enum:"bad,idle,ok,warn"`                     // health level; see sla.Health
	Subscribers int           `json:"subscribers"`
	Threshold   service.Float `json:"protectThreshold"`
	Protected   bool          `json:"protected"`
	Described   bool          `json:"described"` // the service has stored settings
	May         string        `json:"may"`       // actions that the caller may perform
	Registered  bool          `json:"registered"`
	Entry       *catalogLine  `json:"card,omitempty"`
	SLA         *sla.Summary  `json:"sla,omitempty"`
}

// catalogLine is a catalog entry as shown in the service table.
type catalogLine struct {
	catalog.Entry

	UsesDeprecated []string `json:"usesDeprecated,omitempty"`
	StillCalled    bool     `json:"stillCalled,omitempty"`
}

func (h *handlers) serviceLineOf(v *naming.View) serviceLine {
	st := h.Availability.Of(v)
	health := st.HealthWith(int(st.Serving), len(v.Instances)-v.Standby())
	return serviceLine{
		Serving: int(st.Serving), Usual: int(st.Usual), State: st.State, Level: health.Level, Expected: health.Expected,
		Namespace: v.Key.Namespace, Group: v.Key.Group, Name: v.Key.Service, Kind: lists.KindOf(v), Clusters: len(v.Clusters()), Instances: len(v.Instances),
		Healthy: v.Healthy(), Disabled: v.Disabled(), Threshold: service.Float(v.Threshold()),
		Protected: v.Overridden(), Described: v.Meta != nil, Registered: v.Exists,
	}
}

// servicesPage is a page of services, with a summary of the whole list.
type servicesPage struct {
	dialect.Page[serviceLine]
	Summary lists.Summary  `json:"summary"`
	Board   *sla.Board     `json:"board,omitempty"`
	Nodes   []peers.Answer `json:"nodes,omitempty"` // nodes queried for subscriber counts
}

// parseServiceQuery parses the service filters. If details is true, the query also matches services
// that have only a catalog entry.
func parseServiceQuery(f *form.Form, details bool) *lists.ServiceQuery {
	query := &lists.ServiceQuery{ServiceFilter: f.ServiceFilter(), Name: f.Text("serviceName")}
	if details {
		query.Catalog = &catalog.Filter{Text: f.Search("text"), Lifecycle: f.Text("lifecycle"), Criticality: f.Text("criticality"), Unowned: f.Strict("unowned")}
		f.Keep(query.Catalog.Check())
	}
	return query
}

func (h *handlers) listServices(q *middleware.Request) (any, error) {
	f := form.Of(q)
	pageNo, size := f.Page()
	o := f.Order("serviceName", "groupName", "instances", "healthy", "subscribers", "kind", "owner", "sla")
	details, board := f.Strict("details"), f.Strict("board")
	query := parseServiceQuery(&f, details)
	if f.Err != nil {
		return nil, f.Err
	}
	out := servicesPage{}
	if s := h.Availability.SLA; s != nil && board && !query.All {
		out.Board = new(s.Board(q.Context(), query.Namespace, query.Any, q.Viewer()))
		query.Also = out.Board.Keys
	}
	var views []*naming.View
	views, out.Summary = h.Availability.ServicePage(q.Context(), h.Naming, q.Viewer(), query, rowRange(o, pageNo, size))
	lines, keys := []serviceLine{}, []naming.Key{}
	for _, v := range views {
		line := h.serviceLineOf(v)
		line.May = q.Rights(v.Key.Resource())
		lines, keys = append(lines, line), append(keys, v.Key)
	}
	var subscribers map[naming.Key]int
	subscribers, out.Nodes = h.Availability.Subscribers(q.Context(), keys)
	for i, k := range keys {
		lines[i].Subscribers = subscribers[k]
	}
	if details && len(keys) > 0 {
		h.addCatalogEntries(q, lines, keys)
		h.addSLA(q, lines, keys, board)
	}
	out.Page = dialect.NewPage(out.Summary.Services, pageNo, size, lines)
	return out, nil
}

// rowRange converts a sort order and page number to a row range.
func rowRange(o form.Order, pageNo, size int) lists.Rows {
	from, to := dialect.Window(math.MaxInt32, pageNo, size)
	return lists.Rows{From: from, To: to, By: o.By, Descending: o.Descending()}
}

func (h *handlers) addCatalogEntries(q *middleware.Request, lines []serviceLine, keys []naming.Key) {
	entries := h.Availability.Catalog
	if entries == nil {
		return
	}
	warnings := map[string]map[naming.Key][]catalog.Call{}
	for i, k := range keys {
		if _, ok := warnings[k.Namespace]; !ok {
			warnings[k.Namespace] = entries.Warnings(q.Context(), k.Namespace, q.Viewer())
		}
		c := &catalogLine{Entry: entries.Get(k).Entry}
		for _, call := range warnings[k.Namespace][k] {
			if call.To.Key() == k {
				c.StillCalled = true
			} else {
				c.UsesDeprecated = append(c.UsesDeprecated, call.To.Name)
			}
		}
		lines[i].Entry = c
	}
}

func (h *handlers) addSLA(q *middleware.Request, lines []serviceLine, keys []naming.Key, daily bool) {
	if h.Availability.SLA == nil {
		return
	}
	all := h.Availability.SLA.Summaries(q.Context(), keys)
	for i := range all {
		lines[i].SLA = &all[i]
		if !daily {
			all[i].Days = []sla.Day{}
		}
	}
}
