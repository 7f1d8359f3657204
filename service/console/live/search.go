package live

import (
	"bytes"
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/config"
	"github.com/pharos-registry/pharos/service/config/mask"
)

// Hit is a search result.
type Hit struct {
	Kind      string `json:"kind" enum:"client,config,content,deleted,instance,namespace,service,user"`
	Namespace string `json:"namespaceId"`
	Group     string `json:"groupName"`
	Name      string `json:"name"`
	Detail    string `json:"detail"`
	Snippet   string `json:"snippet"`
	Line      int    `json:"line"`
	Gray      string `json:"grayName,omitempty"` // name of the canary version that contains the line
	Near      bool   `json:"near,omitempty"`     // the name matches only with a typo

	rank int
}

// maxHits is the number of best hits that a search retains. maxSnippetLength is the maximum length of a
// snippet in characters.
const (
	maxHits          = 2000
	maxSnippetLength = 200
)

// Hit kinds.
const (
	hitConfig    = "config"
	hitContent   = "content"
	hitService   = "service"
	hitInstance  = "instance"
	hitNamespace = "namespace"
	hitUser      = "user"
	hitDeleted   = "deleted"
	hitClient    = "client"
)

// Query describes a search.
type Query struct {
	Text      string   // must be lowercase
	Kinds     []string // empty means all but the slow kinds: content, deleted and client
	Namespace *string  // "" is the public namespace; nil means all
	Prefer    string   // ID of the namespace whose hits come first
}

func (q *Query) includesKind(kind string) bool {
	return slices.Contains(q.Kinds, kind) || (len(q.Kinds) == 0 && kind != hitContent && kind != hitDeleted && kind != hitClient)
}

// hitCollector collects the results of one user's search.
type hitCollector struct {
	Query

	viewer   auth.Viewer
	words    []string // Text split into words
	hits     []Hit
	typoHits []Hit // hits with a typo; used only if there are no exact hits
	limit    int   // number of hits to retain
	worst    *Hit  // worst retained exact hit; nil until the hits are first truncated
	partial  bool  // older deletions were not searched

	namespaceWords map[string][]string // the lowercase words of each display name, by namespace ID
}

// addIfContains records a hit if one of its names contains the whole query text.
func (c *hitCollector) addIfContains(h Hit, names ...string) {
	if at := indexIn(names, c.Text); at >= 0 {
		c.addHit(h, matchQuality{rank: min(at, rankSubstring)})
	}
}

// compareHits orders hits, best first.
func compareHits(a, b Hit) int {
	return cmp.Or(cmp.Compare(a.rank, b.rank), cmp.Compare(len(a.Name), len(b.Name)), cmp.Compare(a.Name, b.Name), cmp.Compare(a.Namespace, b.Namespace),
		cmp.Compare(a.Group, b.Group), cmp.Compare(a.Kind, b.Kind), cmp.Compare(a.Detail, b.Detail), cmp.Compare(a.Gray, b.Gray))
}

// Search returns the best hits that the viewer may see, at most limit of them, and whether more
// exist.
func (m *Monitor) Search(ctx context.Context, viewer auth.Viewer, q Query, limit int) (hits []Hit, more bool, err error) {
	f := &hitCollector{Query: q, viewer: viewer, words: strings.Fields(q.Text)}
	f.limit = min(max(limit, 0), maxHits) + 1 // one extra hit shows that more exist
	if err := m.searchNamespacesAndUsers(ctx, f); err != nil {
		return nil, false, err
	}
	if m.o.Naming != nil {
		m.searchNaming(f)
	}
	if m.o.Config != nil {
		if err := m.searchConfigs(ctx, f); err != nil {
			return nil, false, err
		}
	}
	if err := m.searchDeleted(ctx, f); err != nil {
		return nil, false, err
	}
	m.searchClients(ctx, f)
	if len(f.hits) == 0 {
		f.hits = f.typoHits
	}
	more = f.partial || len(f.hits) > limit
	hits = service.Window(f.hits, 0, limit, compareHits)
	if hits == nil {
		hits = []Hit{}
	}
	return hits, more, nil
}

// searchNamespacesAndUsers searches namespace names and IDs, and user names. It also records the
// namespace names for the searches that follow, which fall back to IDs if the names cannot be read.
func (m *Monitor) searchNamespacesAndUsers(ctx context.Context, f *hitCollector) error {
	// In a query of several words, a word can match the name of the namespace of any hit.
	if wanted := f.includesKind(hitNamespace); wanted || len(f.words) > 1 {
		all, err := m.o.Namespaces.KnownNames(ctx, f.viewer.Knows)
		if err != nil && wanted {
			return err
		}
		f.namespaceWords = make(map[string][]string, len(all))
		for _, n := range all {
			id := service.NamespaceID(n.ID)
			f.namespaceWords[id] = strings.Fields(strings.ToLower(n.Name))
			if wanted {
				f.addIfMatches(Hit{Kind: hitNamespace, Namespace: id, Name: n.Name, Detail: id}, n.Name, id)
			}
		}
	}
	if f.includesKind(hitUser) && f.viewer.Sees(auth.Resource{Fixed: "console/users"}) {
		for _, u := range m.o.Auth.UsersContaining("") {
			f.addIfMatches(Hit{Kind: hitUser, Name: u}, u)
		}
	}
	return nil
}

