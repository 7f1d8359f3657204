package auth

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"net/url"
	"os"
	"strings"
	"time"

	"github.com/go-ldap/ldap/v3"

	"github.com/pharos-registry/pharos/persistence/panics"
	"github.com/pharos-registry/pharos/service"
)

// ldapPrefix is prepended to the names of LDAP users. As in Nacos, roles are bound to the prefixed
// name.
const ldapPrefix = "LDAP_"

// LDAPOptions configures the connection to an LDAP server and the lookup of users and groups.
type LDAPOptions struct {
	URL           string // ldap:// or ldaps://
	BaseDN        string
	Timeout       time.Duration // the time limit of each LDAP operation
	BindDN        string        // the DN of the account that searches for users and groups
	BindPassword  string
	Attribute     string // the username attribute, such as uid
	CaseSensitive bool   // if false, usernames are converted to lowercase
	CAFile        string // PEM file; empty uses the system's CAs
	Insecure      bool   // accept any certificate

	GroupAttribute string // the user attribute that lists group DNs, such as memberOf; optional
	GroupFilter    string // search filter for a user's groups, containing {dn} or {user}; optional
	GroupBase      string // if set, only groups under this DN are used
	AdminGroup     string // the DN of the administrators' group; optional
}

// LDAP authenticates users against an LDAP server. It stores neither user passwords nor hashes of
// them.
type LDAP struct {
	o      LDAPOptions
	groups groupRules
	tls    *tls.Config
	slots  chan struct{} // semaphore that limits concurrent connections
}

// maxConcurrentLDAPLogins limits the connections to the LDAP server.
const maxConcurrentLDAPLogins = 32

var _ Authenticator = (*LDAP)(nil)

// NewLDAP validates o and returns an authenticator. It does not connect to the server.
func NewLDAP(o LDAPOptions) (*LDAP, error) {
	u, err := url.Parse(o.URL)
	if err != nil || u.Hostname() == "" {
		return nil, fmt.Errorf("nacos.core.auth.ldap.url: invalid URL %q; use ldap://host:port or ldaps://host:port", o.URL)
	}
	l := &LDAP{o: o, slots: make(chan struct{}, maxConcurrentLDAPLogins), tls: &tls.Config{ServerName: u.Hostname(), InsecureSkipVerify: o.Insecure, MinVersion: tls.VersionTLS12}} //nolint:gosec // the operator opts in explicitly
	if l.groups, err = parseGroupRules(&o); err != nil {
		return nil, err
	}
	if o.CAFile != "" {
		pem, err := os.ReadFile(o.CAFile)
		if err != nil {
			return nil, fmt.Errorf("pharos.auth.ldap.ca: %w", err)
		}
		l.tls.RootCAs = x509.NewCertPool()
		if !l.tls.RootCAs.AppendCertsFromPEM(pem) {
			return nil, fmt.Errorf("pharos.auth.ldap.ca: no PEM certificate found in %s", o.CAFile)
		}
	}
	return l, nil
}

// nonexistentUser is a name that no LDAP directory should contain.
const nonexistentUser = "pharos-nobody-7f3a"

// Authenticate implements [Authenticator]. It looks up the user with the search account, and then
// binds as that user.
func (l *LDAP) Authenticate(ctx context.Context, user, password string) (string, error) {
	m, err := l.login(ctx, user, password, func(_ string, correct bool) bool { return correct })
	return m.name, err
}

// login verifies a password. If the user exists in the directory, admit receives the result and
// decides whether the login proceeds.
func (l *LDAP) login(ctx context.Context, user, password string, admit func(account string, correct bool) bool) (_ ldapUser, err error) {
	defer panics.AsError(&err)
	if password == "" { // a bind with an empty password succeeds for any name (RFC 4513 §5.1.2)
		return ldapUser{}, service.Errorf(service.Unauthorized, msgUserNotFound)
	}
	if !l.o.CaseSensitive {
		user = strings.ToLower(user)
	}
	select {
	case l.slots <- struct{}{}:
		defer func() { <-l.slots }()
	case <-ctx.Done():
		return ldapUser{}, service.Wrap(service.Unavailable, ctx.Err(), "the login request was canceled or timed out while it was queued")
	case <-l.queueTimeout():
		return ldapUser{}, service.Errorf(service.Unavailable, "too many logins are waiting for the LDAP server; try again")
	}
	c, disconnect, err := l.connect(ctx)
	if err != nil {
		return ldapUser{}, err
	}
	defer disconnect()
	entry, err := l.findUser(c, user)
	if err != nil {
		if service.CodeOf(err) == service.Unauthorized { // bind anyway, so that timing does not reveal unknown users
			_ = c.Bind("cn="+nonexistentUser+","+l.o.BaseDN, password)
		}
		return ldapUser{}, err
	}
	account := policyName(ldapPrefix + cmp.Or(entry.GetEqualFoldAttributeValue(l.o.Attribute), user))
	switch err := c.Bind(entry.DN, password); {
	case err != nil && !isAccountRejection(err):
		return ldapUser{}, service.Wrap(service.Unavailable, err, "the LDAP server is unavailable")
	case !admit(account, err == nil):
		return ldapUser{}, service.Wrap(service.Unauthorized, err, msgUserNotFound)
	}
	return l.resolveGroups(c, user, entry), nil
}

