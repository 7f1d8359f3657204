package node

import (
	"cmp"
	"context"
	"crypto/subtle"
	"crypto/tls"
	"errors"
	"fmt"
	"net/http"
	"path/filepath"
	"slices"
	"sync/atomic"
	"time"

	"github.com/pharos-registry/pharos/cmd/settings"
	"github.com/pharos-registry/pharos/middleware"
	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/service/alarm"
	"github.com/pharos-registry/pharos/service/audit"
	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/doctor"
	"github.com/pharos-registry/pharos/service/egress"
)

// authPart holds authentication, authorization and the audit log.
type authPart struct {
	env     *env
	store   *dataStore
	cluster *clusterPart

	auth  *auth.Service
	guard *middleware.Guard
	audit *audit.Log
	code  string // one-time code that lets a remote caller create the first administrator
}

func newAuth(ctx context.Context, e *env, store *dataStore, c *clusterPart) (*authPart, error) {
	n := &authPart{env: e, store: store, cluster: c}
	return n, n.openAuth(ctx)
}

func (n *authPart) openAuth(ctx context.Context) error {
	a := n.env.set.Auth
	secret, err := n.tokenSecret()
	if err != nil {
		return err
	}
	if err := auth.CheckIdentity(a.IdentityKey, a.IdentityValue); err != nil {
		return err
	}
	signer, err := auth.NewSigner(secret, a.TokenExpire)
	if err != nil {
		return fmt.Errorf("nacos.core.auth.plugin.nacos.token.secret.key: %w; leave it empty to generate a key automatically", err)
	}
	second, err := n.directory()
	if err != nil {
		return err
	}
	o := auth.Options{Store: n.store.rows, Write: n.store.writer(n.store.rows), Signer: signer, Log: n.env.log, Second: second, Current: n.confirmUsers(), Records: n.store.recordStore()}
	o.MaxTokenLifetime = a.MaxTokenLifetime
	if a.SystemType == "oidc" {
		if o.OIDC, err = providerOf(&a.OIDC, n.env.egress); err != nil {
			return err
		}
	}
	n.auth, err = auth.New(ctx, o)
	if err != nil {
		return err
	}
	n.env.closers = append(n.env.closers, n.auth.Close)
	n.env.loops = append(n.env.loops, n.auth.Run)
	if o.OIDC != nil {
		n.env.loops = append(n.env.loops, n.auth.FollowProvider)
	}
	n.followAccounts()
	n.warnOfShortenedTokens()
	n.guard = middleware.NewGuard(middleware.GuardOptions{
		Auth: n.auth, Client: mode(a.Client()), Management: mode(a.AdminAPI()), Console: new(mode(a.ConsoleAPI())),
		IdentityKey: a.IdentityKey, IdentityValue: a.IdentityValue, Log: n.env.log, Reg: n.env.reg,
	})
	if err := n.openAudit(); err != nil || n.cluster.raft != nil { // a cluster node does the rest in Node.becomeReady
		return err
	}
	n.applyPendingReset(ctx)
	return n.firstAdmin(ctx)
}

// warnOfShortenedTokens logs how many named tokens expire early because of the maximum token
// lifetime.
func (n *authPart) warnOfShortenedTokens() {
	now, shortened, expired := time.Now().UnixMilli(), 0, 0
	for _, t := range n.auth.NamedTokens(nil) {
		if t.RequestedExpiry > now {
			shortened++
			if t.Expires <= now {
				expired++
			}
		}
	}
	if shortened > 0 {
		n.env.log.Warn("pharos.auth.token.max-lifetime shortens the lifetime of existing tokens; see pharos token list", "tokens", shortened, "expired", expired)
	}
}

func (n *authPart) openAudit() (err error) {
	if n.audit, err = openAuditLog(&n.env.set); err == nil {
		n.env.closers = append(n.env.closers, n.audit.Close)
	}
	return err
}

