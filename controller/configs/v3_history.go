package configs

import (
	"strconv"

	"github.com/pharos-registry/pharos/controller/dialect"
	"github.com/pharos-registry/pharos/controller/form"
	"github.com/pharos-registry/pharos/middleware"
	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/config"
)

// versionBasic is a history entry in a v3 list response.
type versionBasic struct {
	configBasic
	SrcIP   *string `json:"srcIp"`
	SrcUser *string `json:"srcUser"`
	Op      string  `json:"opType"`
	Kind    string  `json:"publishType"`
}

// versionFull is a history entry with its content in a v3 response.
type versionFull struct {
	versionBasic
	Content      string  `json:"content"`
	EncryptedKey string  `json:"encryptedDataKey"`
	Gray         *string `json:"grayName"`
	Ext          *string `json:"extInfo"`
	Message      string  `json:"changeMessage,omitempty"`
	Schema       string  `json:"schema,omitempty"`
}

func newVersionBasic(h *config.HistoryRow) versionBasic {
	return versionBasic{
		configBasic{
			ID: strconv.FormatInt(h.NID, 10), Namespace: service.NamespaceID(h.Tenant), Group: h.Group, DataID: h.DataID, AppName: h.AppName,
			Created: h.Created.UnixMilli(), Modified: h.Modified.UnixMilli(),
		},
		h.SrcIP, nacosAuthor(h.SrcUser), h.Op, h.PublishType,
	}
}

func newVersionFull(h *config.HistoryRow) versionFull {
	v := versionFull{newVersionBasic(h), h.Content, h.EncryptedDataKey, h.GrayName, nacosExtInfo(h.ExtInfo), config.ReleaseOf(h).Note, config.SchemaOf(h)}
	v.MD5 = &h.MD5
	return v
}

func (a *historyAPI) listV3(q *middleware.Request) (any, error) {
	f := form.Of(q)
	k := f.ConfigKeyV3()
	pageNo, size := f.Page()
	if f.Err != nil {
		return nil, f.Err
	}
	p, err := a.Config.History(form.HistoryContext(q), k, pageNo, size)
	if err != nil {
		return nil, err
	}
	return dialect.PageOf(p.Total, pageNo, size, p.Items, newVersionBasic), nil
}

func (a *historyAPI) getV3(q *middleware.Request) (any, error) {
	f := form.Of(q)
	k, nid := f.ConfigKeyV3(), f.DeclaredInt("nid", "Long")
	if f.Err != nil {
		return nil, f.Err
	}
	h, err := a.Config.Version(form.HistoryContext(q), k, nid)
	return a.versionResult(q, h, err)
}

func (a *historyAPI) previousV3(q *middleware.Request) (any, error) {
	f := form.Of(q)
	k, id := f.ConfigKeyV3(), f.DeclaredInt("id", "Long")
	if f.Err != nil {
		return nil, f.Err
	}
	h, err := a.Config.Previous(form.HistoryContext(q), k, id)
	return a.versionResult(q, h, err)
}

func (a *historyAPI) versionResult(q *middleware.Request, h *config.HistoryRow, err error) (any, error) {
	switch {
	case err != nil:
		return nil, err
	case h == nil:
		return nil, service.Errorf(service.BadParam, "Source must not be null") // the Nacos error for a missing version
	}
	full := newVersionFull(h)
	full.Content = form.Secrets(q, a.Masker).Show(h.ConfigKey, full.Content)
	return full, nil
}

func (a *configAPI) listNamespaceV3(q *middleware.Request) (any, error) {
	rows, err := a.Config.OfNamespace(q.Context(), form.Tenant(q))
	if err != nil {
		return nil, err
	}
	items := make([]configBasic, 0, len(rows))
	for i := range rows {
		b := newConfigBasic(&rows[i])
		b.ID, b.MD5, b.Modified = "0", nil, rows[i].Modified.UnixMilli()
		items = append(items, b)
	}
	return items, nil
}
