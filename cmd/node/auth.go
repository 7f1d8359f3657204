package node

import (
	"context"
	"crypto/tls"
	"fmt"
	"log/slog"
	"net/http"
	"sync/atomic"
	"time"

	"github.com/pharos-registry/pharos/cmd/internal/databases"
	"github.com/pharos-registry/pharos/cmd/internal/pendingreset"
	"github.com/pharos-registry/pharos/cmd/settings"
	"github.com/pharos-registry/pharos/middleware"
	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/base/audit"
	"github.com/pharos-registry/pharos/service/base/egress"
	"github.com/pharos-registry/pharos/service/base/store"
)

// authPart holds authentication, authorization and the audit log.
type authPart struct {
	env     *env
	store   *dataStore
	cluster *clusterPart

	service   *auth.Service
	guard     *middleware.Guard
	audit     *audit.Log
	rotation  *rotationWatcher
	setupCode string // one-time code that lets a remote caller create the first administrator
}

func newAuth(ctx context.Context, e *env, store *dataStore, c *clusterPart) (*authPart, error) {
	p := &authPart{env: e, store: store, cluster: c}
	return p, p.open(ctx)
}

func (p *authPart) open(ctx context.Context) error {
	a := p.env.settings.Auth
	signer, err := openSigner(p.cluster)
	if err != nil {
		return err
	}
	o := auth.Options{
		Retention: p.env.retention,
		Store:     p.userStore(), External: p.store.external, Signer: signer, Log: p.env.log,
		Second: p.env.inputs.ldap, OIDC: p.env.inputs.oidc, Records: p.store.recordStore(),
		Peers: p.cluster.allNodes, Locked: p.auditLockout,
	}
	o.Incomplete = exchangeRetiredKeys(p.cluster)
	p.rotation = watchRotation(p.cluster)
	o.MaxTokenLifetime = a.MaxTokenLifetime
	if members := p.cluster.members; members != nil {
		o.OlderNodes = func() []string { return store.MembersOlderThan(members.View(), auth.CredentialsVersion) }
	}
	p.service, err = auth.New(ctx, o)
	if err != nil {
		return err
	}
	p.env.closers = append(p.env.closers, p.service.Close)
	p.env.loops = append(p.env.loops, p.service.Run)
	if err := p.checkPublicAdmin(); err != nil { // a cluster node reaches bootstrapAdmin only with a quorum
		return err
	}
	if o.OIDC != nil {
		p.env.loops = append(p.env.loops, p.service.FollowProvider)
	}
	if o.Second != nil {
		leader := service.LeaderLoop{Leads: p.cluster.isLeader, Elected: p.cluster.leaderChanged}
		p.env.loops = append(p.env.loops, func(ctx context.Context) error { return p.service.FollowDirectory(ctx, leader) })
	}
	p.watchAccounts()
	p.warnOfShortenedTokens()
	guardLog := p.env.log
	if p.env.dev != nil { // clients without credentials are expected
		guardLog = slog.New(slog.DiscardHandler)
	}
	p.guard = middleware.NewGuard(middleware.GuardOptions{
		Auth: p.service, Client: guardMode(a.Client()), Management: guardMode(a.AdminAPI()), Console: new(guardMode(a.ConsoleAPI())),
		IdentityKey: a.IdentityKey, IdentityValue: a.IdentityValue, Dev: p.env.dev != nil, Log: guardLog, Reg: p.env.metrics,
	})
	if err := p.openAudit(); err != nil || p.cluster.raft != nil { // a cluster node runs the steps below in Node.becomeReady
		return err
	}
	p.applyPendingReset(ctx)
	return p.bootstrapAdmin(ctx)
}

// warnOfShortenedTokens logs how many named tokens expire early because of the maximum token
// lifetime.
func (p *authPart) warnOfShortenedTokens() {
	now, shortened, expired := time.Now().UnixMilli(), 0, 0
	for _, t := range p.service.NamedTokens(nil) {
		if t.RequestedExpiry > now {
			shortened++
			if t.Expires <= now {
				expired++
			}
		}
	}
	if shortened > 0 {
		p.env.log.Warn("pharos.auth.token.max-lifetime shortens the lifetime of existing tokens; see pharos token list", "tokens", shortened, "expired", expired)
	}
}

func (p *authPart) openAudit() (err error) {
	if p.audit, err = databases.OpenAuditLog(&p.env.settings); err == nil {
		p.env.closers = append(p.env.closers, p.audit.Close)
	}
	return err
}

