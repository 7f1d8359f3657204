package client

import (
	"context"
	"fmt"
	"net/http"
	"net/url"
)

const configPath = "/v3/console/cs/config"

// ConfigKey names a config.
type ConfigKey struct {
	Namespace string `json:"namespaceId"` // "" is the public one
	Group     string `json:"groupName"`
	DataID    string `json:"dataId"`
}

func (k ConfigKey) params() url.Values {
	return url.Values{"namespaceId": {k.Namespace}, "groupName": {k.Group}, "dataId": {k.DataID}}
}

// Config is a config. In a list it has no content, description, tags or time.
type Config struct {
	ConfigKey

	Content  string `json:"content"`
	MD5      string `json:"md5"`
	Type     string `json:"type"` // such as yaml
	App      string `json:"appName"`
	Desc     string `json:"desc"`
	Tags     string `json:"configTags"` // joined by commas
	Modified int64  `json:"modifyTime"` // unix ms

	DataKey string `json:"encryptedDataKey,omitempty"` // of a content that a client has encrypted
}

// Config reads a config. It returns ErrNotFound if there is none.
func (c *Client) Config(ctx context.Context, k ConfigKey) (*Config, error) {
	found, err := call[*Config](ctx, c, request{method: http.MethodGet, path: configPath, params: k.params()})
	if err == nil && found == nil {
		err = fmt.Errorf("config %s in group %s: %w", k.DataID, k.Group, ErrNotFound)
	}
	return found, err
}

// Configs lists the configs of a namespace whose names match: "*" in them is any text, and
// "" any name.
func (c *Client) Configs(ctx context.Context, names ConfigKey) ([]Config, error) {
	params := names.params()
	params.Set("search", "blur")
	return all[Config](ctx, c, configPath+"/list", params)
}

// PublishConfig writes a config. If md5 is not "", the config must have that digest; "0" asks that there is none.
// A type, application, description or tags that are "" stay as they are.
func (c *Client) PublishConfig(ctx context.Context, p Config, md5 string) error {
	params := p.params()
	params.Set("content", p.Content)
	for name, v := range map[string]string{"type": p.Type, "appName": p.App, "desc": p.Desc, "configTags": p.Tags} {
		if v != "" {
			params.Set(name, v)
		}
	}
	r := request{method: http.MethodPost, path: configPath, params: params}
	if md5 != "" {
		r.header = http.Header{"Casmd5": {md5}}
	}
	_, err := call[bool](ctx, c, r)
	return err
}

// RemoveConfig removes a config. It is no error if there is none.
func (c *Client) RemoveConfig(ctx context.Context, k ConfigKey) error {
	_, err := call[bool](ctx, c, request{method: http.MethodDelete, path: configPath, params: k.params()})
	return err
}