func openAuditLog(set *settings.Settings) (*audit.Log, error) {
	a := set.Auth.Audit
	l, err := audit.Open(cmp.Or(a.File, filepath.Join(set.Data.Dir, "audit.log")), a.MaxSize, a.MaxTotal)
	if err != nil {
		return nil, fmt.Errorf("failed to open the audit log: %w", err)
	}
	return l, nil
}

// newLDAPAuthenticator returns the LDAP authenticator, or nil if LDAP is not enabled.
func (n *authPart) directory() (auth.Authenticator, error) {
	l := n.env.set.Auth.LDAP
	if n.env.set.Auth.SystemType != "ldap" {
		return nil, nil
	}
	return auth.NewLDAP(auth.LDAPOptions{
		URL: l.URL, BaseDN: l.BaseDC, Timeout: l.Timeout, BindDN: l.UserDN, BindPassword: l.Password,
		Attribute: l.FilterPrefix, CaseSensitive: l.CaseSensitive, CAFile: l.CAFile, Insecure: l.InsecureTLS,
		GroupAttribute: l.GroupAttribute, GroupFilter: l.GroupFilter, GroupBase: l.GroupBase, AdminGroup: l.AdminGroup,
	})
}

// oidcTimeout limits each request to the identity provider, as in Nacos.
const providerTime = 5 * time.Second

// oidcOptions converts the OIDC settings. Requests are subject to the egress rule, because the
// identity provider supplies its own endpoint URLs.
func providerOf(o *settings.OIDC, rule egress.Rule) (*auth.OIDCOptions, error) {
	roots, err := egress.Roots(o.CAFile)
	if err != nil {
		return nil, fmt.Errorf("pharos.auth.oidc.ca: %w", err)
	}
	return &auth.OIDCOptions{
		Issuer: o.Issuer, ClientID: o.ClientID, ClientSecret: o.ClientSecret, Scope: o.Scope, NameClaim: o.NameClaim, RolesClaim: o.RolesClaim,
		AdminRole: o.AdminRole, AnyAudience: !o.StrictAudience, NoNonce: !o.StrictNonce, KeysKept: o.KeysKept,
		HTTP: rule.Client(egress.ClientOptions{
			Connect: providerTime, Timeout: providerTime, Proxy: http.ProxyFromEnvironment, TLS: &tls.Config{RootCAs: roots, MinVersion: tls.VersionTLS12},
		}),
	}, nil
}

// tokenSecret returns the key that signs tokens. It prefers the configured key, then a key derived
// from the cluster secret, and then a key file in the data directory, which is created on first
// use.
func (n *authPart) tokenSecret() (string, error) {
	if s := n.env.set.Auth.TokenSecret; s != "" {
		return s, auth.CheckSecret(s)
	}
	shared := n.env.set.Cluster.Secret
	if n.cluster.raft != nil {
		var err error
		if shared, err = clusterSecret(n.env.set); err != nil {
			return "", err
		}
		if shared == "" { // the nodes use mutual TLS instead of a secret
			return "", errors.New("all nodes of a cluster must sign tokens with the same key: " +
				"set nacos.core.auth.plugin.nacos.token.secret.key or pharos.cluster.secret to the same value on every node")
		}
	}
	if shared != "" {
		return auth.DerivedSecret(shared)
	}
	return auth.SecretFile(filepath.Join(n.env.set.Data.Dir, "secrets", "token.key"))
}

func mode(m settings.AuthMode) middleware.Mode {
	switch m {
	case settings.AuthOff:
		return middleware.Off
	case settings.AuthEnforce:
		return middleware.Enforce
	default:
		return middleware.Observe
	}
}

// bootstrapAdmin creates the first administrator with the configured password. Without a password,
// it generates the one-time code that lets a remote caller create the administrator. It runs even
// if authorization is off, because credentials require an administrator.
func (n *authPart) firstAdmin(ctx context.Context) error {
	if n.auth.HasAdmin() {
		n.logIgnoredPassword()
		return nil
	}
	if p := n.env.set.Auth.AdminPassword; p != "" {
		switch _, err := n.auth.CreateAdmin(ctx, p); {
		case err == nil:
			n.env.log.Info("created the first administrator from pharos.auth.admin.password", "user", auth.AdminName)
			return nil
		case errors.Is(err, auth.ErrAdminExists):
			n.logIgnoredPassword() // another node created the administrator first
			return nil
		case n.env.set.Auth.Client() != settings.AuthOff:
			return fmt.Errorf("pharos.auth.admin.password: %w", err)
		default: // clients do not need an administrator
			n.env.log.Warn("failed to create the administrator from pharos.auth.admin.password", "error", err)
		}
	}
	n.code = auth.OneTimeCode()
	return nil
}

