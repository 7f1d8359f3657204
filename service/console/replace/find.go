package replace

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/pharos-registry/pharos/persistence/textutil"
	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/base/peers"
	"github.com/pharos-registry/pharos/service/config"
	"github.com/pharos-registry/pharos/service/config/keypaths"
	"github.com/pharos-registry/pharos/service/config/mask"
	"github.com/pharos-registry/pharos/service/console/bulk"
	"github.com/pharos-registry/pharos/service/governance/usage"
)

// Limits of a search.
const (
	maxHits       = 5000
	maxClients    = 50 // the maximum number of clients listed for one config
	searchTimeout = 20 * time.Second
)

// Hit is one match in a config. Its index in Match.Hits identifies it, for the same query and
// config version.
type Hit struct {
	Line    int    `json:"line"`
	Path    string `json:"path"`
	Snippet string `json:"snippet"`
	Fixed   bool   `json:"fixed"` // the match is not a value, so it cannot be replaced
	// Parts is the snippet split into the text before the occurrence, the occurrence, and the text
	// after it. It is nil if the query has no Match or no Value, or if the value is a secret in any
	// config found.
	Parts *[3]string `json:"parts,omitempty"`

	maskedSnippet string // Snippet with the search value masked
}

// Match is a config version and its hits.
type Match struct {
	Copy

	Hits   []Hit                  `json:"hits"`
	Locked string                 `json:"locked,omitempty" enum:"changed,format,invalid,rights,secrets,unsafe"` // the reason why the caller cannot change this version; empty if it can
	UsedBy peers.Rows[usage.Edge] `json:"usedBy"`                                                               // the config's clients, most recent first
}

// Found is the result of a search.
type Found struct {
	Items     []*Match `json:"items"`
	Secret    bool     `json:"secret"`    // the value is a secret in some config, so it is masked in all results
	Truncated bool     `json:"truncated"` // a limit was reached, so there may be more hits
	Searched  int      `json:"searched"`  // number of config versions searched
	Masked    int      `json:"masked"`    // the number of versions that were searched with their secrets masked
	Unread    int      `json:"unread"`    // number of versions that are encrypted or unreadable
	Since     int64    `json:"since"`     // start of the period that UsedBy covers, in Unix milliseconds
	Partial   bool     `json:"partial"`   // UsedBy may be incomplete: a node did not respond or dropped data

	Match string `json:"match,omitempty" enum:"substring,word"` // the Match of the query
}

func checkQuery(q keypaths.Query) error {
	if strings.TrimSpace(q.Key+q.Value) == "" {
		return service.Errorf(service.ParamMissing, "specify a value or a key to search for").Because("search_empty")
	}
	if !slices.Contains([]string{keypaths.MatchValue, keypaths.MatchSubstring, keypaths.MatchWord}, q.Match) {
		return service.Errorf(service.BadParam, "match must be word or substring").Because("one_of", "values", "word, substring").At("match")
	}
	return cmp.Or(checkValue("key", "the key", q.Key), checkValue("secretValue", "the value", q.Value))
}

// Scope selects the configs that a search covers. The zero Scope covers all configs.
type Scope struct {
	Tenant *string           // nil for all namespaces
	Paths  []service.Pattern // patterns of the form GROUP/NAME; empty for all configs
}

func (s Scope) covers(k config.Key) bool {
	matches := func(p service.Pattern) bool { return p.Match(k.Group + "/" + k.DataID) }
	return (s.Tenant == nil || k.Tenant == *s.Tenant) && (len(s.Paths) == 0 || slices.ContainsFunc(s.Paths, matches))
}

type search struct {
	*Service
	Found

	actor    *bulk.Actor
	query    keypaths.Query
	hitCount int
	deadline time.Time
}

// Find searches the main and canary versions of the configs in scope that the caller may read. If
// the caller may not reveal a config's secrets, Find searches the masked text, so that a search
// cannot confirm a guessed secret.
func (s *Service) Find(ctx context.Context, actor *bulk.Actor, scope Scope, q keypaths.Query) (*Found, error) {
	if err := checkQuery(q); err != nil {
		return nil, err
	}
	f := &search{Service: s, Items: []*Match{}, Match: q.Match, actor: actor, query: q, deadline: time.Now().Add(searchTimeout)}
	if err := f.run(ctx, scope); err != nil {
		return nil, err
	}
	slices.SortFunc(f.Items, func(a, b *Match) int { return a.compare(b.Copy) })
	for _, m := range f.Items {
		for i := 0; f.Secret && i < len(m.Hits); i++ {
			m.Hits[i].Snippet, m.Hits[i].Parts = m.Hits[i].maskedSnippet, nil
		}
	}
	f.addClients(ctx)
	return &f.Found, nil
}

