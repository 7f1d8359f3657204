package client

import (
	"context"
	"fmt"
	"net/http"
	"net/url"
)

const configPath = "/v3/console/cs/config"

// ConfigKey identifies a config.
type ConfigKey struct {
	Namespace string `json:"namespaceId"` // empty means the public namespace
	Group     string `json:"groupName"`
	DataID    string `json:"dataId"`
}

func (k ConfigKey) params() url.Values {
	return url.Values{"namespaceId": {k.Namespace}, "groupName": {k.Group}, "dataId": {k.DataID}}
}

// Config is a config with its metadata. List results omit Content, Desc, Tags and Modified.
type Config struct {
	ConfigKey

	Content  string `json:"content"`
	MD5      string `json:"md5"`
	Type     string `json:"type"` // content format, such as yaml
	App      string `json:"appName"`
	Desc     string `json:"desc"`
	Tags     string `json:"configTags"` // comma-separated
	Modified int64  `json:"modifyTime"` // Unix milliseconds

	DataKey string `json:"encryptedDataKey,omitempty"` // encrypted data key; set if an SDK encrypted the content
}

// Config reads a config. It returns ErrNotFound if the config does not exist.
func (c *Client) Config(ctx context.Context, k ConfigKey) (*Config, error) {
	found, err := call[*Config](ctx, c, request{method: http.MethodGet, path: configPath, params: k.params()})
	if err == nil && found == nil {
		err = fmt.Errorf("config %s in group %s: %w", k.DataID, k.Group, ErrNotFound)
	}
	return found, err
}

// Configs lists the configs in a namespace whose group and data ID match the given patterns. "*"
// matches any substring, and an empty pattern matches every name.
func (c *Client) Configs(ctx context.Context, names ConfigKey) ([]Config, error) {
	params := names.params()
	params.Set("search", "blur")
	return listAll[Config](ctx, c, configPath+"/list", params)
}

// SearchConfigs lists the configs in a namespace whose content contains text. It does not search the
// secrets that are masked for the user.
func (c *Client) SearchConfigs(ctx context.Context, namespace, text string) ([]Config, error) {
	return listAll[Config](ctx, c, extPath+"/configs", url.Values{"namespaceId": {namespace}, "content": {text}, "sort": {"dataId"}})
}

// PublishConfig creates or updates a config. A non-empty md5 must match the current content; "0"
// requires that the config does not exist. Empty Type, App, Desc and Tags fields leave the stored
// values unchanged.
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
