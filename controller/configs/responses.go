package configs

import (
	"strconv"
	"time"

	"github.com/pharos-registry/pharos/service/config"
)

// This file holds the v1 and v2 response types. Their field order and null values match Nacos.

// configDetail is a config with its content and metadata.
type configDetail struct {
	configItem
	CreateTime int64   `json:"createTime"`
	ModifyTime int64   `json:"modifyTime"`
	CreateUser *string `json:"createUser"`
	CreateIP   *string `json:"createIp"`
	Desc       *string `json:"desc"`
	Use        *string `json:"use"`
	Effect     *string `json:"effect"`
	Schema     *string `json:"schema"`
	ConfigTags *string `json:"configTags"`
}

// configItem is a config in a list response.
type configItem struct {
	ID           string  `json:"id"`
	DataID       string  `json:"dataId"`
	Group        string  `json:"group"`
	Content      *string `json:"content"`
	MD5          *string `json:"md5"`
	EncryptedKey *string `json:"encryptedDataKey"`
	Tenant       string  `json:"tenant"`
	AppName      string  `json:"appName"`
	Type         *string `json:"type"`
}

func newConfigItem(r *config.Row) configItem {
	return configItem{
		ID: strconv.FormatInt(r.ID, 10), DataID: r.DataID, Group: r.Group, Content: &r.Content,
		EncryptedKey: &r.EncryptedDataKey, Tenant: r.Tenant, AppName: r.AppName, Type: r.Type,
	}
}

// newConfigDetail converts r. Like Nacos, it reports the modification time as the creation time.
func newConfigDetail(r *config.Row) configDetail {
	d := configDetail{
		configItem: newConfigItem(r), CreateTime: r.Modified.UnixMilli(), ModifyTime: r.Modified.UnixMilli(),
		CreateUser: nacosAuthor(r.SrcUser), CreateIP: r.SrcIP, Desc: r.Desc, Use: r.Use, Effect: r.Effect, Schema: r.Schema, ConfigTags: r.Tags,
	}
	d.MD5 = &r.MD5
	return d
}

// configCatalog is a config's metadata without its content.
type configCatalog struct {
	CreateTime int64   `json:"createTime"`
	ModifyTime int64   `json:"modifyTime"`
	CreateUser *string `json:"createUser"`
	CreateIP   *string `json:"createIp"`
	Desc       *string `json:"desc"`
	Use        *string `json:"use"`
	Effect     *string `json:"effect"`
	Type       *string `json:"type"`
	Schema     *string `json:"schema"`
	ConfigTags *string `json:"configTags"`
}

func newConfigCatalog(r *config.Row) *configCatalog {
	if r == nil {
		return nil
	}
	at := r.Modified.UnixMilli()
	return &configCatalog{at, at, nacosAuthor(r.SrcUser), r.SrcIP, r.Desc, r.Use, r.Effect, r.Type, r.Schema, r.Tags}
}

// betaDetail is a beta version and the addresses that receive it.
type betaDetail struct {
	configItem
	BetaIPs string `json:"betaIps"`
}

// namespaceItem is a config in a namespace listing.
type namespaceItem struct {
	configItem
	LastModified int64 `json:"lastModified"`
}

// stamp is a timestamp that is encoded in the Nacos date format, in the server's time zone.
type stamp time.Time

// MarshalJSON implements json.Marshaler.
func (s stamp) MarshalJSON() ([]byte, error) {
	return time.Time(s).Local().AppendFormat(nil, `"2006-01-02T15:04:05.000-07:00"`), nil
}

// historyItem is a config history entry.
type historyItem struct {
	ID               string  `json:"id"`
	LastID           int     `json:"lastId"`
	DataID           string  `json:"dataId"`
	Group            string  `json:"group"`
	Tenant           string  `json:"tenant"`
	AppName          string  `json:"appName"`
	MD5              *string `json:"md5"`
	Content          *string `json:"content"`
	SrcIP            *string `json:"srcIp"`
	SrcUser          *string `json:"srcUser"`
	OpType           string  `json:"opType"`
	PublishType      string  `json:"publishType"`
	GrayName         *string `json:"grayName"`
	ExtInfo          *string `json:"extInfo"`
	CreatedTime      stamp   `json:"createdTime"`
	LastModifiedTime stamp   `json:"lastModifiedTime"`
	EncryptedDataKey *string `json:"encryptedDataKey"`
}

