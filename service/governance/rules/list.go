package rules

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/pharos-registry/pharos/service/config"
)

// maxKindCacheEntries limits the size of Service.kindByMD5, which saves List from rereading every
// YAML config.
const maxKindCacheEntries = 50_000

// Summary describes one rule config in the result of List.
type Summary struct {
	Kind     string `json:"kind"`
	Group    string `json:"groupName"`
	DataID   string `json:"dataId"`
	Modified int64  `json:"modified"` // the time of the last change, in Unix milliseconds
	Gray     bool   `json:"gray"`     // whether the config has a canary version (Nacos: gray)
	Disabled bool   `json:"disabled"`
	Problems int    `json:"problems"` // the number of problems

	kind  *Kind
	found config.Found
}

// List returns the rules among a namespace's matching configs, sorted by data ID. It leaves
// Disabled and Problems unset; call Inspect to fill them in.
func (s *Service) List(ctx context.Context, tenant string, match func(config.Key) bool) ([]Summary, error) {
	c, out := s.catalog(), []Summary{}
	add := func(x config.Found, k *Kind) {
		if k != nil {
			out = append(out, Summary{
				Kind: k.ID, Group: x.Key.Group, DataID: x.Key.DataID, Modified: x.Item.Formal.Modified, Gray: len(x.Item.Grays()) > 0, kind: k, found: x,
			})
		}
	}
	var unread []config.Found
	for _, x := range s.configs.Configs(&tenant) {
		if !match(*x.Key) {
			continue
		}
		k, known := c.kindByDataID(x.Key.DataID), true
		if k == nil && isYAML(x) {
			k, known = s.cachedKind(x.Item.Formal.MD5)
		}
		if !known {
			unread = append(unread, x)
		}
		add(x, k)
	}
	err := s.configs.EachText(ctx, unread, func(x config.Found, content []byte) {
		k := c.kindByContent(string(content))
		s.cacheKind(x.Item.Formal.MD5, k)
		add(x, k)
	})
	slices.SortFunc(out, func(a, b Summary) int { return cmp.Or(cmp.Compare(a.DataID, b.DataID), cmp.Compare(a.Group, b.Group)) })
	return out, err
}

// Inspect reads the rules in one page of List's result, and sets their Disabled and Problems
// fields.
func (s *Service) Inspect(ctx context.Context, page []Summary) error {
	found, rows := make([]config.Found, len(page)), map[config.Key]*Summary{}
	for i := range page {
		found[i], rows[*page[i].found.Key] = page[i].found, &page[i]
	}
	return s.configs.EachText(ctx, found, func(x config.Found, content []byte) {
		row := rows[*x.Key]
		r := Rule{Content: string(content), kind: row.kind}
		r.parse(row.kind.target(row.DataID))
		row.Disabled, row.Problems = memberString(r.Value, "enabled") == "false", len(r.Problems)
		if r.Unreadable != "" {
			row.Problems = 1
		}
	})
}

func isYAML(x config.Found) bool {
	return x.Item.Formal.Type == formatYAML || strings.HasSuffix(x.Key.DataID, ".yaml") || strings.HasSuffix(x.Key.DataID, ".yml")
}

func (s *Service) cachedKind(md5 string) (*Kind, bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	k, ok := s.kindByMD5[md5]
	return k, ok
}

func (s *Service) cacheKind(md5 string, k *Kind) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.kindByMD5) >= maxKindCacheEntries {
		clear(s.kindByMD5)
	}
	s.kindByMD5[md5] = k
}
