package system

import (
	"cmp"
	"mime"
	"net/http"
	"slices"
	"strings"

	"github.com/pharos-registry/pharos/controller/dialect"
	"github.com/pharos-registry/pharos/controller/form"
	"github.com/pharos-registry/pharos/middleware"
	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/naming"
	"github.com/pharos-registry/pharos/service/operations/admin"
)

// memberHandlers serves cluster membership.
type memberHandlers struct{ Deps }

func (h *memberHandlers) self(*middleware.Request) (any, error) {
	return dialect.RestOK(h.Ops.Self()), nil
}

func (h *memberHandlers) selfV2(*middleware.Request) (any, error) { return h.Ops.Self(), nil }

func (h *memberHandlers) list(q *middleware.Request) (any, error) {
	return dialect.RestOK(h.Ops.Members(q.Params.Get("keyword"))), nil
}

func (h *memberHandlers) listV2(q *middleware.Request) (any, error) {
	return h.Ops.InState(q.Params.Get("address"), q.Params.Get("state"))
}

func (h *memberHandlers) listAddresses(*middleware.Request) (any, error) {
	var all []string
	for _, m := range h.Ops.Members("") {
		if m.State == admin.Up || m.State == admin.Suspicious {
			all = append(all, m.Address)
		}
	}
	return dialect.RestOK(all), nil
}

// serverList lists the available nodes in the format of a Nacos address server, for clients
// configured with an endpoint. Ports are omitted by default, because Higress rejects them; SDKs
// then assume 8848.
func (h *memberHandlers) serverList(q *middleware.Request) (any, error) {
	f := form.Of(q)
	ports := f.Flag("ports", false)
	var lines []string
	for _, m := range h.Ops.Members("") {
		switch {
		case m.State != admin.Up && m.State != admin.Suspicious:
		case ports:
			lines = append(lines, m.Address+"\n")
		default:
			lines = append(lines, m.IP+"\n")
		}
	}
	return middleware.Raw{ContentType: middleware.TextPlain, Body: []byte(strings.Join(slices.Compact(lines), ""))}, f.Err
}

func (h *memberHandlers) health(*middleware.Request) (any, error) {
	return dialect.RestOK(h.Ops.State()), nil
}

func (h *memberHandlers) healthV2(*middleware.Request) (any, error) { return h.Ops.State(), nil }

// handleReport validates another node's state without storing it, and responds with this node's
// state as a JSON-encoded string.
func (h *memberHandlers) handleReport(q *middleware.Request) (any, error) {
	var m admin.Member
	if err := form.ReadJSON(q, &m); err != nil {
		return nil, err
	}
	if !h.Ops.CheckReport(m) {
		return dialect.RestFail(http.StatusBadRequest, "Node information is illegal"), nil
	}
	b, err := dialect.JSON(h.Ops.Self())
	return dialect.RestOK(string(b)), err
}

// updateV2 validates a member update and reports success, but changes nothing.
func (h *memberHandlers) updateV2(q *middleware.Request) (any, error) {
	var all []admin.Member
	if err := cmp.Or(requireJSON(q), form.ReadJSON(q, &all)); err != nil {
		return nil, err
	}
	if len(all) == 0 {
		return nil, service.Errorf(service.ParamMissing, "required parameter 'nodes' is missing").Because("required").At("nodes")
	}
	return true, nil
}

func (h *memberHandlers) switchLookup(q *middleware.Request) (any, error) {
	f := form.Of(q)
	kind := f.Declared("type", "String")
	if f.Err != nil {
		return nil, f.Err
	}
	if err := h.Ops.SwitchLookup(kind); err != nil {
		_, msg := dialect.Failure(err)
		return dialect.RestFail(http.StatusInternalServerError, msg), nil
	}
	return dialect.RestOK(nil), nil
}

func (h *memberHandlers) switchLookupV2(q *middleware.Request) (any, error) {
	f := form.Of(q)
	kind := f.Present("type")
	if f.Err != nil {
		return nil, f.Err
	}
	return true, h.Ops.SwitchLookup(kind)
}

// leaveHandler returns the handler for a member removal endpoint, which Nacos has disabled. Membership is
// controlled by the member list.
func leaveHandler(name string) middleware.Handler {
	return func(*middleware.Request) (any, error) {
		return dialect.RestFail(http.StatusMethodNotAllowed, name+" API not allow to use temporarily."), nil
	}
}

func leaveV2(q *middleware.Request) (any, error) {
	f := form.Of(q)
	f.Declared("addresses", "List")
	if f.Err != nil { // only this error uses the v2 envelope
		w, msg := dialect.Failure(f.Err)
		b, err := dialect.JSON(dialect.NewResult(w.Code, w.Text, msg))
		return middleware.Raw{Status: w.Status, ContentType: middleware.JSON, Body: b}, err
	}
	return leaveHandler("DELETE /v2/core/cluster/nodes")(q)
}

// requireJSON rejects a request body whose content type is not JSON.
func requireJSON(q *middleware.Request) error {
	contentType := q.Header("Content-Type")
	kind, params, err := mime.ParseMediaType(contentType)
	switch {
	case err == nil && (kind == "application/json" || (strings.HasPrefix(kind, "application/") && strings.HasSuffix(kind, "+json"))),
		contentType == "" && q.HTTP().ContentLength == 0: // no body
		return nil
	case contentType == "":
		contentType = "application/octet-stream"
	case params["charset"] == "":
		contentType += ";charset=UTF-8"
	}
	return service.Errorf(service.BadMedia, "Content type '%s' not supported", naming.Quote(contentType))
}

// listV3 lists the nodes for the Nacos 3 console.
func (h *memberHandlers) listV3(q *middleware.Request) (any, error) {
	return h.Ops.Members(q.Params.Get("keyword")), nil
}

// clusterStatus returns the state of each node and any cluster problems.
func (h *memberHandlers) clusterStatus(q *middleware.Request) (any, error) {
	return h.Nodes.Cluster(q.Context()), nil
}

// compareNodes compares the data of all nodes.
func (h *memberHandlers) compareNodes(q *middleware.Request) (any, error) {
	return h.Nodes.Compare(q.Context(), q.Viewer()), nil
}
