package rpc

import (
	"cmp"
	"context"
	"errors"
	"log/slog"

	"github.com/pharos-registry/pharos/controller/legal"
	"github.com/pharos-registry/pharos/controller/rpc/message"
	"github.com/pharos-registry/pharos/middleware"
	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/config"
	"github.com/pharos-registry/pharos/service/config/mask"
)

// codeNoConfig is the errorCode of a query for a missing config. In other responses, the same
// number means codeStarting.
const codeNoConfig = 300

// maxCachedContent is the size in bytes of the largest config whose encoded response is cached. The
// content and the response must both fit in the smallest cache.
const maxCachedContent = 128 << 10

// Configs adapts the config service to gRPC. It also tracks which configs each connection listens
// to.
type Configs struct {
	config  *config.Service
	guard   *middleware.Guard
	log     *slog.Logger
	clients configClients
}

// NewConfigs returns a Configs. Pass its Types to [New] and its Closed method to [Server.OnClosed].
func NewConfigs(c *config.Service, g *middleware.Guard, log *slog.Logger) *Configs {
	return &Configs{config: c, guard: g, log: log, clients: configClients{byConn: map[*Conn]*configClient{}}}
}

// Types returns the config request types.
func (s *Configs) Types() []Type {
	access := func(do middleware.Action) middleware.Access {
		return middleware.Access{Class: middleware.Client, Action: do, Resource: middleware.ConfigResource}
	}
	listen := access(middleware.Read)
	listen.Each = true
	types := []Type{
		Handle(Type{
			Name: "ConfigQueryRequest", Answer: "ConfigQueryResponse", Module: middleware.Config, Access: access(middleware.Read),
			Failed: noConfigResponse{}, inMemory: true,
		}, s.handleQuery),
		Handle(Type{
			Name: "ConfigPublishRequest", Answer: "ConfigPublishResponse", Module: middleware.Config, Access: access(middleware.Write),
		}, s.handlePublish),
		Handle(Type{
			Name: "ConfigRemoveRequest", Answer: "ConfigRemoveResponse", Module: middleware.Config, Access: access(middleware.Write),
		}, s.handleRemove),
		Handle(Type{
			Name: "ConfigBatchListenRequest", Answer: "ConfigChangeBatchListenResponse", Module: middleware.Config, Access: listen,
			Failed: listenResponse(nil), inMemory: true,
		}, s.handleListen),
	}
	for i := range types {
		types[i].configs = s.config
	}
	return types
}

// configID holds the request fields that identify a config. A nil field was omitted by the client.
type configID struct {
	Head

	DataID *message.Text `json:"dataId"`
	Group  *message.Text `json:"group"`
	Tenant message.Text  `json:"tenant"`
}

func (i *configID) check(l *limits) error {
	return l.configs.UnlessStored(i.key(), legal.ConfigKey(string(i.Tenant), derefText(i.DataID), derefText(i.Group)))
}

func (i *configID) resource() auth.Resource {
	k := i.key()
	return auth.Resource{Namespace: k.Tenant, Group: k.Group, Name: k.DataID, Kind: middleware.ConfigResource}
}

func (i *configID) key() config.Key {
	return config.Key{Tenant: config.Namespace(string(i.Tenant)), Group: derefText(i.Group), DataID: derefText(i.DataID)}
}

// missingField returns the name of the first omitted required field, or "" if there is none.
func (i *configID) missingField() string {
	switch {
	case i.DataID == nil:
		return "dataId"
	case i.Group == nil:
		return "group"
	default:
		return ""
	}
}

func derefText(t *message.Text) string {
	if t == nil {
		return ""
	}
	return string(*t)
}

type configQueryRequest struct {
	configID

	Tag message.Text `json:"tag"`
}

// configResponse holds the fields of a successful ConfigQueryResponse.
type configResponse struct {
	Content      string  `json:"content"`
	EncryptedKey *string `json:"encryptedDataKey,omitempty"`
	Type         string  `json:"contentType,omitempty"`
	MD5          string  `json:"md5"`
	Modified     int64   `json:"lastModified"`
	Tag          string  `json:"tag,omitempty"`
	Beta         bool    `json:"beta"`
}

// noConfigResponse holds the fields of a failed ConfigQueryResponse.
type noConfigResponse struct {
	Modified int64  `json:"lastModified"`
	Tag      string `json:"tag,omitempty"` // the requested tag
	Beta     bool   `json:"beta"`
}

