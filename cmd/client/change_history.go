package client

import (
	"context"
	"iter"
	"net/http"
	"net/url"
	"strconv"
)

// ChangeHistory provides access to a namespace's change history.
type ChangeHistory struct {
	Client    *Client
	Namespace string
	Masked    bool // if masking is enabled, mask secrets even if the user may reveal them
}

// ChangeEntry is one operation in the config history.
type ChangeEntry struct {
	ConfigKey

	NID  string `json:"nid"`  // history entry ID
	Kind string `json:"kind"` // create, publish, remove, gray or gray_remove
	MD5  string `json:"md5"`  // of the published content; set only if the entry stores that content, as a creation does
	User string `json:"user"`
	At   int64  `json:"at"` // Unix milliseconds
	Note string `json:"note"`

	ChangeRequest string `json:"draftId,omitempty"`  // ID of the approved change request, if any
	Approver      string `json:"approver,omitempty"` // user who approved the change request
}

// Entries yields the config history, newest first. Iteration stops after an error.
func (t ChangeHistory) Entries(ctx context.Context) iter.Seq2[ChangeEntry, error] {
	type part struct {
		Items []ChangeEntry
		Next  string
	}
	return func(yield func(ChangeEntry, error) bool) {
		params := url.Values{"namespaceId": {t.Namespace}, "limit": {"200"}}
		for more := true; more; {
			p, err := Do[part](ctx, t.Client, http.MethodGet, extPath+"/releases", params)
			if err != nil {
				yield(ChangeEntry{}, err)
				return
			}
			for _, e := range p.Items {
				if !yield(e, nil) {
					return
				}
			}
			params.Set("cursor", p.Next)
			more = p.Next != ""
		}
	}
}

// Store returns the ID of the data store that holds the history, or "" if the server does not
// report it.
func (t ChangeHistory) Store(ctx context.Context) (string, error) {
	params := url.Values{"namespaceId": {t.Namespace}, "limit": {"1"}, "withStore": {"true"}}
	out, err := Do[struct{ Store string }](ctx, t.Client, http.MethodGet, extPath+"/releases", params)
	return out.Store, err
}

func (t ChangeHistory) params(group, dataID string) url.Values {
	params := ConfigKey{t.Namespace, group, dataID}.params()
	params.Set("masked", strconv.FormatBool(t.Masked))
	return params
}

// Content returns the content that an entry published. It returns "" for a removal or if the
// content is no longer available.
func (t ChangeHistory) Content(ctx context.Context, e ChangeEntry) (string, error) {
	params := t.params(e.Group, e.DataID)
	params.Set("nid", e.NID)
	out, err := Do[struct{ Content string }](ctx, t.Client, http.MethodGet, extPath+"/config/version", params)
	return out.Content, err
}