// auditLockout records that failed logins have locked an account.
func (p *authPart) auditLockout(user, address, client string) {
	err := p.audit.Append(audit.Record{
		Time: time.Now(), User: user, Address: address, Method: "JOB", Path: "login policy", Resource: "console/users",
		Params: map[string]string{"subject": "lockout " + user, "client": client}, Outcome: audit.Done,
	})
	if err != nil {
		p.env.log.Error("failed to write the audit log", "error", err)
	}
}

// newLDAPAuthenticator returns the LDAP authenticator, or nil if LDAP is not enabled.
func newLDAPAuthenticator(a *settings.Auth) (auth.Authenticator, error) {
	l := a.LDAP
	if a.SystemType != "ldap" {
		return nil, nil
	}
	return auth.NewLDAP(auth.LDAPOptions{
		URL: l.URL, BaseDN: l.BaseDC, Timeout: l.Timeout, BindDN: l.UserDN, BindPassword: l.Password,
		Attribute: l.FilterPrefix, CaseSensitive: l.CaseSensitive, CAFile: l.CAFile, Insecure: l.InsecureTLS,
		GroupAttribute: l.GroupAttribute, GroupFilter: l.GroupFilter, GroupBase: l.GroupBase, AdminGroup: l.AdminGroup,
	})
}

// oidcTimeout limits each request to the identity provider, as in Nacos.
const oidcTimeout = 5 * time.Second

// oidcOptions converts the OIDC settings. Requests are subject to the egress rule, because the
// identity provider supplies its own endpoint URLs.
func oidcOptions(o *settings.OIDC, rule egress.Rule) (*auth.OIDCOptions, error) {
	roots, err := egress.Roots(o.CAFile)
	if err != nil {
		return nil, fmt.Errorf("pharos.auth.oidc.ca: %w", err)
	}
	return &auth.OIDCOptions{
		Issuer: o.Issuer, ClientID: o.ClientID, ClientSecret: o.ClientSecret,
		Scope: o.Scope, NameClaim: o.NameClaim, RolesClaim: o.RolesClaim,
		AdminRole: o.AdminRole, AnyAudience: !o.StrictAudience, NoNonce: !o.StrictNonce, KeysKept: o.KeysKept,
		HTTP: rule.Client(egress.ClientOptions{
			Connect: oidcTimeout, Timeout: oidcTimeout, Proxy: http.ProxyFromEnvironment,
			TLS: &tls.Config{RootCAs: roots, MinVersion: tls.VersionTLS12},
		}),
	}, nil
}

func guardMode(m settings.AuthMode) middleware.Mode {
	switch m {
	case settings.AuthOff:
		return middleware.Off
	case settings.AuthObserve:
		return middleware.Observe
	case settings.AuthLocal:
		return middleware.Local
	default:
		return middleware.Enforce
	}
}

// userRefreshInterval limits how often denied requests may wait for Raft on a node with an
// external database. It also limits that wait.
const userRefreshInterval = 250 * time.Millisecond

// userStore returns the store of the users. The auth service calls its read barrier before it denies a
// request, in case another node has just created the user.
func (p *authPart) userStore() *store.Store {
	if p.store.external == nil {
		return p.store.Main
	}
	var last atomic.Int64
	start := time.Now().Add(-userRefreshInterval)
	return p.store.Main.WithBarrier(func(ctx context.Context) error {
		now, previous := int64(time.Since(start)), last.Load()
		if now-previous >= int64(userRefreshInterval) && last.CompareAndSwap(previous, now) {
			ctx, cancel := context.WithTimeout(ctx, userRefreshInterval)
			defer cancel()
			_ = p.store.Embedded.Current(ctx) // syncs tokens and groups; on failure, the SQL tables still apply
		}
		return nil
	})
}

// watchAccounts reloads the users and permissions before a node serves a Raft snapshot.
// It does nothing on a standalone server or with an external database.
func (p *authPart) watchAccounts() {
	if p.cluster.raft == nil || p.store.mainDB != p.store.embeddedDB {
		return
	}
	p.env.reloadHooks = append(p.env.reloadHooks, p.service.Reload)
}

// applyPendingReset commits the password reset that the offline command stored, if any.
func (p *authPart) applyPendingReset(ctx context.Context) {
	pendingreset.Apply(ctx, p.env.settings.Data.Dir, p.service, p.audit, p.env.log)
}
