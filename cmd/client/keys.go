package client

import (
	"cmp"
	"context"
	"encoding/json"
	"net/http"
	"net/url"
	"strings"

	"github.com/pharos-registry/pharos/service/console/replace"
)

// KeyQuery searches configs by key, by value, or for a value under a key.
type KeyQuery struct {
	Key   string // a substring of the key's path
	Value string // a whole word in a value; "" selects the whole value of each key
}

func (q KeyQuery) params(namespace string) url.Values {
	return url.Values{"namespaceId": {namespace}, "key": {q.Key}, "secretValue": {q.Value}, "match": {"word"}}
}

// KeyMatch is a config version in which a KeyQuery has hits.
type KeyMatch struct {
	ConfigKey

	Gray string   `json:"grayName"` // name of the canary version; empty for the main version
	MD5  string   `json:"md5"`
	Hits []KeyHit `json:"hits,omitempty"`

	Selected []int `json:"occurrences"` // indexes of the hits to replace; set by the caller
}

// KeyHit is one place that matches a KeyQuery.
type KeyHit struct {
	Line  int    `json:"line"`
	Path  string `json:"path"`  // empty in a comment, or if the content has no keys
	Fixed bool   `json:"fixed"` // the hit is not a value, so it cannot be replaced
}

// FoundKeys is the result of FindKeys.
type FoundKeys struct {
	Items     []KeyMatch
	Truncated bool // a limit was reached, so there may be more hits
	Masked    int  // number of versions that were searched without their secrets
	Unread    int  // number of versions that are encrypted or unreadable
}

// FindKeys searches the configs of a namespace. An empty namespace searches all namespaces. If there
// are paths, which are patterns of the form GROUP/NAME, it skips the configs that match none.
func (c *Client) FindKeys(ctx context.Context, namespace string, paths []string, q KeyQuery) (FoundKeys, error) {
	params := q.params(namespace)
	params.Set("paths", strings.Join(paths, "\n"))
	return call[FoundKeys](ctx, c, request{method: http.MethodPost, path: extPath + "/keys/find", params: params, idempotent: true})
}

// ReplaceValues replaces the selected hits of q in one namespace. It returns
// descriptions of the changes that were rejected after validation.
func (c *Client) ReplaceValues(ctx context.Context, namespace string, q KeyQuery, with string, matches []KeyMatch, consent Consent) (skipped []string, err error) {
	selection := make([]KeyMatch, len(matches))
	for i, m := range matches {
		m.Hits = nil // the server logs the selection, and a path can contain the value
		selection[i] = m
	}
	b, err := json.Marshal(selection)
	if err != nil {
		return nil, err
	}
	params := consent.addTo(q.params(namespace))
	params.Set("secretReplacement", with)
	params.Set("selection", string(b))
	out, err := Do[struct{ Skipped []string }](ctx, c, http.MethodPost, extPath+"/keys/replace", params, asJob)
	return out.Skipped, err
}

func transferParams(source, target *Config) url.Values {
	params := target.params()
	params.Set("sourceNamespaceId", cmp.Or(source.Namespace, "public"))
	params.Set("sourceGroupName", source.Group)
	params.Set("sourceDataId", source.DataID)
	return params
}

// CompareKeys lists the keys whose values differ between two configs.
func (c *Client) CompareKeys(ctx context.Context, source, target *Config) (replace.Compared, error) {
	return Do[replace.Compared](ctx, c, http.MethodGet, extPath+"/keys/compare", transferParams(source, target))
}

// CopyKeys copies the keys with the given paths from source to target, provided that neither config
// has changed since it was read.
func (c *Client) CopyKeys(ctx context.Context, source, target *Config, paths []string, consent Consent) error {
	b, err := json.Marshal(paths)
	if err != nil {
		return err
	}
	params := consent.addTo(transferParams(source, target))
	params.Set("sourceMd5", source.MD5)
	params.Set("targetMd5", target.MD5)
	params.Set("keys", string(b))
	return c.write(ctx, http.MethodPost, extPath+"/keys/copy", params)
}

// Protection is the input that a namespace requires with each write.
type Protection struct {
	Namespace string `json:"namespaceId"`
	Protected bool   `json:"protected"`    // Consent.Confirm must name the namespace
	Note      bool   `json:"noteRequired"` // Consent.Note must be set
}

// Protections returns the protection of each visible namespace that has a policy, by ID.
func (c *Client) Protections(ctx context.Context) (map[string]Protection, error) {
	all, err := Do[[]Protection](ctx, c, http.MethodGet, extPath+"/namespace/policies", nil)
	byID := map[string]Protection{}
	for _, p := range all {
		byID[p.Namespace] = p
	}
	return byID, err
}

// Secret is the value of one key of a config, or of the whole config if Key is empty.
type Secret struct {
	ConfigKey

	Type       string // the type of a new config; optional
	Key, Value string
}

// SetSecret sets a secret, and creates its key or config if needed.
func (c *Client) SetSecret(ctx context.Context, x Secret, consent Consent) (replace.SecretSet, error) {
	params := consent.addTo(x.params())
	params.Set("type", x.Type)
	params.Set("key", x.Key)
	params.Set("secretValue", x.Value)
	return Do[replace.SecretSet](ctx, c, http.MethodPost, extPath+"/keys/secret", params)
}
