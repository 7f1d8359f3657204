package client

import (
	"context"
	"encoding/json"
	"net/http"
	"net/url"
)

const rulePath = "/v3/admin/governance/rule"

// Rules provides the traffic rule calls.
type Rules struct{ c *Client }

// Rules returns the traffic rule API.
func (c *Client) Rules() Rules { return Rules{c} }

// RuleKey identifies the config that stores a rule.
type RuleKey struct {
	ConfigKey

	Kind string // may be empty if the data ID implies the kind
}

func (k RuleKey) paramsWithMD5(md5 string) url.Values {
	params := k.params()
	params.Set("kind", k.Kind)
	params.Set("expect", md5)
	return params
}

// ListedRule is the rule summary returned by [Rules.List].
type ListedRule struct {
	DataID   string `json:"dataId"`
	Group    string `json:"groupName"`
	Kind     string `json:"kind"`
	Disabled bool   `json:"disabled"`
	Problems int    `json:"problems"`
}

// Rule is a config parsed as a traffic rule.
type Rule struct {
	MD5        string // the constant Absent if the config does not exist
	Value      json.RawMessage
	Unreadable string // parse error, if the config could not be parsed into Value
	Problems   []struct{ Path, Message string }
}

// List lists the rules in a namespace whose names contain text.
func (r Rules) List(ctx context.Context, namespace, text string) ([]ListedRule, error) {
	return listAll[ListedRule](ctx, r.c, rulePath+"/list", url.Values{"namespaceId": {namespace}, "q": {text}})
}

// Get reads a rule.
func (r Rules) Get(ctx context.Context, k RuleKey) (Rule, error) {
	return Do[Rule](ctx, r.c, http.MethodGet, rulePath, k.paramsWithMD5(""))
}

// Preview validates a rule value, or the inputs of a preset, and returns the resulting rule without
// storing it.
func (r Rules) Preview(ctx context.Context, k RuleKey, value json.RawMessage, preset string) (Rule, error) {
	params := k.paramsWithMD5("")
	params.Set("content", string(value))
	params.Set("preset", preset)
	return Do[Rule](ctx, r.c, http.MethodPost, rulePath+"/preview", params)
}

// Publish replaces a rule if its current MD5 is expect.
func (r Rules) Publish(ctx context.Context, k RuleKey, value json.RawMessage, expect string, consent Consent) error {
	params := consent.addTo(k.paramsWithMD5(expect))
	params.Set("content", string(value))
	return r.c.write(ctx, http.MethodPost, rulePath, params)
}

// Remove removes a rule if its current MD5 is expect.
func (r Rules) Remove(ctx context.Context, k RuleKey, expect string, consent Consent) error {
	return r.c.write(ctx, http.MethodDelete, rulePath, consent.addTo(k.paramsWithMD5(expect)))
}
