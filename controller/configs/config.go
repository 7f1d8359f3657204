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
)

// configs answers requests about configs.
type configs struct{ Deps }

// absent is the answer for a config that does not exist.
const absent = "config data not exist"

//nolint:gochecknoglobals // made once
var (
	absentV1 = &middleware.Raw{Status: http.StatusNotFound, ContentType: middleware.JSONUTF8, Body: []byte(absent + "\n")}
	absentV2 = &middleware.Raw{
		Status: http.StatusNotFound,
		Body:   []byte(`{"code":20004,"message":"resource not found","data":"` + absent + "\"}\n"),
	}
)

// get answers a client that reads a config.
func (a *configs) get(q *middleware.Request) (any, error) {
	c, err := a.copyFor(q)
	switch {
	case err != nil:
		return nil, err
	case c == nil:
		return absentV1, nil
	}
	return rendered(c), nil
}

// getV2 is get with the content in an envelope.
func (a *configs) getV2(q *middleware.Request) (any, error) {
	c, err := a.copyFor(q)
	switch {
	case err != nil:
		return nil, err
	case c == nil:
		return absentV2, nil
	}
	body, err := dialect.JSON(dialect.Success(string(c.Content)))
	if err != nil {
		return nil, err
	}
	return &middleware.Raw{ContentType: middleware.JSONUTF8, Header: rendered(c).Header, Body: body}, nil
}

// copyFor is read for the parameters of v1 and v2.
func (a *configs) copyFor(q *middleware.Request) (*config.Text, error) {
	f := form.Of(q)
	k, tag := f.ConfigKey(), f.Text("tag")
	if f.Err != nil {
		return nil, f.Err
	}
	return a.read(q, k, tag)
}

// read returns the copy of a config that the caller sees, nil if there is none.
func (a *configs) read(q *middleware.Request, k config.Key, tag string) (*config.Text, error) {
	if err := config.CheckKey(k); err != nil {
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
		a.Queries.Config(k, ip, q.Header("Client-Appname"))
	}
	if c != nil && a.masksPrograms(q) {
		c = &config.Text{Copy: c.Copy, Content: []byte(a.shown(q, k, string(c.Content)))}
	}
	return c, err
}

// rendered returns a copy as v1 answers it, made when it is first asked for.
func rendered(c *config.Text) *middleware.Raw {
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

// publish publishes a config over v1.
func (a *configs) publish(q *middleware.Request) (any, error) {
	f := form.Of(q)
	p := config.Publish{Key: f.ConfigKey(), Content: f.Declared("content", "String")}
	if f.Err != nil {
		return nil, f.Err
	}
	p.Tags, p.By = f.TextOrNil("config_tags"), form.Author(q, "src_user")
	return a.write(q, &f, p)
}

// publishV2 publishes a config over v2, whose names differ and whose fields must be filled.
func (a *configs) publishV2(q *middleware.Request) (any, error) {
	f := form.Of(q)
	p := config.Publish{
		Key:     config.Key{Tenant: form.Tenant(q), DataID: f.FullText("dataId"), Group: f.FullText("group")},
		Content: f.FullText("content"),
	}
	if f.Err != nil {
		return nil, f.Err
	}
	p.Tags, p.By = f.TextOrNil("configTags"), form.Author(q, "srcUser")
	return a.write(q, &f, p)
}

// write reads the parameters that all versions share, and writes the config.
func (a *configs) write(q *middleware.Request, f *form.Form, p config.Publish) (any, error) {
	if a.masksPrograms(q) {
		if err := whole(p.Content); err != nil {
			return nil, err
		}
	}
	p.Tag, p.BetaIPs, p.CASMD5 = f.Text("tag"), q.Header("Betaips"), q.Header("Casmd5")
	p.AppName, p.Type, p.EncryptedKey = f.TextOrNil("appName"), f.TextOrNil("type"), f.Text("encryptedDataKey")
	p.Desc, p.Use, p.Effect, p.Schema = f.TextOrNil("desc"), f.TextOrNil("use"), f.TextOrNil("effect"), f.TextOrNil("schema")
	p.By.Message = f.Text("changeMessage")
	gray := config.GrayName(p.Tag, p.BetaIPs)
	q.Before = a.Config.MD5(p.Key, gray)
	if err := a.Config.Publish(q.Context(), p); err != nil {
		return nil, err
	}
	q.After = a.Config.MD5(p.Key, gray)
	return true, nil
}

// remove removes a config or its copy for a tag, over v1 and v2.
func (a *configs) remove(q *middleware.Request) (any, error) {
	f := form.Of(q)
	k, tag := f.ConfigKey(), f.Text("tag")
	if f.Err != nil {
		return nil, f.Err
	}
	if err := config.CheckKey(k); err != nil {
		return nil, err
	}
	if rest, stored := strings.CutPrefix(tag, "tag_"); stored {
		if err := config.CheckTag(rest); err != nil {
			return nil, err
		}
	} else if err := config.CheckTag(tag); err != nil {
		return nil, err
	}
	gray := config.GrayName(strings.TrimPrefix(tag, "tag_"), "")
	q.Before = a.Config.MD5(k, gray)
	if err := a.Config.Remove(q.Context(), k, tag, form.Author(q, "srcUser")); err != nil {
		return nil, err
	}
	return true, nil
}

// removeAll removes configs by their ids.
func (a *configs) removeAll(q *middleware.Request) (any, error) {
	f := form.Of(q)
	ids := f.IDs("ids")
	if f.Err != nil {
		return nil, f.Err
	}
	t := a.Config.Touched()
	if err := a.Config.RemoveAll(q.Context(), ids, form.Author(q, "srcUser"), t.Watch(form.Permit(q, auth.Write))); err != nil {
		return restOf(err)
	}
	q.Before = t.Before()
	return dialect.RestOK(true), nil
}

// restOf answers an error as some v1 endpoints do: with status 200. An unavailable server
// keeps its error status.
func restOf(err error) (any, error) {
	_, ours := errors.AsType[*service.Error](err)
	if !ours || service.CodeOf(err) == service.Unavailable {
		return nil, err
	}
	_, msg := dialect.Failure(err)
	return dialect.RestFail(http.StatusInternalServerError, msg), nil
}
