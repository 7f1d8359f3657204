package changerequest

import (
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/pharos-registry/pharos/persistence/textutil"
	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/config"
	"github.com/pharos-registry/pharos/service/config/mask"
)

// State is the status of a change request. A request never returns to an earlier state.
type State string

// The states of a change request.
const (
	saving    State = "saving" // its changes are not stored yet, so it is hidden from all users
	Open      State = "open"
	Approved  State = "approved" // waiting for the leader to apply it
	Applying  State = "applying"
	Applied   State = "applied"
	Failed    State = "failed"   // a write was rejected; the other writes may have been applied
	Outdated  State = "outdated" // a config changed after the submission; nothing was written
	Rejected  State = "rejected"
	Withdrawn State = "withdrawn"
)

func (s State) isInProgress() bool { return s == Approved || s == Applying }

// Closed reports whether the state is final.
func (s State) Closed() bool { return s != saving && s != Open && !s.isInProgress() }

// Request is a change request. Its changes are immutable and its ID is random, so approving an ID
// approves exactly the content that was reviewed.
type Request struct {
	ID        string   `json:"draftId"`
	Namespace string   `json:"namespaceId"`
	State     State    `json:"state"`
	Action    string   `json:"action,omitempty"` // the proposed operation, as in a preview; releases before 0.8.0 omit it
	Targets   []Target `json:"configs"`
	Author    string   `json:"author"`
	Address   string   `json:"address"`
	Note      string   `json:"note"`
	Created   int64    `json:"created"` // Unix milliseconds, like Decided
	Reviewer  string   `json:"reviewer,omitempty"`
	Comment   string   `json:"comment,omitempty"`
	Decided   int64    `json:"decided,omitempty"` // when the request was approved, rejected or withdrawn
	Problem   string   `json:"problem,omitempty"` // the error message if the request is Failed or Outdated
}

// ConfigKey returns the key of the config that t belongs to.
func (d *Request) ConfigKey(t Target) config.Key {
	return config.Key{Tenant: config.Namespace(d.Namespace), Group: t.Group, DataID: t.DataID}
}

// Actor is the user who submits, views or decides a change request.
type Actor struct {
	Viewer  auth.Viewer // Viewer.User is authenticated, unlike an author name that a request claims
	Secrets mask.Viewer
	Address string
}

func (a Actor) name() string { return textutil.Deref(a.Viewer.User) }

// isUser reports whether the actor is the named user. Like an LDAP login, it ignores case and extra
// spaces. A token counts as the user who created it.
func (a Actor) isUser(user string) bool {
	plain := func(name string) string { return strings.Join(strings.Fields(auth.Person(name)), " ") }
	return strings.EqualFold(plain(a.name()), plain(user)) || a.Viewer.SamePerson(user)
}

func (a Actor) requireLogin() error {
	if a.name() == "" {
		return service.Errorf(service.BadParam, "change requests require logged-in users; create the administrator first").Keyed("review_anonymous")
	}
	return nil
}

func (a Actor) hasPermission(d *Request, action auth.Action) bool {
	return !slices.ContainsFunc(d.Targets, func(t Target) bool { return !a.Viewer.Allows(config.Resource(d.ConfigKey(t)), action) })
}

func (a Actor) canView(d *Request) bool {
	return d != nil && d.State != saving && a.hasPermission(d, auth.Read)
}

// checkDecision returns an error if the actor may not approve or reject a change request. p is the
// namespace's approval policy, or nil if it has none.
func (a Actor) checkDecision(d *Request, p *Policy) *service.Error {
	switch {
	case a.isUser(d.Author), a.Viewer.WasUser(d.Author, time.UnixMilli(d.Created)):
		return service.Errorf(service.Forbidden, "you cannot approve or reject your own change request; another user must do so").Keyed("review_own")
	case auth.Person(a.name()) != a.name():
		return service.Errorf(service.Forbidden, "a named token cannot approve or reject a change request; log in as a user").Keyed("review_permission")
	case !a.hasPermission(d, auth.Write):
		return service.Errorf(service.Forbidden, "approving or rejecting a change request requires write permission on all of its configs").Keyed("review_permission")
	case p != nil && len(p.Approvers) > 0 && !a.isApprover(p.Approvers):
		return service.Errorf(service.Forbidden, "you are not an approver for this namespace; contact %s", strings.Join(p.Approvers, " or ")).Keyed("review_approver")
	}
	return nil
}

// maskChange masks the secrets in a change, under the same rules as for its config.
func (a Actor) maskChange(k config.Key, c *Change) {
	if !a.Secrets.Hides(k) { // Show records in the audit log that the actor saw the secrets
		c.Before.Content, c.After.Content = a.Secrets.Show(k, c.Before.Content), a.Secrets.Show(k, c.After.Content)
		return
	}
	before, after := a.Secrets.Text(k, c.Before.Content), a.Secrets.Text(k, c.After.Content)
	c.Before.Content, c.After.Content = before.Shown, after.Shown
	c.SecretsDiffer = !slices.EqualFunc(before.Places, after.Places, func(x, y mask.Place) bool { return x.Value == y.Value })
}

func checkNote(note string) error {
	if !utf8.ValidString(note) || utf8.RuneCountInString(note) > maxNoteLength {
		return service.Errorf(service.BadParam, "note must be valid UTF-8 and is limited to %d characters", maxNoteLength).
			Because("too_long", "limit", maxNoteLength).At("note")
	}
	return nil
}
