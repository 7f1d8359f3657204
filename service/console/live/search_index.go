package live

import (
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/config"
)

const (
	// maxChangedNames is the number of changed configs beyond which the name index is discarded.
	maxChangedNames = 10_000
	// fieldStart precedes each name in the index.
	fieldStart = "\x00"
)

// nameIndex finds the configs that may match a search, without following a pointer for each config.
// The first search builds it. Configs that have changed since then are examined individually.
type nameIndex struct {
	building sync.Mutex // lets concurrent searches share one build; acquired before mu

	mu      sync.Mutex // guards the following fields
	blocks  []nameBlock
	changed map[config.Key]bool // nil while there is no index and none is being built
}

// nameBlock holds the names of up to blockRecords configs of one namespace. It is immutable.
type nameBlock struct {
	tenant  string
	text    string // the data ID, group, application and description of each config, in lowercase
	records []nameRecord
}

const blockRecords = 4096

type nameRecord struct {
	key *config.Key
	end int // offset in nameBlock.text at which the names of the config end
}

func (x *nameIndex) noteChange(k config.Key) {
	x.mu.Lock()
	defer x.mu.Unlock()
	if len(x.changed) >= maxChangedNames {
		x.blocks, x.changed = nil, nil
	}
	if x.changed != nil { // copy the strings, which could keep a whole request in memory
		x.changed[config.Key{Tenant: strings.Clone(k.Tenant), Group: strings.Clone(k.Group), DataID: strings.Clone(k.DataID)}] = true
	}
}

// snapshot returns the index, and the configs for which it is outdated.
func (x *nameIndex) snapshot(cache *config.Cache) (blocks []nameBlock, changed map[config.Key]bool) {
	x.building.Lock()
	defer x.building.Unlock()
	x.mu.Lock()
	// Start tracking changes before the build, so that none is missed.
	if x.blocks == nil {
		x.changed = map[config.Key]bool{}
	}
	blocks, changed = x.blocks, maps.Clone(x.changed)
	x.mu.Unlock()
	if blocks != nil {
		return blocks, changed
	}
	blocks = buildBlocks(cache)
	x.mu.Lock()
	defer x.mu.Unlock()
	if x.changed != nil { // otherwise noteChange discarded the index during the build
		x.blocks = blocks
	}
	return blocks, nil
}

func buildBlocks(cache *config.Cache) (blocks []nameBlock) {
	var text []byte
	var records []nameRecord
	flush := func() {
		if len(records) > 0 {
			blocks = append(blocks, nameBlock{records[0].key.Tenant, string(text), slices.Clone(records)})
		}
		text, records = text[:0], records[:0]
	}
	all, _ := cache.ByID(nil)
	for x := range all {
		if len(records) == blockRecords || (len(records) > 0 && records[0].key.Tenant != x.Key.Tenant) {
			flush()
		}
		for _, name := range [...]string{x.Key.DataID, x.Key.Group, x.About().AppName, x.About().Desc} {
			text = append(append(text, fieldStart...), strings.ToLower(name)...)
		}
		records = append(records, nameRecord{x.Key, len(text)})
	}
	flush()
	return blocks
}

// each calls fn with the key and the names of every config whose names contain part.
func (b *nameBlock) each(part string, fn func(k *config.Key, names string)) {
	for i, start := 0, 0; i < len(b.records); i++ {
		at := strings.Index(b.text[start:], part)
		if at < 0 {
			return
		}
		// Advance i and start to the record that contains the match.
		for at += start; b.records[i].end <= at; i++ {
			start = b.records[i].end
		}
		fn(b.records[i].key, b.text[start:b.records[i].end])
		start = b.records[i].end
	}
}

// configSearch is one search of a nameIndex.
type configSearch struct {
	*hitCollector

	cache    *config.Cache
	changed  map[config.Key]bool
	prefixes []string // each word after fieldStart
}

// search records the configs whose names match. It tries typos only if there is no exact hit.
func (x *nameIndex) search(cache *config.Cache, f *hitCollector) {
	if len(f.words) == 0 {
		return
	}
	blocks, changed := x.snapshot(cache)
	s := configSearch{hitCollector: f, cache: cache, changed: changed}
	for _, word := range f.words {
		s.prefixes = append(s.prefixes, fieldStart+word)
	}
	for k := range changed {
		if s.includes(k.Tenant) {
			f.searchConfigName(cache, &k)
		}
	}
	for _, scan := range []func(*nameBlock){s.scanExact, s.scanTypos} {
		for i := range blocks {
			if s.includes(blocks[i].tenant) {
				scan(&blocks[i])
			}
		}
		if len(f.hits) > 0 || !slices.ContainsFunc(f.words, allowsTypo) {
			return
		}
	}
}

func (s *configSearch) includes(tenant string) bool {
	some, _ := s.viewer.SeesIn(tenant, auth.Config)
	return some && (s.Namespace == nil || *s.Namespace == tenant)
}

// requiredWords returns the words that must occur in the names of a config in b, and the longest of them.
func (s *configSearch) requiredWords(b *nameBlock) (words []string, longest string) {
	if len(s.words) == 1 {
		return s.words, s.words[0]
	}
	ns := service.NamespaceID(b.tenant)
	for _, word := range s.words {
		if s.matchesNamespace(ns, word) {
			continue
		}
		words = append(words, word)
		if len(word) > len(longest) {
			longest = word
		}
	}
	return words, longest
}

// scanExact examines the configs in b whose names contain all required words. It skips a config that has
// changed, which search examines separately, or that cannot be among the best hits.
func (s *configSearch) scanExact(b *nameBlock) {
	words, longest := s.requiredWords(b)
	ns := service.NamespaceID(b.tenant)
	b.each(longest, func(k *config.Key, names string) {
		if slices.ContainsFunc(words, func(word string) bool { return word != longest && !strings.Contains(names, word) }) {
			return
		}
		// Find the best rank that the config could get.
		rank := rankSubstring
		if slices.ContainsFunc(s.prefixes, func(prefix string) bool { return strings.Contains(names, prefix) }) {
			rank = rankPrefix
		}
		if !s.isOutranked(ns, k.DataID, rank) && !s.changed[*k] {
			s.searchConfigName(s.cache, k)
		}
	})
}

// scanTypos examines the configs in b in which each required word occurs in a name, or with a typo in the
// data ID.
func (s *configSearch) scanTypos(b *nameBlock) {
	words, longest := s.requiredWords(b)
	examine := func(k *config.Key, names string) {
		dataID, _, _ := strings.Cut(names[len(fieldStart):], fieldStart)
		isAbsent := func(word string) bool { return !containsWithTypo(dataID, word) && !strings.Contains(names, word) }
		if !slices.ContainsFunc(words, isAbsent) && !s.changed[*k] {
			s.searchConfigName(s.cache, k)
		}
	}
	if !allowsTypo(longest) {
		b.each(longest, examine)
		return
	}
	// One typo, even a transposition, leaves the text on one side of the middle byte intact.
	left, right := longest[:len(longest)/2], longest[len(longest)/2+1:]
	b.each(left, examine)
	b.each(right, func(k *config.Key, names string) {
		if !strings.Contains(names, left) { // otherwise the config was examined above
			examine(k, names)
		}
	})
}
