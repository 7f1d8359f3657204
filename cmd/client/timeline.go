package client

import (
	"context"
	"iter"
	"net/http"
	"net/url"
	"strconv"
)

// Timeline reads the history of a namespace.
type Timeline struct {
	Client    *Client
	Namespace string
	Masked    bool // also hides the secrets that the user may see, if the server masks any
}

// TimelineEntry is something that was done to a config.
type TimelineEntry struct {
	ConfigKey

	NID  string `json:"nid"`
	Kind string `json:"kind"` // create, publish, remove, gray or gray_remove
	User string `json:"user"`
	At   int64  `json:"at"` // unix ms
	Note string `json:"note"`

	Draft    string `json:"draftId,omitempty"`  // if it has passed a review
	Approver string `json:"approver,omitempty"` // of that draft
}

// Entries yields the history, the newest first. An error is the last thing that it yields.
func (t Timeline) Entries(ctx context.Context) iter.Seq2[TimelineEntry, error] {
	type part struct {
		Items []TimelineEntry
		Next  string
	}
	return func(yield func(TimelineEntry, error) bool) {
		params := url.Values{"namespaceId": {t.Namespace}, "limit": {"200"}}
		for more := true; more; {
			p, err := Do[part](ctx, t.Client, http.MethodGet, extPath+"/releases", params)
			if err != nil {
				yield(TimelineEntry{}, err)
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

// Store returns the identity of the store that has the history, "" if the server tells none.
func (t Timeline) Store(ctx context.Context) (string, error) {
	params := url.Values{"namespaceId": {t.Namespace}, "limit": {"1"}, "withStore": {"true"}}
	out, err := Do[struct{ Store string }](ctx, t.Client, http.MethodGet, extPath+"/releases", params)
	return out.Store, err
}

func (t Timeline) params(group, dataID string) url.Values {
	params := ConfigKey{t.Namespace, group, dataID}.params()
	params.Set("masked", strconv.FormatBool(t.Masked))
	return params
}

// Content returns what an entry has published, "" for a removal or if that is no longer known.
func (t Timeline) Content(ctx context.Context, e TimelineEntry) (string, error) {
	params := t.params(e.Group, e.DataID)
	params.Set("nid", e.NID)
	out, err := Do[struct{ Content string }](ctx, t.Client, http.MethodGet, extPath+"/config/version", params)
	return out.Content, err
}

// Current returns a config as it is now, the zero value if there is none.
func (t Timeline) Current(ctx context.Context, group, dataID string) (Config, error) {
	return Do[Config](ctx, t.Client, http.MethodGet, configPath, t.params(group, dataID))
}
