package remote

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"strings"

	"github.com/pharos-registry/pharos/service/operations/transfer"
)

// restoreHiddenFields restores the use, effect and schema fields that the publish request p erased
// on a Nacos 3 server. Its API exposes them only in the history entry of the replaced version.
func (n *nacosClient) restoreHiddenFields(ctx context.Context, c transfer.Change, p url.Values) error {
	previous, err := n.replacedFields(ctx, c)
	erased := false
	for param, field := range map[string]string{"use": "c_use", "effect": "effect", "schema": "c_schema"} {
		if value, _ := previous[field].(string); value != "" && p.Get(param) == "" {
			p.Set(param, value)
			erased = true
		}
	}
	if erased {
		err = n.write(ctx, http.MethodPost, configsV3, p, http.Header{"Casmd5": {c.Record.MD5()}})
	}
	if err != nil {
		return fmt.Errorf("config was published, but restoring its use, effect and schema fields failed (check its history for the previous values): %w", err)
	}
	return nil
}

// replacedFields returns the extended fields of the version that c just replaced, or nil if that
// version is not among the ten latest history entries.
func (n *nacosClient) replacedFields(ctx context.Context, c transfer.Change) (fields map[string]any, _ error) {
	const path, recent = "/v3/admin/cs/history", "10"
	list, err := get[page[historyRow]](ctx, n.apiClient, path+"/list", setParams(n.params(c.Key), map[string]string{"pageNo": "1", "pageSize": recent}))
	if err != nil {
		return nil, err
	}
	for _, listed := range list.PageItems {
		r, err := get[historyRow](ctx, n.apiClient, path, setParams(n.params(c.Key), map[string]string{"nid": listed.ID.String()}))
		if err != nil {
			return nil, err
		}
		if strings.TrimSpace(r.OpType) != "U" || r.PublishType == "gray" || (transfer.Record{"content": r.Content}).MD5() != c.Expect {
			continue
		}
		if r.ExtInfo != nil && *r.ExtInfo != "" {
			err = json.Unmarshal([]byte(*r.ExtInfo), &fields)
		}
		return fields, err
	}
	return fields, nil
}
