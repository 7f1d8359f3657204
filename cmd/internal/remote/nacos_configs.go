package remote

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/operations/transfer"
)

const configsV1, configsV3 = "/v1/cs/configs", "/v3/admin/cs/config"

// configRow is a config or a beta release in any version of the API.
type configRow struct {
	DataID, Group, GroupName, Content, MD5, EncryptedDataKey string
	Type, AppName, Desc, ConfigTags, Use, Effect, Schema     string
	BetaIps, GrayRule                                        string
}

func (n *nacosClient) params(k transfer.Key) url.Values {
	if n.v3 {
		return url.Values{"namespaceId": {service.NamespaceID(k.Namespace)}, "groupName": {k.Group}, "dataId": {k.Name}}
	}
	p := url.Values{"tenant": {k.Namespace}, "group": {k.Group}, "dataId": {k.Name}}
	if n.isRNacos && k.Name == "" {
		return url.Values{"tenant": {k.Namespace}}
	}
	return p
}

func (n *nacosClient) search(ctx context.Context, k transfer.Key) ([]configRow, error) {
	return listAll[configRow](ctx, n.apiClient, n.byVersion(configsV1, configsV3+"/list"), setParams(n.params(k), map[string]string{"search": "accurate"}))
}

// listConfigs returns an entry for each config and another for its beta release. Nacos cannot list
// beta releases, so the second entry is returned whether or not the release exists.
func (n *nacosClient) listConfigs(ctx context.Context, namespaces []string) (all []transfer.Entry, _ error) {
	for _, id := range namespaces {
		rows, err := n.search(ctx, transfer.Key{Namespace: id})
		if err != nil {
			return nil, err
		}
		for _, r := range rows {
			k := transfer.Key{Kind: transfer.Config, Namespace: id, Group: cmp.Or(r.Group, r.GroupName), Name: r.DataID}
			all = append(all, transfer.Entry{Key: k, Stamp: transfer.Sum(r)}, transfer.Entry{Key: k.As(transfer.Gray, persistence.BetaName)})
		}
	}
	return all, nil
}

// fetchConfigRow returns the config or beta release that k identifies, or nil if it does not exist.
func (n *nacosClient) fetchConfigRow(ctx context.Context, k transfer.Key) (r *configRow, err error) {
	switch {
	case n.isRNacos:
		var rows []configRow
		if rows, err = n.search(ctx, k); len(rows) > 0 {
			r = &rows[0]
		}
	case k.Kind == transfer.Gray:
		r, err = get[*configRow](ctx, n.apiClient, n.byVersion(configsV1, configsV3+"/beta"), setParams(n.params(k), map[string]string{"beta": "true"}))
	default:
		r, err = get[*configRow](ctx, n.apiClient, n.byVersion(configsV1, configsV3), setParams(n.params(k), map[string]string{"show": "all"}))
		if !n.v3 && errors.Is(err, errEmptyResponse) { // v1 returns an empty body for a missing config
			err = nil
		}
	}
	if isNotFound(err) {
		err = nil
	}
	return r, err
}

func (n *nacosClient) getConfig(ctx context.Context, k transfer.Key) (transfer.Record, error) {
	r, err := n.fetchConfigRow(ctx, k)
	if r == nil || err != nil {
		return nil, err
	}
	out := transfer.Record{"content": r.Content, "encryptedDataKey": r.EncryptedDataKey}
	switch {
	case r.DataID == "":
		return nil, errors.New("response is not a config")
	case r.DataID != k.Name || cmp.Or(r.Group, r.GroupName) != k.Group:
		return nil, errors.New("the Nacos database compares names case-insensitively and returned a different config with a similar name; rename one of the two configs")
	}
	if err := r.checkUnaltered(); err != nil {
		return nil, err
	}
	if k.Kind == transfer.Gray {
		out["rule"] = cmp.Or(r.GrayRule, persistence.BetaRule(r.BetaIps).String())
		return out, nil
	}
	out["type"] = r.Type
	out["appName"] = r.AppName
	out["desc"] = r.Desc
	out["config_tags"] = r.ConfigTags
	out["use"] = r.Use
	out["effect"] = r.Effect
	out["schema"] = r.Schema
	return out, nil
}

var errUnsupportedRollout = errors.New("only beta and tag rollouts can be written to Nacos")

