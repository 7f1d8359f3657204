package auth

import (
	"context"
	"errors"
	"strconv"
	"time"

	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/auth/internal/idp"
)

// Interactive single sign-on. Nodes store no state for a login in progress. The client holds a
// signed ticket, with which any node can finish the login.

// Key derivation labels for login tickets.
const (
	purposeBrowserLogin = "pharos login of a browser 1"
	purposeDeviceLogin  = "pharos login of a device 1"
)

// maxTicketBytes limits a login ticket. Some providers use long device codes.
const maxTicketBytes = 8 << 10

var errNoProvider = service.Errorf(service.NotFound, "single sign-on is not configured on this server; log in with a password").
	Because("sso_not_configured")

// browserTicket is the state of a browser login in progress.
type browserTicket struct {
	idp.Attempt

	Page string `json:"p,omitempty"`
}

// BeginLogin starts a browser login. It returns the provider's authorization URL, and a ticket that
// only this browser may hold. The provider redirects to the URL callback. page is the console page
// to open after the login, which FinishLogin returns.
func (s *Service) BeginLogin(ctx context.Context, callback, page string) (authURL, ticket string, err error) {
	if s.provider == nil {
		return "", "", errNoProvider
	}
	t := browserTicket{Page: page}
	if authURL, t.Attempt, err = s.provider.Begin(ctx, callback); err != nil {
		return "", "", err
	}
	if idle := s.policy.IdleTimeout(); idle > 0 { // otherwise, the provider's own session would outlast the timeout
		authURL += "&max_age=" + strconv.Itoa(int(idle.Seconds()))
	}
	ticket, err = s.o.Signer.encodeSigned(purposeBrowserLogin, t)
	return authURL, ticket, err
}

// Callback holds the parameters of the provider's redirect, and the browser's ticket.
type Callback struct{ Ticket, State, Code, Error, Description string }

// Arrival is the login result of a successful single sign-on in a browser.
type Arrival struct {
	User    string
	Page    string // the console page to open, as passed to BeginLogin
	IDToken string // the provider's ID token, to be passed to LogoutAt
}

// FinishLogin completes a browser login. On an error, User is still set if it is known.
func (s *Service) FinishLogin(ctx context.Context, c Callback) (Arrival, error) {
	var t browserTicket
	switch {
	case s.provider == nil:
		return Arrival{}, errNoProvider
	case len(c.Ticket) > maxTicketBytes || !s.o.Signer.decodeSigned(purposeBrowserLogin, c.Ticket, &t) || !t.Answers(c.State):
		return Arrival{}, idp.ErrLapsed
	case c.Error != "":
		return Arrival{}, s.provider.Declined(c.Error, c.Description)
	}
	who, idToken, err := s.provider.Finish(ctx, &t.Attempt, c.Code)
	if err != nil {
		return Arrival{}, err
	}
	name, err := s.completeLogin(ctx, &who)
	return Arrival{User: name, Page: t.Page, IDToken: idToken}, err
}

// completeLogin registers a person who has just logged in interactively, and returns the username.
func (s *Service) completeLogin(ctx context.Context, who *idp.Person) (string, error) {
	if s.snapshots.externalUsers == nil {
		return "", errNoRecords
	}
	s.Fresh(ctx, 0) // the checks use local data
	return s.registerPerson(ctx, who)
}

// LogoutAt returns the provider's logout URL, or "" if the provider has no logout endpoint. After
// the logout, the provider redirects the browser to returnURL.
func (s *Service) LogoutAt(ctx context.Context, idToken, returnURL string) (string, error) {
	if s.provider == nil {
		return "", errNoProvider
	}
	return s.provider.Logout(ctx, idToken, returnURL)
}

// DeviceLogin is a command-line login in progress.
type DeviceLogin struct {
	Ticket   string // the signed state of the login, to be passed to FinishDevice
	URL      string // where the user logs in
	UserCode string // the code that the user enters or confirms at URL
	Interval time.Duration
}

// BeginDevice starts a login with the OAuth device authorization flow.
func (s *Service) BeginDevice(ctx context.Context) (DeviceLogin, error) {
	if s.provider == nil {
		return DeviceLogin{}, errNoProvider
	}
	d, attempt, err := s.provider.BeginDevice(ctx)
	if err != nil {
		return DeviceLogin{}, err
	}
	ticket, err := s.o.Signer.encodeSigned(purposeDeviceLogin, attempt)
	return DeviceLogin{Ticket: ticket, URL: d.URL, UserCode: d.UserCode, Interval: d.Interval}, err
}

// FinishDevice polls the provider once for the result of a device login. The session is empty while
// the login is pending. slowDown reports whether the provider requested a longer polling interval.
func (s *Service) FinishDevice(ctx context.Context, ticket string) (_ Session, slowDown bool, _ error) {
	var attempt idp.Attempt
	switch {
	case s.provider == nil:
		return Session{}, false, errNoProvider
	case len(ticket) > maxTicketBytes || !s.o.Signer.decodeSigned(purposeDeviceLogin, ticket, &attempt):
		return Session{}, false, idp.ErrLapsed
	}
	who, err := s.provider.PollDevice(ctx, &attempt)
	slowDown = errors.Is(err, idp.ErrSlowDown)
	if slowDown || errors.Is(err, idp.ErrPending) {
		return Session{}, slowDown, nil
	}
	if err != nil {
		return Session{}, false, err
	}
	name, err := s.completeLogin(ctx, &who)
	if err != nil {
		return Session{}, false, err
	}
	s.syncCutoffs(ctx, name)
	session, err := s.issueToken(Credential{User: name})
	session.TTL = min(session.TTL, maxSSOSessionTTL)
	return session, false, err
}
