package client

import (
	"context"
	"encoding/json"
	"net/http"
	"net/url"
	"strconv"
	"strings"
)

const (
	draftPath    = "/v3/admin/cs/draft"
	proposeParam = "propose" // marks a request for propose; it is not sent
)

// Draft is a change of configs that waits, or has waited, for a review.
type Draft struct {
	ID        string        `json:"draftId"`
	Namespace string        `json:"namespaceId"`
	State     string        `json:"state"`
	Author    string        `json:"author"`
	Note      string        `json:"note"`
	Created   int64         `json:"created"` // unix ms
	Reviewer  string        `json:"reviewer,omitempty"`
	Comment   string        `json:"comment,omitempty"`
	Problem   string        `json:"problem,omitempty"`
	Configs   []DraftChange `json:"configs"`           // only their names
	Changes   []DraftChange `json:"changes,omitempty"` // from Get, as Stale
	Also      []string      `json:"also,omitempty"`    // what it changes besides configs
	Stale     []string      `json:"stale,omitempty"`
	Gray      []string      `json:"gray,omitempty"` // running gray releases of its configs, which it does not name

	Preview     json.RawMessage `json:"preview,omitempty"` // what approval would do; from Get, on Pharos 0.4.0 or later
	CanResubmit bool            `json:"canResubmit,omitempty"`
}

// DraftChange replaces a config or a gray copy. A zero version is its absence.
type DraftChange struct {
	Group         string       `json:"groupName"`
	DataID        string       `json:"dataId"`
	Gray          string       `json:"grayName,omitempty"`
	Before        DraftVersion `json:"before,omitzero"`
	After         DraftVersion `json:"after,omitzero"`
	SecretsDiffer bool         `json:"secretsDiffer,omitempty"`
}

// DraftVersion is one side of a change.
type DraftVersion struct {
	Content    string            `json:"content"`
	Attributes map[string]string `json:"attributes"`
}

// DraftedError is the outcome of a write with Consent.Draft: it is submitted, and not made.
type DraftedError struct{ Draft Draft }

// Error names the draft.
func (e *DraftedError) Error() string {
	return "change request " + e.Draft.ID + " is waiting for approval"
}

func propose(ctx context.Context, c *Client, r request) error {
	r.params.Del(proposeParam)
	r.path += "/propose"
	d, err := call[Draft](ctx, c, r)
	if err != nil {
		return err
	}
	return &DraftedError{d}
}

// ReviewPolicy makes the configs of a namespace change only through approved drafts.
type ReviewPolicy struct {
	Namespace string   `json:"namespaceId"`
	Approvers []string `json:"approvers,omitempty"`
	Exempt    []string `json:"exempt,omitempty"`
}

// Drafts has the calls on drafts.
type Drafts struct{ c *Client }

// Drafts returns the calls on drafts.
func (c *Client) Drafts() Drafts { return Drafts{c} }

// List returns the drafts of a namespace, the newest first.
func (d Drafts) List(ctx context.Context, namespace string, closedToo bool) ([]Draft, error) {
	return all[Draft](ctx, d.c, draftPath+"/list", url.Values{"namespaceId": {namespace}, "closed": {strconv.FormatBool(closedToo)}})
}

// Get returns a draft with its changes.
func (d Drafts) Get(ctx context.Context, id string) (Draft, error) {
	return Do[Draft](ctx, d.c, http.MethodGet, draftPath, url.Values{"draftId": {id}})
}

// Decide closes a draft. verb is approve, reject or withdraw.
func (d Drafts) Decide(ctx context.Context, id, verb, comment string) (Draft, error) {
	return Do[Draft](ctx, d.c, http.MethodPost, draftPath+"/"+verb, url.Values{"draftId": {id}, "note": {comment}})
}

// Resubmit creates a change request from a closed one, by merging its changes onto the current
// content. contents replaces the merged content of some configs; its keys are "GROUP/NAME", or
// "GROUP/NAME grayName" for a rollout. A merge conflict in any other config returns ErrConflict.
func (d Drafts) Resubmit(ctx context.Context, id string, contents map[string]string, consent Consent) (Draft, error) {
	params := consent.with(url.Values{"draftId": {id}})
	params.Del(proposeParam)
	if len(contents) > 0 {
		b, err := json.Marshal(contents)
		if err != nil {
			return Draft{}, err
		}
		params.Set("contents", string(b))
	}
	return Do[Draft](ctx, d.c, http.MethodPost, draftPath+"/resubmit", params)
}

// Policies lists the namespaces that need reviews.
func (d Drafts) Policies(ctx context.Context) ([]ReviewPolicy, error) {
	return Do[[]ReviewPolicy](ctx, d.c, http.MethodGet, draftPath+"/policy/list", nil)
}

// Require sets a policy.
func (d Drafts) Require(ctx context.Context, p ReviewPolicy) error {
	return d.c.write(ctx, http.MethodPut, draftPath+"/policy", url.Values{
		"namespaceId": {p.Namespace}, "approvers": {strings.Join(p.Approvers, ",")}, "exempt": {strings.Join(p.Exempt, ",")},
	})
}

// Lift removes a policy.
func (d Drafts) Lift(ctx context.Context, namespace string) error {
	return d.c.write(ctx, http.MethodDelete, draftPath+"/policy", url.Values{"namespaceId": {namespace}})
}
