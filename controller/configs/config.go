package configs

import (
	"errors"
	"net/http"
	"strings"
	"time"

	"github.com/pharos-registry/pharos/controller/dialect"
	"github.com/pharos-registry/pharos/controller/form"
	"github.com/pharos-registry/pharos/middleware"
	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/config"
	"github.com/pharos-registry/pharos/service/config/mask"
)

// configAPI handles the Nacos-compatible requests that read, write and search configs.
type configAPI struct{ Deps }

// msgConfigNotFound is the Nacos message for a missing config.
const msgConfigNotFound = "config data not exist"

//nolint:gochecknoglobals // read-only, allocated once
var (
	notFoundV1 = &middleware.Raw{Status: http.StatusNotFound, ContentType: middleware.JSONUTF8, Body: []byte(msgConfigNotFound + "\n")}
	notFoundV2 = &middleware.Raw{
		Status: http.StatusNotFound,
		Body:   []byte(`{"code":20004,"message":"resource not found","data":"` + msgConfigNotFound + "\"}\n"),
	}
)

// get serves a config's content to a v1 client.
func (a *configAPI) get(q *middleware.Request) (any, error) {
	c, err := a.readFromParams(q)
	switch {
	case err != nil:
		return nil, err
	case c == nil:
		return notFoundV1, nil
	}
	return cachedResponse(c), nil
}

// getV2 serves a config's content to a v2 client, wrapped in the v2 envelope.
func (a *configAPI) getV2(q *middleware.Request) (any, error) {
	c, err := a.readFromParams(q)
	switch {
	case err != nil:
		return nil, err
	case c == nil:
		return notFoundV2, nil
	}
	body, err := dialect.JSON(dialect.Success(string(c.Content)))
	if err != nil {
		return nil, err
	}
	return &middleware.Raw{ContentType: middleware.JSONUTF8, Header: cachedResponse(c).Header, Body: body}, nil
}

// readFromParams returns the version of a config that applies to the caller of a v1 or v2 request,
// or nil if the config does not exist.
func (a *configAPI) readFromParams(q *middleware.Request) (*config.Text, error) {
	f := form.Of(q)
	k, tag := f.ConfigKey(), f.Text("tag")
	if f.Err != nil {
		return nil, f.Err
	}
	return a.readForClient(q, k, tag)
}

// readForClient returns the main or canary version of a config, whichever applies to the caller, or
// nil if there is none. It waits for a linearizable read if the request asks for one, records the
// read for dependency tracking, and masks secrets on the console port.
func (a *configAPI) readForClient(q *middleware.Request, k config.Key, tag string) (*config.Text, error) {
	if err := a.Config.CheckKey(k); err != nil {
		return nil, err
	}
	if err := config.CheckTag(tag); err != nil {
		return nil, err
	}
	if q.Header(middleware.ReadHeader) != "" {
		if err := a.Config.Current(q.Context(), k); err != nil {
			return nil, err
		}
	}
	ip := form.ClientIP(q)
	c, err := a.Config.Read(q.Context(), k, ip, tag, q.Header("Vipserver-Tag"))
	if c != nil {
		a.Queries.Config(k, ip, q.Header("Client-Appname"), q.User)
	}
	if c != nil && a.masksAPIRoutes(q) {
		c = &config.Text{Copy: c.Copy, Content: []byte(a.maskContent(q, k, string(c.Content)))}
	}
	return c, err
}

// cachedResponse returns the v1 response for c. It builds the response on first use and caches it
// in c.
func cachedResponse(c *config.Text) *middleware.Raw {
	if r, ok := c.Rendered.Load().(*middleware.Raw); ok {
		return r
	}
	typ := c.Type
	if typ == "" {
		typ = "text"
	}
	h := dialect.NoCache(6)
	h = append(
		h,
		middleware.Field{Name: "Config-Type", Value: []string{typ}},
		middleware.Field{Name: "Content-MD5", Value: []string{c.MD5}},
		middleware.Field{Name: "Last-Modified", Value: []string{time.UnixMilli(c.Modified).UTC().Format(http.TimeFormat)}},
		middleware.Field{Name: "Encrypted-Data-Key", Value: []string{c.EncryptedKey}},
	)
	if c.Gray == "beta" {
		h = append(h, middleware.Field{Name: "isBeta", Value: []string{"true"}})
	} else if tag := c.Tag(); tag != "" {
		h = append(h, middleware.Field{Name: "tag", Value: []string{string(dialect.AppendEscaped(nil, tag))}})
	}
	r := &middleware.Raw{ContentType: middleware.TextPlain, Header: h, Body: c.Content}
	c.Rendered.Store(r)
	return r
}