// logIgnoredPassword tells an operator who sets pharos.auth.admin.password to regain access that it has no effect.
func (n *authPart) logIgnoredPassword() {
	if n.env.set.Auth.AdminPassword != "" {
		n.env.log.Info("pharos.auth.admin.password is ignored because an administrator exists", "hint", "to reset a lost password, stop the server and run "+resetCommand)
	}
}

func (n *authPart) hasAccessCondition(condition string) bool {
	return slices.Contains(alarm.AccessConditions(n.auth, n.env.set.Auth.Client() == settings.AuthEnforce), condition)
}

// checkOpenAccess adds a finding for each API that accepts unauthenticated callers.
func (n *authPart) examineAuth(found *doctor.Findings) {
	a := n.env.set.Auth
	if n.hasAccessCondition(alarm.AuthOpen) {
		found.Add(alarm.AuthOpen, "")
	}
	if a.Client() == settings.AuthOff && a.Management() == settings.AuthOff {
		found.Add("management_open", "")
		return
	}
	if a.AdminAPI() == settings.AuthOff {
		found.Add("admin_api_open", "")
	}
	if a.ConsoleAPI() == settings.AuthOff {
		found.Add("console_open", "")
	}
}

// logSetupCode logs the one-time setup code, if any. Call it when the server is ready to accept the
// code.
func (n *authPart) announceCode() {
	if n.code != "" {
		n.env.log.Info("no administrator exists yet; create one from this machine, or from another machine with this one-time code",
			"call", "POST "+n.env.set.Server.ContextPath+"/v1/auth/users/admin", "code", n.code)
	}
}

// canCreateAdmin reports whether the caller may create the first administrator. The caller must
// either present the setup code or connect from this machine without a proxy.
func (n *authPart) mayStart(q *middleware.Request) bool {
	if c := q.Params.Get("code"); n.code != "" && subtle.ConstantTimeCompare([]byte(c), []byte(n.code)) == 1 {
		return true
	}
	return q.Local()
}

// userRefreshInterval is the minimum time between reloads of users and permissions that denied
// requests trigger.
const lookAgain = 250 * time.Millisecond

// userReadBarrier returns the function that the auth service calls before it denies a request, in
// case another node has just created the user.
func (n *authPart) confirmUsers() func(context.Context) error {
	if !n.store.rows.Shared() {
		return n.store.confirm(n.store.rows)
	}
	var last atomic.Int64
	return func(ctx context.Context) error {
		now, was := time.Now().UnixNano(), last.Load()
		if now-was >= int64(lookAgain) && last.CompareAndSwap(was, now) {
			n.auth.Stale() // forces a reload
			ctx, cancel := context.WithTimeout(ctx, lookAgain)
			defer cancel()
			_ = n.cluster.current(ctx) // syncs tokens and groups; on failure, the SQL tables still apply
		}
		return nil
	}
}

// watchAccounts refreshes the cached users and permissions when a Raft entry or snapshot changes
// them.
func (n *authPart) followAccounts() {
	if n.cluster.raft == nil || n.store.rows != n.store.db {
		return
	}
	n.env.reloads = append(n.env.reloads, n.auth.Reload)
	n.store.db.Observe(func(op persistence.Op, _ persistence.Result) {
		switch op.(type) {
		case persistence.CreateUser, persistence.UpdatePassword, persistence.RemoveUser, persistence.AddRole, persistence.RemoveRole,
			persistence.AddPermission, persistence.RemovePermission, persistence.RevokeTokens, persistence.EndSession:
			n.auth.Stale()
		}
	})
}
