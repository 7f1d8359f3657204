package client

import (
	"context"
	"encoding/json"
	"net/http"
	"net/url"
	"strconv"
	"strings"

	"github.com/pharos-registry/pharos/service/config/changerequest"
)

const (
	changeRequestPath = "/v3/admin/cs/draft"
	proposeParam      = "propose" // internal marker that routes a write to submitChangeRequest; not sent
)

// ChangeRequest is a change request: config changes that are awaiting approval or have been closed.
type ChangeRequest struct {
	ID        string            `json:"draftId"`
	Namespace string            `json:"namespaceId"`
	State     string            `json:"state"`
	Author    string            `json:"author"`
	Note      string            `json:"note"`
	Created   int64             `json:"created"` // Unix milliseconds
	Reviewer  string            `json:"reviewer,omitempty"`
	Comment   string            `json:"comment,omitempty"`
	Problem   string            `json:"problem,omitempty"`
	Configs   []RequestedChange `json:"configs"`           // the affected configs, without content
	Changes   []RequestedChange `json:"changes,omitempty"` // changes with content; set only by Get
	Also      []string          `json:"also,omitempty"`    // descriptions of changes to anything other than configs
	Stale     []string          `json:"stale,omitempty"`   // configs changed since an open request was submitted; set only by Get
	Gray      []string          `json:"gray,omitempty"`    // active rollouts of these configs that the request does not change

	Preview     json.RawMessage `json:"preview,omitempty"` // effect of an approval; set by Get
	CanResubmit bool            `json:"canResubmit,omitempty"`
}

// RequestedChange is a change to one config or canary version. Before is zero if the change creates it,
// and After is zero if the change deletes it.
type RequestedChange struct {
	Group         string           `json:"groupName"`
	DataID        string           `json:"dataId"`
	Gray          string           `json:"grayName,omitempty"` // name of the canary version; empty for the main version
	Before        RequestedVersion `json:"before,omitzero"`
	After         RequestedVersion `json:"after,omitzero"`
	SecretsDiffer bool             `json:"secretsDiffer,omitempty"`
}

// RequestedVersion is the state of a config before or after a change.
type RequestedVersion struct {
	Content    string            `json:"content"`
	Attributes map[string]string `json:"attributes"`
}

// ProposedError is returned by a write with [Consent.Propose]. The write was submitted as a change
// request and has not been applied.
type ProposedError struct{ Request ChangeRequest }

// Error returns a message with the change request ID.
func (e *ProposedError) Error() string {
	return "change request " + e.Request.ID + " is waiting for approval"
}

func submitChangeRequest(ctx context.Context, c *Client, r request) error {
	r.params.Del(proposeParam)
	r.path += "/propose"
	d, err := call[ChangeRequest](ctx, c, r)
	if err != nil {
		return err
	}
	return &ProposedError{d}
}

// ChangeRequests provides the change request calls.
type ChangeRequests struct{ c *Client }

// ChangeRequests returns the change request API.
func (c *Client) ChangeRequests() ChangeRequests { return ChangeRequests{c} }

// List returns a namespace's change requests, newest first.
func (d ChangeRequests) List(ctx context.Context, namespace string, includeClosed bool) ([]ChangeRequest, error) {
	return listAll[ChangeRequest](ctx, d.c, changeRequestPath+"/list", url.Values{"namespaceId": {namespace}, "closed": {strconv.FormatBool(includeClosed)}})
}

// Get returns a change request with its changes.
func (d ChangeRequests) Get(ctx context.Context, id string) (ChangeRequest, error) {
	return Do[ChangeRequest](ctx, d.c, http.MethodGet, changeRequestPath, d.c.maskSecrets(url.Values{"draftId": {id}}))
}

// Decide closes a change request. verb is "approve", "reject" or "withdraw".
func (d ChangeRequests) Decide(ctx context.Context, id, verb, comment string) (ChangeRequest, error) {
	return Do[ChangeRequest](ctx, d.c, http.MethodPost, changeRequestPath+"/"+verb, url.Values{"draftId": {id}, "note": {comment}})
}

// Resubmit creates a change request from a closed one, by merging its changes onto the current
// content. contents replaces the merged content of some configs; its keys are "GROUP/NAME", or
// "GROUP/NAME grayName" for a rollout. A merge conflict in any other config returns ErrConflict.
func (d ChangeRequests) Resubmit(ctx context.Context, id string, contents map[string]string, consent Consent) (ChangeRequest, error) {
	params := consent.addTo(url.Values{"draftId": {id}})
	params.Del(proposeParam)
	if len(contents) > 0 {
		b, err := json.Marshal(contents)
		if err != nil {
			return ChangeRequest{}, err
		}
		params.Set("contents", string(b))
	}
	return Do[ChangeRequest](ctx, d.c, http.MethodPost, changeRequestPath+"/resubmit", params)
}

// Policies lists the approval policies of the namespaces that are visible to the user.
func (d ChangeRequests) Policies(ctx context.Context) ([]changerequest.Policy, error) {
	return Do[[]changerequest.Policy](ctx, d.c, http.MethodGet, changeRequestPath+"/policy/list", nil)
}

// Require sets a namespace's approval policy, and returns warnings, such as of an unknown approver.
// A nil list in p keeps the stored list.
func (d ChangeRequests) Require(ctx context.Context, p changerequest.Policy) ([]string, error) {
	params := url.Values{"namespaceId": {p.Namespace}}
	for name, list := range map[string][]string{"approvers": p.Approvers, "exempt": p.Exempt} {
		if list != nil {
			params.Set(name, strings.Join(list, ","))
		}
	}
	var warnings []string
	_, err := Do[any](ctx, d.c, http.MethodPut, changeRequestPath+"/policy", params, Warnings(&warnings))
	return warnings, err
}

// Lift removes a namespace's approval policy.
func (d ChangeRequests) Lift(ctx context.Context, namespace string) error {
	return d.c.write(ctx, http.MethodDelete, changeRequestPath+"/policy", url.Values{"namespaceId": {namespace}})
}
