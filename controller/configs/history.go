package configs

import (
	"github.com/pharos-registry/pharos/controller/dialect"
	"github.com/pharos-registry/pharos/controller/form"
	"github.com/pharos-registry/pharos/middleware"
	"github.com/pharos-registry/pharos/service/config"
)

// historyAPI handles the Nacos-compatible config history requests.
type historyAPI struct{ Deps }

// list returns one page of a config's history.
func (a *historyAPI) list(q *middleware.Request) (any, error) {
	f := form.Of(q)
	k, pageNo, size := f.ConfigKey(), f.DefaultInt("pageNo", 1), f.DefaultInt("pageSize", 100)
	if f.Err != nil {
		return nil, f.Err
	}
	p, err := a.Config.History(form.HistoryContext(q), k, pageNo, size)
	if err != nil {
		return nil, err
	}
	return dialect.PageOf(p.Total, pageNo, min(size, config.MaxHistoryPage), p.Items, newHistoryItem), nil
}

// get returns one history entry with its content.
func (a *historyAPI) get(q *middleware.Request) (any, error) {
	h, err := a.loadVersion(q)
	if err != nil || h == nil {
		return nil, err
	}
	return newHistoryItemWithContent(h), nil
}

func (a *historyAPI) loadVersion(q *middleware.Request) (*config.HistoryRow, error) {
	f := form.Of(q)
	k, nid := f.ConfigKey(), f.DeclaredInt("nid", javaLongType)
	if f.Err != nil {
		return nil, qualifyLongError(f.Err)
	}
	h, err := a.Config.Version(form.HistoryContext(q), k, nid)
	if h != nil {
		h.Content = a.maskContent(q, h.ConfigKey, h.Content)
	}
	return h, err
}

// previous returns the version that preceded a config's current one.
func (a *historyAPI) previous(q *middleware.Request) (any, error) {
	f := form.Of(q)
	k, id := f.ConfigKey(), f.DeclaredInt("id", javaLongType)
	if f.Err != nil {
		return nil, qualifyLongError(f.Err)
	}
	h, err := a.Config.Previous(form.HistoryContext(q), k, id)
	if err != nil || h == nil {
		return nil, err
	}
	h.Content = a.maskContent(q, h.ConfigKey, h.Content)
	return newHistoryItemWithContent(h), nil
}

// detail returns a history entry with the content before and after the change.
func (a *historyAPI) detail(q *middleware.Request) (any, error) {
	h, err := a.loadVersion(q)
	if err != nil || h == nil {
		return nil, err
	}
	var after *config.After
	if h.Op == "U" {
		if after, err = a.Config.ReplacedBy(q.Context(), h); err != nil {
			return nil, err
		}
	}
	if after != nil {
		after.Content = a.maskContent(q, h.ConfigKey, after.Content)
	}
	return newHistoryDetail(h, after), nil
}

// javaLongType is the Java type name in the error for a missing parameter. The error for a
// malformed value needs "java.lang.Long" instead, which qualifyLongError substitutes.
const javaLongType = "Long"

func qualifyLongError(err error) error {
	if c, ok := err.(*form.ConversionError); ok && c.Kind == javaLongType { //nolint:errorlint // the error is never wrapped
		c.Kind = "java.lang.Long"
	}
	return err
}
