package config

import (
	"cmp"
	"context"
	"iter"
	"math"
	"slices"
	"strings"

	"github.com/pharos-registry/pharos/service"
)

// searchMatcher evaluates a Search in memory. Its results match those of the embedded database, including
// order and duplicate rows.
type searchMatcher struct {
	q                     Search
	tenant, dataID, group *service.Pattern  // nil in an exact search
	matchContent          func([]byte) bool // nil if the search has no content filter
	tags                  []service.Pattern // tags to match as patterns
	app                   string
	exactTags             []string // tags to match exactly
	anyDataID, anyGroup   bool     // the search has no filter on the data ID, or on the group
	singleTenant          bool     // the namespace has no wildcard
}

func newSearchMatcher(q Search) *searchMatcher {
	f := &searchMatcher{
		q:            q,
		anyDataID:    q.DataID == "",
		anyGroup:     q.Group == "",
		app:          trimTrailingSpaces(q.AppName),
		singleTenant: !q.Blur || !strings.Contains(q.Tenant, "*"),
	}
	if q.Blur {
		f.tenant = new(service.NewPattern(q.Tenant))
		f.dataID = new(service.NewPattern(q.DataID))
		f.group = new(service.NewPattern(q.Group))
	}
	if q.Detail != "" {
		f.matchContent = func(content []byte) bool { return string(content) == q.Detail }
		if q.Blur {
			f.matchContent = service.NewPattern("*" + q.Detail + "*").MatchBytes
		}
	}
	for _, t := range q.Tags {
		if q.TagPatterns {
			f.tags = append(f.tags, service.NewPattern(t))
		} else {
			f.exactTags = append(f.exactTags, trimTrailingSpaces(t))
		}
	}
	return f
}

// trimTrailingSpaces removes trailing spaces, which are ignored when comparing application names
// and tags.
func trimTrailingSpaces(s string) string { return strings.TrimRight(s, " ") }

// countMatches returns how many result rows x produces, ignoring the content filter. The count is 0
// or 1, except that an exact tag search produces one row per matching tag.
func (m *searchMatcher) countMatches(x Found) int {
	k, c := x.Key, x.Item.Formal
	switch {
	case !m.singleTenant && !m.tenant.Match(k.Tenant),
		!m.anyDataID && !matchName(m.dataID, m.q.DataID, k.DataID),
		!m.anyGroup && !matchName(m.group, m.q.Group, k.Group),
		m.q.AppName != "" && trimTrailingSpaces(c.About.AppName) != m.app,
		len(m.q.Types) > 0 && (!c.About.Typed || !slices.Contains(m.q.Types, c.Type)):
		return 0
	}
	return m.countTagMatches(c.About.Tags)
}

func matchName(p *service.Pattern, want, name string) bool {
	if p == nil {
		return name == want
	}
	return p.Match(name)
}

func (m *searchMatcher) countTagMatches(tags string) int {
	if len(m.q.Tags) == 0 {
		return 1
	}
	if tags == "" {
		return 0
	}
	n := 0
	for t := range strings.SplitSeq(tags, ",") {
		if m.q.TagPatterns {
			if slices.ContainsFunc(m.tags, func(p service.Pattern) bool { return p.Match(t) }) {
				return 1
			}
		} else if slices.Contains(m.exactTags, trimTrailingSpaces(t)) {
			n++
		}
	}
	return n
}

// matchesAll reports whether the search returns every config in its namespace exactly once.
func (m *searchMatcher) matchesAll() bool {
	matchesAnyName := func(noFilter bool, p *service.Pattern) bool { return noFilter || (p != nil && p.MatchesAll()) }
	hasOtherFilters := m.q.AppName != "" || len(m.q.Types)+len(m.q.Tags) > 0 || m.matchContent != nil
	return matchesAnyName(m.anyDataID, m.dataID) && matchesAnyName(m.anyGroup, m.group) && !hasOtherFilters
}

// page returns the results in the range [from, to) and the total number of results. candidates
// yields n configs in ID order.
func (m *searchMatcher) page(candidates iter.Seq[Found], n int, from, to int64) (shown []Found, total int64) {
	allMatch := m.matchesAll()
	for x := range candidates {
		for range m.countMatches(x) {
			if from <= total && total < to {
				shown = append(shown, x)
			}
			total++
		}
		if allMatch && total >= to { // the total is known without counting the rest
			return shown, int64(n)
		}
	}
	return shown, total
}

// searchCandidates returns the configs that pass the namespace and content filters, in ID order,
// and their count.
func (s *Service) searchCandidates(ctx context.Context, f *searchMatcher) (all iter.Seq[Found], n int, err error) {
	if f.singleTenant {
		all, n = s.cache.ByID(&f.q.Tenant)
	} else {
		all, n = s.cache.ByID(nil)
	}
	if f.singleTenant && f.matchContent == nil {
		return all, n, nil
	}
	var hits, contentHits []Found
	for x := range all {
		if f.countMatches(x) > 0 {
			hits = append(hits, x)
		}
	}
	if f.matchContent == nil {
		slices.SortFunc(hits, byID)
		return slices.Values(hits), len(hits), nil
	}
	err = s.EachText(ctx, hits, func(x Found, content []byte) {
		if f.matchContent(content) {
			contentHits = append(contentHits, x)
		}
	})
	return slices.Values(contentHits), len(contentHits), err
}

// searchCache runs a search on the cache. It reads content only for the returned page and, with a
// content filter, for the configs that pass the other filters.
func (s *Service) searchCache(ctx context.Context, q Search, pageNo, size int) (RowPage, error) {
	f := newSearchMatcher(q)
	all, n, err := s.searchCandidates(ctx, f)
	if err != nil {
		return RowPage{}, err
	}
	from := min(int64(pageNo-1), math.MaxUint32) * int64(size) // clamped to prevent overflow
	shown, found := f.page(all, n, from, from+int64(size))
	p := RowPage{Total: found, Items: []Row{}}
	pageBytes := 0
	for _, x := range shown {
		pageBytes += x.Item.Formal.Size
	}
	if pageBytes > maxPageBytes {
		return RowPage{}, service.Errorf(service.TooLarge, "the configs on this page total %d MB, which exceeds the limit of %d MB; use a smaller pageSize", pageBytes>>20, maxPageBytes>>20).
			Because("page_too_large", "mib", maxPageBytes>>20).At("pageSize")
	}
	texts := make(map[int64]string, len(shown))
	err = s.EachText(ctx, shown, func(x Found, content []byte) { texts[x.About().ID] = string(content) })
	for _, x := range shown {
		r := x.row()
		r.Content = texts[r.ID]
		p.Items = append(p.Items, r)
	}
	return p, err
}

func byID(a, b Found) int { return cmp.Compare(a.About().ID, b.About().ID) }

// isCacheComplete reports whether the cache lists everything in the database: it has been loaded,
// and no other program writes to the database.
func (s *Service) isCacheComplete() bool { return !s.o.Shared && s.loads.done.Load() }
