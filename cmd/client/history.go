package client

import (
	"context"
	"encoding/json"
	"iter"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/pharos-registry/pharos/service/base/peers"
)

// Version is the state of a config after a history entry.
type Version struct {
	ChangeEntry

	Name    string `json:"version"`  // version label shown in the console, such as h12
	Gray    string `json:"grayName"` // name of the canary version; empty for the main version
	MD5     string `json:"md5"`      // "" for a removal
	Current bool   `json:"current"`

	Content     string `json:"content,omitempty"`  // omitted from list results
	Previous    string `json:"previous,omitempty"` // the replaced content; omitted from list results
	PreviousMD5 string `json:"previousMd5"`
	Marked      string `json:"marked,omitempty"` // see MarkedContent
}

// MarkedContent returns Content for a diff with Previous. If the server has masked both, the result has a mark on
// each secret that changed.
func (v *Version) MarkedContent() string {
	if v.Content == "" || v.Marked == "" {
		return v.Content
	}
	return v.Marked
}

// Versions lists a config's versions, newest first. If the history lacks the config's creation, the
// last version has the kind "baseline": it is the content that the oldest update replaced.
func (t ChangeHistory) Versions(ctx context.Context, group, dataID string) ([]Version, error) {
	return listAll[Version](ctx, t.Client, extPath+"/config/versions", t.params(group, dataID))
}

// Version returns the version created by a history entry, including its content.
func (t ChangeHistory) Version(ctx context.Context, e ChangeEntry) (Version, error) {
	params := t.params(e.Group, e.DataID)
	params.Set("nid", e.NID)
	return Do[Version](ctx, t.Client, http.MethodGet, extPath+"/config/version", params)
}

// HeldVersion is the history version whose content a listener holds.
type HeldVersion struct {
	Version   string `json:"version,omitempty"`   // empty if the history has no such content
	VersionAt int64  `json:"versionAt,omitempty"` // time of publication in Unix milliseconds; 0 if unknown
}

// HeldVersions returns the versions that a config's listeners hold, by the MD5 of their content.
func (c *Client) HeldVersions(ctx context.Context, k ConfigKey) (map[string]HeldVersion, error) {
	type listener struct {
		HeldVersion

		MD5 string
	}
	out, err := Do[struct{ Clients []listener }](ctx, c, http.MethodGet, extPath+"/config/convergence", k.params())
	held := map[string]HeldVersion{}
	for _, l := range out.Clients {
		held[l.MD5] = l.HeldVersion
	}
	return held, err
}

// Restore republishes the content that a history entry published or removed, if the config's
// current MD5 is expect.
func (t ChangeHistory) Restore(ctx context.Context, e ChangeEntry, expect string, consent Consent) error {
	params := consent.addTo(ConfigKey{t.Namespace, e.Group, e.DataID}.params())
	params.Set("nid", e.NID)
	params.Set("expect", expect)
	return t.Client.write(ctx, http.MethodPost, extPath+"/config/restore", params)
}

// Event is a change history entry: a change made by a user or a job.
type Event struct {
	ID      string `json:"id"`
	At      int64  `json:"at"` // Unix milliseconds
	Subject struct {
		Kind      string `json:"kind"`
		Namespace string `json:"namespaceId,omitempty"`
		Group     string `json:"groupName,omitempty"`
		Name      string `json:"name"`
		Part      string `json:"part,omitempty"` // part of the subject, such as a rollout name or cluster/ip:port
	} `json:"subject"`
	Action string `json:"action"` // create, update, delete or call

	User     string `json:"user,omitempty"`
	Address  string `json:"address,omitempty"`
	Job      string `json:"job,omitempty"`
	Call     string `json:"call,omitempty"`
	Note     string `json:"note,omitempty"`
	Approver string `json:"approver,omitempty"`

	Before   json.RawMessage `json:"before,omitempty"`
	After    json.RawMessage `json:"after,omitempty"`
	Count    int             `json:"count,omitempty"` // number of configs in a change set
	Undoable bool            `json:"undoable"`
	Promoted bool            `json:"promoted,omitempty"` // a promotion removed this config rollout
}

// EventQuery filters events. A zero field matches all events.
type EventQuery struct {
	Since          time.Time
	Kinds, Without []string // subject kinds to include and exclude
	Group, Name    string
	User           string
}

// EventPage is one page of events.
type EventPage struct {
	Items   []Event
	Lacking string         // if set, the reason that config changes are missing
	Nodes   []peers.Answer // the events of a node that did not respond may be missing
}

// Events yields the pages of events visible to the user, newest first. If t.Namespace is empty, it
// includes all namespaces and server-wide events. Iteration stops after an error.
func (t ChangeHistory) Events(ctx context.Context, q *EventQuery) iter.Seq2[EventPage, error] {
	type part struct {
		EventPage

		Next string
	}
	return func(yield func(EventPage, error) bool) {
		params := url.Values{
			"namespaceId": {t.Namespace}, "kinds": {strings.Join(q.Kinds, ",")}, "without": {strings.Join(q.Without, ",")},
			"groupName": {q.Group}, "name": {q.Name}, "user": {q.User}, "limit": {"200"},
		}
		if !q.Since.IsZero() {
			params.Set("from", strconv.FormatInt(max(q.Since.UnixMilli(), 1), 10))
		}
		for {
			p, err := Do[part](ctx, t.Client, http.MethodGet, extPath+"/timeline", params)
			if !yield(p.EventPage, err) || err != nil || p.Next == "" {
				return
			}
			params.Set("cursor", p.Next)
		}
	}
}

// Undo reverts the events with the given IDs, in any namespace. It returns descriptions of the
// changes that were rejected after validation.
func (t ChangeHistory) Undo(ctx context.Context, ids []string, consent Consent) (skipped []string, _ error) {
	out, err := Do[struct{ Skipped []string }](ctx, t.Client, http.MethodPost, extPath+"/timeline/undo", consent.addTo(url.Values{"ids": {strings.Join(ids, ",")}}), asJob, Forced(consent.Force))
	return out.Skipped, err
}