func (s *search) run(ctx context.Context, scope Scope) error {
	sees := func(k config.Key) bool { return scope.covers(k) && s.actor.Viewer.Sees(config.Resource(k)) }
	found := slices.DeleteFunc(s.configs.Configs(scope.Tenant), func(x config.Found) bool { return !sees(*x.Key) })
	for _, x := range found {
		s.Unread += 1 + len(x.Item.Grays())
	}
	err := s.configs.SearchCopies(ctx, found, func(x config.Found, gray string, content []byte) { s.searchConfig(*x.Key, gray, string(content)) })
	if err != nil {
		return err
	}
	for _, k := range s.configs.Cache().GrayOnly() {
		if !sees(k) {
			continue
		}
		for _, g := range s.configs.Cache().Get(k).Grays() {
			s.Unread++
			if t, err := s.configs.Text(ctx, k, g.Gray); err == nil && t != nil {
				s.searchConfig(k, g.Gray, string(t.Content))
			}
		}
	}
	return nil
}

// searchConfig adds the hits of one config version to the result, unless the search has reached its
// hit limit or deadline. The version was already counted as Unread, and searchConfig undoes that
// unless the version is encrypted.
func (s *search) searchConfig(k config.Key, gray, content string) {
	c := s.configs.Copy(k, gray)
	if c != nil && c.EncryptedKey != "" {
		return
	}
	s.Unread--
	if c == nil {
		return
	}
	s.Truncated = s.Truncated || time.Now().After(s.deadline)
	if s.Truncated {
		return
	}
	s.Searched++
	shown := mask.Text{Shown: content}
	if isMaskedFor(s.actor, k) {
		shown = s.masker.Hide(k.DataID, content)
	}
	text := shown.Shown
	if text != content {
		s.Masked++
	}
	parsed := keypaths.NewContent(c.Type, k.DataID, text)
	hits := parsed.Find(s.query, maxHits+1)
	if len(hits) == 0 {
		return
	}
	secrets := s.masker.SpansOf(parsed)
	secretsAndValue := concatSorted(secrets, spansOfHits(parsed, s.query, hits))
	s.Truncated = s.hitCount+len(hits) > maxHits
	if s.Truncated {
		hits = hits[:maxHits-s.hitCount]
	}
	m := &Match{Copy: Copy{service.NamespaceID(k.Tenant), k.Group, k.DataID, gray, config.Digest(content)}, Locked: s.lockReason(s.actor, k, "")}
	if m.Locked == "" && len(shown.Places) > 0 { // spares lockReason a second scan of the content
		m.Locked = lockedSecrets
	}
	for _, h := range hits {
		s.Secret = s.Secret || (s.query.Value != "" && overlaps(secrets, h.From, h.To))
		hit := Hit{Line: textutil.LineAt(text, h.From), Path: h.Path, Snippet: excerpt(text, h.From, h.To, secrets), Fixed: h.Fixed, maskedSnippet: excerpt(text, h.From, h.To, secretsAndValue)}
		if s.query.Match != keypaths.MatchValue && s.query.Value != "" {
			hit.Parts = excerptParts(text, h.From, h.To, secrets)
		}
		m.Hits = append(m.Hits, hit)
	}
	s.hitCount += len(hits)
	if len(hits) > 0 {
		s.Items = append(s.Items, m)
	}
}

// valueSpans returns the ranges to mask if the search value is a secret. They include occurrences
// inside longer words.
func valueSpans(typ, name, text string, q keypaths.Query) []span {
	content := keypaths.NewContent(typ, name, text)
	return spansOfHits(content, q, content.Find(q, maxHits+1))
}

// spansOfHits is like valueSpans for content in which q has already found hits.
func spansOfHits(content *keypaths.Content, q keypaths.Query, hits []keypaths.Hit) (all []span) {
	if q.Match != keypaths.MatchValue {
		q.Match = keypaths.MatchValue // one hit covers all literal occurrences in a value
		hits = slices.Concat(hits, content.Find(q, maxHits+1))
	}
	for _, h := range hits {
		all = append(all, span{h.From, h.To})
	}
	return all
}

// addClients fills in Match.UsedBy. It queries all namespaces concurrently, so that an unresponsive
// node causes only one timeout.
func (s *search) addClients(ctx context.Context) {
	reports := map[string]*usage.Report{}
	var wg sync.WaitGroup
	for _, m := range s.Items {
		if reports[m.Namespace] == nil {
			r := new(usage.Report)
			reports[m.Namespace] = r
			wg.Go(func() { *r = *s.usage.Report(ctx, m.Namespace, usage.MaxDays, s.actor.Viewer) })
		}
	}
	wg.Wait()
	for _, m := range s.Items {
		r, to := reports[m.Namespace], usage.OfConfig(m.key())
		edges := r.Where(func(e *usage.Edge) bool { return e.To == to })
		slices.SortStableFunc(edges, func(a, b usage.Edge) int { return cmp.Compare(b.Last, a.Last) })
		m.UsedBy = peers.Rows[usage.Edge]{Total: len(edges), Rows: edges[:min(len(edges), maxClients)]}
		s.Since = max(s.Since, r.Since, time.Now().AddDate(0, 0, -usage.MaxDays).UnixMilli())
		s.Partial = s.Partial || r.Lossy || slices.ContainsFunc(r.Answered, func(a peers.Answer) bool { return !a.OK })
	}
}
