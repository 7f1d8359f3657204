package system

import (
	"errors"
	"net/http"
	"strconv"

	"github.com/pharos-registry/pharos/controller/dialect"
	"github.com/pharos-registry/pharos/controller/form"
	"github.com/pharos-registry/pharos/middleware"
	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/operations/admin"
)

// operatorHandlers serves operational endpoints: log levels, Raft commands, ID generators and
// consistency checks.
type operatorHandlers struct{ Deps }

func (h *operatorHandlers) ids(*middleware.Request) (any, error) {
	return dialect.RestOK(h.Ops.IDs()), nil
}

func (h *operatorHandlers) idsV2(*middleware.Request) (any, error) {
	type item struct {
		Resource string   `json:"resource"`
		Info     admin.ID `json:"info"`
	}
	all := []item{}
	for name, id := range h.Ops.IDs() {
		all = append(all, item{name, id})
	}
	return dialect.RestOK(all), nil
}

// runRaftCommand runs a Raft maintenance command. Failures are reported in the envelope, not in the
// HTTP status.
func (h *operatorHandlers) runRaftCommand(q *middleware.Request) (any, error) {
	var c admin.RaftCommand
	if err := form.ReadJSON(q, &c); err != nil {
		return nil, err
	}
	if e, ok := errors.AsType[*service.Error](h.Ops.Raft(q.Context(), c)); ok {
		return dialect.RestFail(http.StatusInternalServerError, e.Msg), nil
	}
	return dialect.RestOK(nil), nil
}

func (h *operatorHandlers) setLogLevel(q *middleware.Request) (any, error) {
	f := form.Of(q)
	name, level := f.Declared("logName", "String"), f.Declared("logLevel", "String")
	if f.Err != nil {
		return nil, f.Err
	}
	h.Ops.SetLogLevel(name, level)
	return strconv.Itoa(http.StatusOK), nil
}

func (h *operatorHandlers) setLogLevelV2(q *middleware.Request) (any, error) {
	var r struct {
		Name  string `json:"logName"`
		Level string `json:"logLevel"`
	}
	if err := form.ReadJSON(q, &r); err != nil {
		return nil, err
	}
	h.Ops.SetLogLevel(r.Name, r.Level)
	return dialect.RestOK(nil), nil
}

// setLogLevelV3 sets a log level. It accepts JSON, as Nacos does, or the form that the maintainer SDK
// sends.
func (h *operatorHandlers) setLogLevelV3(q *middleware.Request) (any, error) {
	if q.Params.Get("logName") != "" {
		return h.setLogLevel(q)
	}
	return h.setLogLevelV2(q)
}

// runRaftCommandV3 runs a Raft maintenance command given as JSON or a form. Unlike Nacos, it
// reports failures.
func (h *operatorHandlers) runRaftCommandV3(q *middleware.Request) (any, error) {
	c := admin.RaftCommand{Group: q.Params.Get("groupId"), Command: q.Params.Get("command"), Value: q.Params.Get("value")}
	if c.Command == "" {
		if err := form.ReadJSON(q, &c); err != nil {
			return nil, err
		}
	}
	if err := h.Ops.Raft(q.Context(), c); err != nil {
		return dialect.Failed(service.Text(err)), nil
	}
	return dialect.Success(nil), nil
}