// queueTimeout limits the wait for a connection slot. The slots of an unresponsive server are
// released only by timeouts, so the queue would otherwise grow without a limit.
func (l *LDAP) queueTimeout() <-chan time.Time {
	const steps = 2 // a burst of logins at a slow server may wait longer than one step
	if l.o.Timeout <= 0 {
		return nil
	}
	return time.After(steps * l.o.Timeout)
}

// isAccountRejection reports whether a bind failed because of the account rather than the server:
// the password is wrong, or the account is locked, expired or disabled. See RFC 4511 appendix A.
// 389 Directory Server and FreeIPA return code 53 for an inactive account, and 19 after too many
// failed logins.
func isAccountRejection(err error) bool {
	return ldap.IsErrorAnyOf(err,
		ldap.LDAPResultInvalidCredentials,
		ldap.LDAPResultConstraintViolation,
		ldap.LDAPResultUnwillingToPerform,
		ldap.LDAPResultInappropriateAuthentication,
		ldap.LDAPResultInsufficientAccessRights,
		ldap.LDAPResultNoSuchObject)
}

// connect returns a connection that is bound as the search account. Canceling ctx closes it.
func (l *LDAP) connect(ctx context.Context) (_ *ldap.Conn, disconnect func(), _ error) {
	c, err := l.dial(ctx)
	if err != nil {
		return nil, nil, service.Wrap(service.Unavailable, err, "the LDAP server is unavailable")
	}
	stop := context.AfterFunc(ctx, func() { _ = c.Close() })
	disconnect = func() {
		stop()
		_ = c.Close()
	}
	c.SetTimeout(l.o.Timeout)
	if err := c.Bind(l.o.BindDN, l.o.BindPassword); err != nil {
		disconnect()
		return nil, nil, service.Wrap(service.Unavailable, err, "failed to bind to the LDAP server with the search account; check nacos.core.auth.ldap.userDn and nacos.core.auth.ldap.password")
	}
	return c, disconnect, nil
}

func (l *LDAP) dial(ctx context.Context) (*ldap.Conn, error) {
	d := &net.Dialer{Timeout: l.o.Timeout}
	if t, ok := ctx.Deadline(); ok {
		d.Deadline = t
	}
	return ldap.DialURL(l.o.URL, ldap.DialWithDialer(d), ldap.DialWithTLSConfig(l.tls))
}

// findUser returns the user's entry. It rejects a name that matches several entries.
func (l *LDAP) findUser(c *ldap.Conn, user string) (*ldap.Entry, error) {
	filter := "(" + l.o.Attribute + "=" + ldap.EscapeFilter(user) + ")"
	wanted := []string{l.o.Attribute}
	if l.o.GroupAttribute != "" {
		wanted = append(wanted, l.o.GroupAttribute)
	}
	res, err := c.Search(ldap.NewSearchRequest(l.o.BaseDN, ldap.ScopeWholeSubtree, ldap.NeverDerefAliases,
		2, int(l.o.Timeout.Seconds()), false, filter, wanted, nil))
	switch {
	case ldap.IsErrorWithCode(err, ldap.LDAPResultNoSuchObject):
		return nil, service.Errorf(service.Unauthorized, msgUserNotFound)
	case err != nil && !ldap.IsErrorWithCode(err, ldap.LDAPResultSizeLimitExceeded):
		return nil, service.Wrap(service.Unavailable, err, "the LDAP server is unavailable")
	case err != nil || len(res.Entries) != 1: // no match, or several
		return nil, service.Wrap(service.Unauthorized, errors.Join(err), msgUserNotFound)
	}
	return res.Entries[0], nil
}