// publish writes a config, or a beta or tag rollout of a config.
func (n *nacosClient) publish(ctx context.Context, c transfer.Change) error {
	if c.Record["encryptedDataKey"] != "" && !n.atLeastV25 {
		return errors.New("the API of this Nacos version may drop the data key of an encrypted config; publish this config with an SDK instead")
	}
	p, h := setParams(n.params(c.Key), c.Record), http.Header{}
	p.Set(n.byVersion("src_user", "srcUser"), "from "+c.Origin)
	p.Set("configTags", c.Record["config_tags"])
	switch rule, _ := persistence.ParseGrayRule(c.Record["rule"]); {
	case c.Key.Kind == transfer.Config:
		// Only the v3 API erases hidden fields, and a new config (Expect is empty) has none to restore.
		if err := n.replaceConfig(ctx, c, p); err != nil || !n.v3 || c.Expect == "" {
			return err
		}
		return n.restoreHiddenFields(ctx, c, p)
	case strings.TrimSpace(rule.Expr) == "": // Nacos would publish it to all clients
		return errUnsupportedRollout
	case rule.Type == "beta":
		h.Set("Betaips", rule.Expr)
	case rule.Type == "tag":
		p.Set("tag", rule.Expr)
	default:
		return errUnsupportedRollout
	}
	return n.write(ctx, http.MethodPost, n.byVersion(configsV1, configsV3), p, h)
}

// remove deletes a config, or a beta or tag rollout of a config.
func (n *nacosClient) remove(ctx context.Context, k transfer.Key) error {
	p, path := n.params(k), n.byVersion(configsV1, configsV3)
	switch tag, tagged := strings.CutPrefix(k.Part, persistence.TagPrefix); {
	case k.Kind == transfer.Config: // needs no further parameter
	case k.Part == persistence.BetaName:
		path = n.byVersion(path, path+"/beta")
		p.Set("beta", "true")
	case !tagged || tag == "":
		return errUnsupportedRollout
	case n.atLeastV25:
		p.Set("tag", k.Part)
	default:
		p.Set("tag", tag)
	}
	return n.write(ctx, http.MethodDelete, path, p, nil)
}

// historyRow is a config history entry in any API version.
type historyRow struct {
	ID                                                      json.Number
	Content, EncryptedDataKey, AppName, OpType, PublishType string
	SrcIP, SrcUser, GrayName, ExtInfo                       *string
	LastModifiedTime, ModifyTime                            json.RawMessage
}

func (n *nacosClient) History(ctx context.Context, k transfer.Key) ([]transfer.Version, error) {
	if n.isRNacos {
		return nil, nil
	}
	path := n.byVersion("/v1/cs/history", "/v3/admin/cs/history")
	list, err := get[page[historyRow]](ctx, n.apiClient, n.byVersion(path, path+"/list"),
		setParams(n.params(k), map[string]string{"search": "accurate", "pageNo": "1", "pageSize": strconv.Itoa(transfer.MaxVersions)}))
	if err != nil {
		return nil, err
	}
	return transfer.Newest(list.PageItems, func(listed historyRow) (*transfer.Version, error) {
		r, err := get[historyRow](ctx, n.apiClient, path, setParams(n.params(k), map[string]string{"nid": listed.ID.String()}))
		if err != nil {
			return nil, err
		}
		at, err := parseTime(strings.Trim(cmp.Or(string(r.LastModifiedTime), string(r.ModifyTime)), `"`))
		return &transfer.Version{
			Content: r.Content, EncryptedDataKey: r.EncryptedDataKey, AppName: r.AppName, Op: r.OpType, PublishType: r.PublishType,
			SrcIP: r.SrcIP, SrcUser: r.SrcUser, GrayName: r.GrayName, ExtInfo: r.ExtInfo, Modified: at,
		}, err
	})
}

// parseTime parses the time formats of all Nacos versions and of Derby. Times without a zone are
// local.
func parseTime(s string) (t time.Time, err error) {
	if ms, err := strconv.ParseInt(s, 10, 64); err == nil {
		return time.UnixMilli(ms), nil
	}
	for _, layout := range []string{time.RFC3339, "2006-01-02T15:04:05-0700", time.DateTime} {
		if t, err = time.ParseInLocation(layout, s, time.Local); err == nil {
			break
		}
	}
	return t, err
}