// handleQuery returns the version of a config that applies to the client. The version is selected
// by the client's self-reported identity, or only by the request's tag if it has one.
func (s *Configs) handleQuery(ctx context.Context, c *Call, r *configQueryRequest) (any, error) {
	if m := r.missingField(); m != "" {
		return nil, &RefusalError{Code: codeInternal, Msg: m + " is missing", Fields: noConfigResponse{}}
	}
	k := r.key()
	// Wait before the content is loaded. A cached response is shared, and needs no memory.
	if size := s.config.Cache().Get(k).MaxSize(); size > maxCachedContent {
		if err := c.stream.Reserve(size); err != nil {
			return nil, err
		}
	}
	v, err := s.config.ReadAs(ctx, k, c.Conn.viewer, string(r.Tag))
	if err != nil {
		return nil, err
	}
	if r.Tag == "" && s.config.Lags().Any() {
		s.recordFetch(c.Conn, &r.configID, v)
	}
	if v == nil {
		return nil, &RefusalError{Code: codeNoConfig, Msg: "config data not exist", Fields: noConfigResponse{Tag: string(r.Tag)}}
	}
	c.Conn.server.o.Queries.Config(k, c.Conn.ClientIP, c.Conn.App, c.User)
	large := len(v.Content) > maxCachedContent
	if large {
		c.stream.Detach() // encoding it takes long
	}
	if v.Gray != "" || large {
		return newConfigResponse(v, c.Conn.v3), nil
	}
	return Raw(s.config.Packed(v, func() []byte { // encoded once per change and shared by all clients
		b, _ := encodeFields(newConfigResponse(v, false)) // strings and numbers always encode
		return b
	})), nil
}

func newConfigResponse(v *config.Text, v3 bool) *configResponse {
	f := &configResponse{
		Content: string(v.Content), Type: v.Type, MD5: v.MD5, Modified: v.Modified, Tag: v.Tag(), Beta: v.Gray == "beta",
	}
	if v.EncryptedKey != "" || v.Gray == "" {
		f.EncryptedKey = &v.EncryptedKey
	}
	if f.Type == "" && (v.Gray == "" || v3) {
		f.Type = "text"
	}
	return f
}

type configPublishRequest struct {
	configID

	Content *message.Text            `json:"content"`
	CASMD5  message.Text             `json:"casMd5"`
	More    map[string]*message.Text `json:"additionMap"`
}

// extraOrNil returns an entry of additionMap, or nil if it is missing or empty. SDKs send every
// key, with an empty string for unset values.
func (r *configPublishRequest) extraOrNil(name string) *string {
	if t := r.More[name]; t != nil && *t != "" {
		s := string(*t)
		return &s
	}
	return nil
}

func (r *configPublishRequest) extra(name string) string { return derefText(r.More[name]) }

// handlePublish publishes a config, or a canary version for a list of IP addresses or a tag.
func (s *Configs) handlePublish(ctx context.Context, c *Call, r *configPublishRequest) (any, error) {
	if m := r.missingField(); m != "" {
		return nil, &RefusalError{Code: codeInvalidParam, Msg: "invalid " + m + " : null"}
	}
	if r.Content == nil {
		return nil, &RefusalError{Code: codeInvalidParam, Msg: "content is blank : null"}
	}
	p := config.Publish{
		Key: r.key(), Content: string(*r.Content), Tag: r.extra("tag"), BetaIPs: r.extra("betaIps"), CASMD5: string(r.CASMD5),
		AppName: r.extraOrNil("appName"), Tags: r.extraOrNil("config_tags"), Type: r.extraOrNil("type"), Desc: r.extraOrNil("desc"), Use: r.extraOrNil("use"),
		Effect: r.extraOrNil("effect"), Schema: r.extraOrNil("schema"), EncryptedKey: r.extra("encryptedDataKey"), By: s.author(c, r.extra("src_user")),
	}
	if err := cmp.Or(s.config.CheckNamed(p.Key, p.Content), mask.Reject(p.Content)); err != nil {
		return nil, s.toRefusal(codeInvalidParam, err)
	}
	gray := config.GrayName(p.Tag, p.BetaIPs)
	c.Before = s.config.MD5(p.Key, gray)
	if err := s.config.Publish(ctx, p); err != nil {
		return nil, s.toRefusal(codeInternal, err)
	}
	c.After = s.config.MD5(p.Key, gray)
	return nil, nil
}

// author returns the author to record for a write. requestedUser is the user name given in the
// request.
func (s *Configs) author(c *Call, requestedUser string) config.Author {
	a := config.Author{User: s.guard.Author(&c.Type.Access, c.User, requestedUser), IP: c.Conn.ClientIP}
	if a.IP == "" {
		a.IP = hostOf(c.Conn.Remote)
	}
	return a
}

type configRemoveRequest struct {
	configID

	Tag message.Text `json:"tag"`
}

// handleRemove deletes a config, or its canary version for a tag.
func (s *Configs) handleRemove(ctx context.Context, c *Call, r *configRemoveRequest) (any, error) {
	const code = 0 // Nacos uses 0 for every failed delete
	if m := r.missingField(); m != "" {
		return nil, &RefusalError{Code: code, Msg: "invalid " + m + " : null"}
	}
	k := r.key()
	gray := config.GrayName(string(r.Tag), "")
	c.Before = s.config.MD5(k, gray)
	if err := s.config.Remove(ctx, k, string(r.Tag), s.author(c, "")); err != nil {
		return nil, s.toRefusal(code, err)
	}
	c.After = s.config.MD5(k, gray)
	return nil, nil
}

// toRefusal converts a service error to a RefusalError with the given code, which SDKs do not
// retry, and logs the underlying cause, if any. It returns other errors unchanged.
func (s *Configs) toRefusal(code int, err error) error {
	e, ok := errors.AsType[*service.Error](err)
	if !ok {
		return err
	}
	if e.Err != nil {
		s.log.Warn("failed to write config", "error", err)
	}
	return &RefusalError{Code: code, Msg: e.Msg}
}
