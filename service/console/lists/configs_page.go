package lists

import (
	"context"

	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/base/peers"
	"github.com/pharos-registry/pharos/service/config"
	"github.com/pharos-registry/pharos/service/config/listeners"
	"github.com/pharos-registry/pharos/service/config/mask"
)

// ConfigQuery selects a page of configs.
type ConfigQuery struct {
	Filter   ConfigFilter
	Tenant   *string // nil means all namespaces
	By       string  // sort column; an unknown column sorts by name
	Down     bool    // sort in descending order
	From, To int     // row range; To is exclusive
	Facets   bool    // also compute ConfigPage.Facets
}

// ConfigPage is the result of a ConfigQuery.
type ConfigPage struct {
	Rows      []config.Found
	Total     int
	Facets    map[string][]Facet // nil unless requested
	Listeners listeners.Counts   // counts for Rows from the nodes that responded
	Nodes     []peers.Answer
}

// Page returns a page of the configs that the user may see.
func (c Configs) Page(ctx context.Context, viewer auth.Viewer, secrets mask.Viewer, q *ConfigQuery) (p ConfigPage, err error) {
	tenant := ""
	if q.Tenant != nil {
		tenant = *q.Tenant
	}
	counted := q.By == "listeners" || q.Filter.Counted()
	if counted {
		var keys []config.Key // empty means the whole namespace
		if q.Tenant == nil {
			keys = keysOf(c.Config.Configs(nil))
		}
		p.Listeners = c.Listeners.CountsHere()
		p.Nodes = c.Listeners.AddOthers(ctx, p.Listeners, tenant, keys)
	}
	if q.By == "dataId" && q.Filter.isEmpty() && config.SeesAll(viewer, q.Tenant) {
		p.fillFromIndex(c.Config.Cache(), q)
	} else {
		found, err := c.Find(ctx, viewer, secrets, &q.Filter, p.Listeners, q.Tenant)
		if err != nil {
			return p, err
		}
		p.fillFromMatches(found, q)
	}
	if !counted {
		keys := keysOf(p.Rows)
		p.Listeners = c.Listeners.CountsOf(keys)
		p.Nodes = c.Listeners.AddOthers(ctx, p.Listeners, tenant, keys)
	}
	return p, nil
}

// fillFromIndex builds the page from the cache's sorted index and facet counts, without visiting
// configs after the page.
func (p *ConfigPage) fillFromIndex(cache *config.Cache, q *ConfigQuery) {
	all, total := cache.ByName(q.Tenant, q.Down)
	p.Total = total
	at := 0
	for x := range all {
		if at >= q.To {
			break
		}
		at++
		if at > q.From {
			p.Rows = append(p.Rows, x)
		}
	}
	if !q.Facets {
		return
	}
	of := func(column config.Column) []Facet {
		first := []Facet{}
		cache.Frequent(q.Tenant, column, func(value string, configs int) bool {
			first = append(first, Facet{value, configs})
			return len(first) < maxFacets
		})
		return first
	}
	p.Facets = map[string][]Facet{"groupName": of(config.ColumnGroup), "type": of(config.ColumnType), "appName": of(config.ColumnApp), "tags": of(config.ColumnTag)}
}

// fillFromMatches builds the page by sorting the configs that matched the filter.
func (p *ConfigPage) fillFromMatches(found []config.Found, q *ConfigQuery) {
	if q.Facets {
		p.Facets = Facets(found)
	}
	ascending := CompareConfigs(q.By, p.Listeners)
	compare := ascending
	if q.Down {
		compare = func(a, b config.Found) int { return ascending(b, a) }
	}
	p.Rows, p.Total = service.Window(found, q.From, q.To, compare), len(found)
}

func keysOf(found []config.Found) []config.Key {
	keys := make([]config.Key, len(found))
	for i, x := range found {
		keys[i] = *x.Key
	}
	return keys
}