// searchConfigs searches config names and, if the query requests it, config content.
func (m *Monitor) searchConfigs(ctx context.Context, f *hitCollector) error {
	if f.includesKind(hitConfig) {
		m.configNames.search(m.o.Config.Cache(), f)
	}
	if !f.includesKind(hitContent) {
		return nil
	}
	visible := m.o.Config.Cache().Seen(f.viewer, f.Namespace, func(config.Found) bool { return true })
	return m.o.Config.SearchCopies(ctx, visible, func(x config.Found, gray string, content []byte) { m.searchContent(f, x, gray, content) })
}

// searchConfigName records a hit if the config exists, is visible, and its current names match.
func (c *hitCollector) searchConfigName(cache *config.Cache, k *config.Key) {
	x := config.Found{Key: k, Item: cache.Get(*k)}
	if x.Item == nil || x.Item.Formal == nil || x.About() == nil {
		return
	}
	if m, ok := c.match(service.NamespaceID(k.Tenant), k.DataID, k.Group, x.About().AppName, x.About().Desc); ok && c.viewer.Sees(config.Resource(*k)) {
		c.addHit(configHit(x), m)
	}
}

func configHit(x config.Found) Hit {
	return Hit{Kind: hitConfig, Namespace: service.NamespaceID(x.Key.Tenant), Group: x.Key.Group, Name: x.Key.DataID, Detail: configDetail(x)}
}

func (m *Monitor) searchContent(f *hitCollector, x config.Found, gray string, content []byte) {
	line, text, ok := findLine(content, f.Text)
	if ok && m.o.Masker.Restricts() { // search hides secrets from all users
		line, text, ok = findLine([]byte(m.o.Masker.Hide(x.Key.DataID, string(content)).Shown), f.Text)
	}
	snippet := text
	if ok && !m.o.Masker.Restricts() {
		snippet = redactSnippet(x.Key.DataID, string(content), line, text)
	}
	if ok {
		h := configHit(x)
		h.Kind, h.Line, h.Snippet, h.Gray = hitContent, line, snippet, gray
		if gray != "" {
			h.Detail = strings.TrimSuffix(gray+" · "+h.Detail, " · ")
		}
		f.addIfContains(h, text)
	}
}

// redactSnippet returns the snippet for a line, cut off where a secret begins. When masking is
// disabled, users can search for a secret, but a search for the secret's key must not display the
// secret.
func redactSnippet(name, content string, line int, snippet string) string {
	from, text := 0, "" // the offset and text of the requested line
	for l := range strings.Lines(content) {
		from += len(text)
		text = l
		line--
		if line == 0 {
			break
		}
	}
	for _, s := range (mask.Viewer{}).SpansFor(name)(content) {
		if s[0] < from+len(text) && from < s[1] { // the secret overlaps the line
			before := []rune(strings.TrimLeft(content[from:max(from, s[0])], " \t"))
			// Keep the end of the text before the secret, so that it fits in a snippet with the token.
			return string(before[max(0, len(before)-maxSnippetLength+len(mask.Token)):]) + mask.Token
		}
	}
	return snippet
}

// configDetail returns a config's type, application and description as one line.
func configDetail(x config.Found) string {
	var parts []string
	for _, p := range []string{x.Item.Formal.Type, x.About().AppName, x.About().Desc} {
		if p != "" {
			parts = append(parts, p)
		}
	}
	return strings.Join(parts, " · ")
}

// findLine returns the first line that contains text, and its 1-based line number. The search
// ignores case, but text must be lowercase. A long line is shortened to maxSnippetLength characters
// around the match.
func findLine(content []byte, text string) (n int, line string, ok bool) {
	if !bytes.Contains(bytes.ToLower(content), []byte(text)) {
		return 0, "", false
	}
	for l := range bytes.Lines(content) {
		n++
		if bytes.Contains(bytes.ToLower(l), []byte(text)) {
			line = strings.ToValidUTF8(strings.TrimSpace(string(l)), "\uFFFD")
			if r := []rune(line); len(r) > maxSnippetLength {
				lower := strings.ToLower(line) // preserves the rune count, but not always the byte count
				runesBeforeMatch := len([]rune(lower[:max(0, strings.Index(lower, text))]))
				start := max(0, runesBeforeMatch-maxSnippetLength/2)
				line = string(r[start:min(len(r), start+maxSnippetLength)])
			}
			return n, line, true
		}
	}
	return 0, "", false
}