// newHistoryItem converts h for a list response, without its content.
func newHistoryItem(h *config.HistoryRow) historyItem {
	return historyItem{
		ID: strconv.FormatInt(h.NID, 10), LastID: -1, DataID: h.DataID, Group: h.Group, Tenant: h.Tenant, AppName: h.AppName,
		SrcIP: h.SrcIP, SrcUser: nacosAuthor(h.SrcUser), OpType: h.Op, PublishType: h.PublishType, GrayName: h.GrayName, ExtInfo: nacosExtInfo(h.ExtInfo),
		CreatedTime: stamp(h.Created), LastModifiedTime: stamp(h.Modified),
	}
}

// newHistoryItemWithContent converts h, including its content.
func newHistoryItemWithContent(h *config.HistoryRow) historyItem {
	v := newHistoryItem(h)
	v.MD5, v.Content, v.EncryptedDataKey = &h.MD5, &h.Content, &h.EncryptedDataKey
	return v
}

// historyDetail is a history entry with the content before and after the change.
type historyDetail struct {
	ID                       int64   `json:"id"`
	LastID                   int     `json:"lastId"`
	DataID                   string  `json:"dataId"`
	Group                    string  `json:"group"`
	Tenant                   string  `json:"tenant"`
	OpType                   string  `json:"opType"`
	PublishType              string  `json:"publishType"`
	GrayName                 *string `json:"grayName"`
	AppName                  string  `json:"appName"`
	SrcIP                    *string `json:"srcIp"`
	SrcUser                  *string `json:"srcUser"`
	OriginalMD5              *string `json:"originalMd5"`
	OriginalContent          *string `json:"originalContent"`
	OriginalEncryptedDataKey *string `json:"originalEncryptedDataKey"`
	OriginalExtInfo          *string `json:"originalExtInfo"`
	UpdatedMD5               *string `json:"updatedMd5"`
	UpdatedContent           *string `json:"updatedContent"`
	UpdatedEncryptedDataKey  *string `json:"updatedEncryptedDataKey"`
	UpdateExtInfo            *string `json:"updateExtInfo"`
	CreatedTime              stamp   `json:"createdTime"`
	LastModifiedTime         stamp   `json:"lastModifiedTime"`
}

func newHistoryDetail(h *config.HistoryRow, after *config.After) historyDetail {
	d := historyDetail{
		ID: h.NID, LastID: -1, DataID: h.DataID, Group: h.Group, Tenant: h.Tenant, OpType: h.Op, PublishType: h.PublishType,
		GrayName: h.GrayName, AppName: h.AppName, SrcIP: h.SrcIP, SrcUser: nacosAuthor(h.SrcUser),
		CreatedTime: stamp(h.Created), LastModifiedTime: stamp(h.Modified),
	}
	var empty string
	if h.Op == "I" {
		d.OriginalMD5, d.OriginalContent, d.OriginalEncryptedDataKey, d.OriginalExtInfo = &empty, &empty, &empty, &empty
		d.UpdatedMD5, d.UpdatedContent, d.UpdatedEncryptedDataKey, d.UpdateExtInfo = &h.MD5, &h.Content, &h.EncryptedDataKey, nacosExtInfo(h.ExtInfo)
		return d
	}
	d.OriginalMD5, d.OriginalContent, d.OriginalEncryptedDataKey, d.OriginalExtInfo = &h.MD5, &h.Content, &h.EncryptedDataKey, nacosExtInfo(h.ExtInfo)
	if after != nil {
		d.UpdatedMD5, d.UpdatedContent, d.UpdatedEncryptedDataKey, d.UpdateExtInfo = &after.MD5, &after.Content, &after.EncryptedKey, nacosExtInfo(after.ExtInfo)
	}
	return d
}