// publish handles a v1 publish request.
func (a *configAPI) publish(q *middleware.Request) (any, error) {
	f := form.Of(q)
	p := config.Publish{Key: f.ConfigKey(), Content: f.Declared("content", "String")}
	if f.Err != nil {
		return nil, f.Err
	}
	p.Tags, p.By = f.TextOrNil("config_tags"), form.Author(q, "src_user")
	return a.finishPublish(q, &f, p)
}

// publishV2 handles a v2 publish request. Some parameter names differ from v1, and required ones
// must not be blank.
func (a *configAPI) publishV2(q *middleware.Request) (any, error) {
	f := form.Of(q)
	p := config.Publish{
		Key:     config.Key{Tenant: form.Tenant(q), DataID: f.FullText("dataId"), Group: f.FullText("group")},
		Content: f.FullText("content"),
	}
	if f.Err != nil {
		return nil, f.Err
	}
	p.Tags, p.By = f.TextOrNil("configTags"), form.Author(q, "srcUser")
	return a.finishPublish(q, &f, p)
}

// finishPublish adds the parameters that all API versions share to p, and publishes the config.
func (a *configAPI) finishPublish(q *middleware.Request, f *form.Form, p config.Publish) (any, error) {
	if err := mask.Reject(p.Content); err != nil {
		return nil, err
	}
	p.Tag = f.Text("tag")
	p.BetaIPs = q.Header("Betaips")
	p.CASMD5 = q.Header("Casmd5")
	p.AppName = f.TextOrNil("appName")
	p.Type = f.TextOrNil("type")
	p.EncryptedKey = f.Text("encryptedDataKey")
	p.Desc = f.TextOrNil("desc")
	p.Use = f.TextOrNil("use")
	p.Effect = f.TextOrNil("effect")
	p.Schema = f.TextOrNil("schema")
	p.By.Message = f.Text("changeMessage")
	gray := config.GrayName(p.Tag, p.BetaIPs)
	q.Before = a.Config.MD5(p.Key, gray)
	if err := a.Config.Publish(q.Context(), p); err != nil {
		return nil, err
	}
	q.After = a.Config.MD5(p.Key, gray)
	return true, nil
}

// remove handles a v1 or v2 request to delete a config, or its canary version for a tag.
func (a *configAPI) remove(q *middleware.Request) (any, error) {
	f := form.Of(q)
	k, tag := f.ConfigKey(), f.Text("tag")
	if f.Err != nil {
		return nil, f.Err
	}
	if err := a.Config.CheckKey(k); err != nil {
		return nil, err
	}
	bareTag := strings.TrimPrefix(tag, "tag_") // as in Nacos, tag may be the stored name of a tag version
	if err := config.CheckTag(bareTag); err != nil {
		return nil, err
	}
	gray := config.GrayName(bareTag, "")
	q.Before = a.Config.MD5(k, gray)
	if err := a.Config.Remove(q.Context(), k, tag, form.Author(q, "srcUser")); err != nil {
		return nil, err
	}
	return true, nil
}

// removeByIDs deletes several configs by ID.
func (a *configAPI) removeByIDs(q *middleware.Request) (any, error) {
	f := form.Of(q)
	ids := f.IDs("ids")
	if f.Err != nil {
		return nil, f.Err
	}
	t := a.Config.Touched()
	if err := a.Config.RemoveAll(q.Context(), ids, form.Author(q, "srcUser"), t.Watch(form.Permit(q, auth.Write))); err != nil {
		return toRestResult(err)
	}
	q.Before = t.Before()
	return dialect.RestOK(true), nil
}

// toRestResult converts a service error to a failure body with HTTP status 200, as some v1
// endpoints require. It returns an Unavailable error, or any error that is not a service error,
// unchanged.
func toRestResult(err error) (any, error) {
	_, isServiceErr := errors.AsType[*service.Error](err)
	if !isServiceErr || service.CodeOf(err) == service.Unavailable {
		return nil, err
	}
	_, msg := dialect.Failure(err)
	return dialect.RestFail(http.StatusInternalServerError, msg), nil
}
