package approvals

import (
	"encoding/json"

	"github.com/pharos-registry/pharos/controller/form"
	"github.com/pharos-registry/pharos/middleware"
	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/config/changerequest"
)

// maxResubmitBody limits the body of a resubmit request, in bytes. It leaves room for the form
// encoding of the content.
const maxResubmitBody = 16 << 20

func (h *handlers) rebase(q *middleware.Request) (any, error) {
	f := form.Of(q)
	id := f.FullText("draftId")
	if f.Err != nil {
		return nil, f.Err
	}
	return h.ChangeRequests.Rebase(q.Context(), h.actor(q), id)
}

func (h *handlers) resubmit(q *middleware.Request) (any, error) {
	f := form.Of(q)
	r := changerequest.Resubmission{ID: f.FullText("draftId"), Note: form.Signed(q).Note}
	if contents := f.Text("contents"); contents != "" && json.Unmarshal([]byte(contents), &r.Contents) != nil {
		f.Keep(service.Errorf(service.BadParam, "contents must be a JSON object that maps GROUP/NAME to the edited content").
			Because("not_json").At("contents"))
	}
	if f.Err != nil {
		return nil, f.Err
	}
	r.Consent = func(tenant string) error {
		return h.Namespaces.Check(q.Context(), form.Consent(q), []string{tenant}, []string{tenant})
	}
	d, err := h.ChangeRequests.Resubmit(q.Context(), h.actor(q), r)
	auditChangeRequest(q, d)
	return d, err
}
