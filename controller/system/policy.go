package system

import (
	"slices"
	"strings"

	"github.com/pharos-registry/pharos/controller/form"
	"github.com/pharos-registry/pharos/middleware"
	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/namespace"
)

// policyView is the policy of a namespace.
type policyView struct {
	Namespace string `json:"namespaceId"`
	Protected bool   `json:"protected"`
	Note      bool   `json:"noteRequired"`
	Color     string `json:"color" enum:",blue,gray,green,orange,purple,red,teal,yellow"`
	Label     string `json:"label"`
}

func policyViewOf(id string, p namespace.Policy) policyView {
	return policyView{service.NamespaceID(id), p.Protected, p.Note, p.Color, p.Label}
}

// listPolicies returns the policies of the namespaces that are visible to the caller.
func (h *namespaceHandlers) listPolicies(q *middleware.Request) (any, error) {
	all, err := h.Namespaces.Policies(q.Context())
	if err != nil {
		return nil, err
	}
	out, who := make([]policyView, 0, len(all)), q.Viewer()
	for id, p := range all {
		if who.Knows(id) {
			out = append(out, policyViewOf(id, p))
		}
	}
	slices.SortFunc(out, func(x, y policyView) int { return strings.Compare(x.Namespace, y.Namespace) })
	return out, nil
}

func (h *namespaceHandlers) setPolicy(q *middleware.Request) (any, error) {
	f := form.Of(q)
	f.FullText("namespaceId")
	f.Keep(q.Viewer().MustOwn(form.Tenant(q)))
	option := func(name string) *bool {
		if f.OrNil(name) == nil {
			return nil
		}
		return new(f.Strict(name))
	}
	p := namespace.PolicyUpdate{Protected: option("protected"), Note: option("noteRequired"), Color: f.TextOrNil("color"), Label: f.TextOrNil("label")}
	if f.Err != nil {
		return nil, f.Err
	}
	err := h.Namespaces.UpdatePolicy(q.Context(), form.Tenant(q), p)
	return err == nil, err
}
