package auth

import (
	"context"
	"errors"
	"log/slog"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/maypok86/otter/v2"

	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/auth/internal/idp"
	"github.com/pharos-registry/pharos/service/auth/internal/policy"
	"github.com/pharos-registry/pharos/service/base/peers"
	"github.com/pharos-registry/pharos/service/base/records"
	"github.com/pharos-registry/pharos/service/base/store"
	"github.com/pharos-registry/pharos/service/internal/tables"
	"github.com/pharos-registry/pharos/service/internal/wallclock"
)

// reloadInterval is how often the tables are reloaded, because another node or a Nacos server may
// share the database. Changes made on this node take effect immediately.
const reloadInterval = 15 * time.Second

// maxCachedTokens limits the cache of verified tokens.
const maxCachedTokens = 20_000

// Errors for hot paths, allocated once.
var (
	// ErrAnonymous is returned for missing credentials, an unknown user or a wrong password. The
	// response does not distinguish these cases.
	ErrAnonymous = service.Errorf(service.Unauthorized, msgUserNotFound)
	ErrExpired   = service.Errorf(service.Unauthorized, msgTokenExpired)
	errDenied    = service.Errorf(service.Forbidden, msgDenied)
)

// Authenticator checks the passwords of external users, such as LDAP users.
type Authenticator interface {
	// Authenticate returns the name to which the user's roles are bound. It returns a
	// service.Unauthorized error for a wrong name or password.
	Authenticate(ctx context.Context, user, password string) (string, error)
}

// Options configures a Service.
type Options struct {
	Store *store.Store // stores the users, roles and permissions
	// External is the database of Store if that is external. Without it, other writers' changes are not looked up.
	External *persistence.External
	Signer   *Signer
	// Incomplete, if not nil, reports whether this node is new and may lack accounts or retired keys.
	Incomplete func() bool
	Log        *slog.Logger
	Second     Authenticator // the fallback authenticator, tried if the local password does not match; may be nil
	// Records stores named tokens and external users. Both are unsupported if Records.Store is nil.
	Records records.Store
	OIDC    *OIDCOptions // nil disables single sign-on
	// MaxTokenLifetime limits the lifetime of named tokens, including existing ones. Zero means ten years.
	MaxTokenLifetime time.Duration

	Retention wallclock.Retention // the clock for deleting old data; nil means the wall clock

	Peers *peers.Nodes // nil means that there are no other nodes
	// OlderNodes, if not nil, returns the nodes that still run the previous release.
	// For 0.9.0: see isUpgraded.
	OlderNodes func() []string
	// Locked, if not nil, is called on one node when failed logins lock an account. It receives the
	// source of the last login.
	Locked func(user, address, client string)
}

// Service authenticates callers and authorizes their requests. It is safe for concurrent use.
type Service struct {
	o         Options
	passwords *passwordChecker
	throttle  *loginThrottle
	policy    *policy.Store
	provider  *idp.Provider // nil without single sign-on
	snapshots snapshotStore
	tokens    service.Cache[string, Token] // verified tokens; expiry and revocation are checked on every use

	tables                       tableLoader
	knownLookups, unknownLookups lookupQueue // by whether the snapshot has the name
	cutoffLookups                cutoffQueue

	roleRemovalMu sync.Mutex                 // queues this node's removals of administrators
	removals      tables.Table[removalLease] // nil without record storage

	applications applicationStore
	uses         useLog // the clients of each password
	requests     requestLog
	storedUses   useRecords
	queries      peerQueries

	auditedSources service.Cache[auditedSource, struct{}] // the SDKs and scripts whose login was recently audited

	sessions      sessionTracker
	adminClients  adminClients
	hooks         UserHooks
	scan          defaultPasswordScan
	setupCode     atomic.Pointer[setupCodeDigest] // nil unless this node has issued a code
	auditedLogins sync.Map                        // account → time.Time of its last audited SDK login
	registrants   sync.Map                        // user → Resource: a service for which the user registered an instance and has management access
}

// New creates a Service and loads the auth tables. An unavailable database is not an error, but no
// local user can log in until a reload succeeds.
func New(ctx context.Context, o Options) (*Service, error) {
	s := &Service{o: o, throttle: newLoginThrottle(), scan: defaultPasswordScan{unfinished: make(service.Signal, 1)}}
	s.tables = tableLoader{
		store: o.Store.DB, external: o.External, methods: newLoginMethods(&o), log: o.Log, snapshots: &s.snapshots,
		reloadRequested: make(service.Signal, 1), syncRequested: make(service.Signal, 1),
	}
	if o.OIDC != nil {
		s.provider, s.snapshots.issuer = idp.New(*o.OIDC, o.Log), strings.TrimSuffix(o.OIDC.Issuer, "/")
	}
	var err error
	if s.passwords, err = newPasswordChecker(); err != nil {
		return nil, err
	}
	if s.tokens, err = otter.New(&otter.Options[string, Token]{MaximumSize: maxCachedTokens}); err != nil {
		return nil, err
	}
	if s.auditedSources, err = newAuditedSources(); err != nil {
		return nil, err
	}
	s.uses.lastUses = map[Credential]map[Source]*atomic.Int64{}
	s.requests.accounts, s.requests.due = map[string]*accountLog{}, make(service.Signal, 1)
	err = errors.Join(s.snapshots.openTables(ctx, o.Records), s.openRemovals(ctx), s.applications.open(ctx, o.Records),
		s.storedUses.open(ctx, o.Records, s.requests.forgetAccount))
	if err != nil {
		return nil, err
	}
	if s.policy, err = policy.Open(ctx, o.Records); err != nil {
		return nil, err
	}
	s.snapshots.Store(newSnapshot(nil, nil, nil))
	if o.Peers == nil {
		s.o.Peers = peers.Alone("")
	}
	s.declareQueries(s.o.Peers)
	s.tables.watch()
	if err := s.Reload(ctx); err != nil {
		o.Log.Warn("failed to load users and permissions; will retry", "error", err)
	}
	return s, nil
}

// Reload reads the auth tables and installs a new snapshot.
func (s *Service) Reload(ctx context.Context) error {
	err := s.tables.reload(ctx)
	if err == nil {
		s.forgetDeletedAccounts()
	}
	return err
}

// Refresh returns nil once the tables in use include the changes that have been reported so far.
func (s *Service) Refresh(ctx context.Context) error {
	reported := s.tables.changes.Load()
	err := s.tables.reloadIfStale(ctx)
	if err != nil && ctx.Err() == nil { // the shared reload is too short for a slow disk
		err = s.tables.rebuild(ctx, false)
	}
	if err == nil && s.tables.loadedChanges.Load() < reported {
		return persistence.ErrUnavailable
	}
	return err
}

// Run reloads the tables, periodically and after each change, and stores the last-used times of named
// tokens and passwords, what accounts use, and the failed logins. It returns when ctx is canceled.
func (s *Service) Run(ctx context.Context) error {
	var loops sync.WaitGroup
	defer loops.Wait()
	loops.Go(func() { s.finishPasswordScans(ctx) })
	loops.Go(func() { s.policy.StoreUsage(ctx) })
	loops.Go(func() { s.maintainUses(ctx) })
	loops.Go(func() { s.policy.Run(ctx, s.exchangeGuesses, s.reportLockout) })
	loops.Go(func() { s.followChanges(ctx) })
	tick := time.NewTicker(reloadInterval)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			s.storeLastUsed(context.WithoutCancel(ctx)) // the expiry of a token may depend on its last use
			return nil
		case <-s.tables.syncRequested:
			s.logReloadFailure(ctx, s.Reload(ctx))
			continue
		case <-tick.C:
		}
		s.storeLastUsed(ctx)
		s.storePasswordUses(ctx)
		if s.tables.sync(ctx) != nil { // the failure may concern only the namespaces
			s.logReloadFailure(ctx, s.Reload(ctx))
			continue
		}
		s.logReloadFailure(ctx, s.tables.rebuild(ctx, true))
		s.forgetDeletedAccounts()
	}
}

// followChanges updates the snapshot after each change, so that no change waits for a read of a slow database.
func (s *Service) followChanges(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-s.tables.reloadRequested:
		}
		if s.tables.isStale() { // otherwise, a request has already caught up
			s.logReloadFailure(ctx, s.applyChanges(ctx))
		}
	}
}

func (s *Service) logReloadFailure(ctx context.Context, err error) {
	if err != nil && ctx.Err() == nil {
		s.o.Log.Warn("failed to reload users and permissions; using cached data", "error", err)
	}
}

// Version returns the version of this node's auth data, to be passed to Fresh.
func (s *Service) Version() uint64 {
	return s.tables.loadedChanges.Load() + s.snapshots.changes.Load() + s.policy.Version() + s.applications.changes.Load()
}

// catchUpTimeout limits the wait for the writes of other nodes.
const catchUpTimeout = time.Second

// Fresh is a read barrier: it catches up with the writes of other nodes, and reports whether the
// auth data has changed since version, a result of Version. If so, the caller should reevaluate a
// denial. If catching up fails or the store has no barrier, Fresh returns false and the current data
// stays in use. A caller that needs only the barrier passes 0 and ignores the result. Fresh does not
// query an external database; see [Service.Recheck].
func (s *Service) Fresh(ctx context.Context, version uint64) bool {
	if !s.o.Store.HasBarrier() {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, catchUpTimeout)
	defer cancel()
	if s.o.Store.Current(ctx) != nil {
		return false
	}
	if s.tables.reloadIfStale(ctx) != nil {
		return false
	}
	return s.Version() != version
}

// Close stops the background goroutines of the caches.
func (s *Service) Close() error {
	s.tokens.StopAllGoroutines()
	s.auditedSources.StopAllGoroutines()
	s.passwords.rejected.StopAllGoroutines()
	s.passwords.verified.StopAllGoroutines()
	return nil
}

// Settled reports whether initial setup is closed, so that the management APIs must deny
// unauthenticated callers. It is true once an administrator has existed since startup, and while
// the tables have not been read. It is always true with an identity provider, which can name an
// administrator at any time.
func (s *Service) Settled() bool {
	return s.tables.hadAdmin.Load() || !s.tables.loaded.Load() || s.provider != nil
}

// Token validates an access token and returns its user. For a named token, it returns the token's
// principal name.
func (s *Service) Token(token string) (string, error) {
	c, err := s.CheckToken(token)
	return c.User, err
}

// CheckToken is like Token, and also tells which password the token depends on.
func (s *Service) CheckToken(token string) (Credential, error) {
	if IsNamed(token) {
		p, err := s.useNamedToken(token)
		if err != nil {
			return Credential{}, s.deferRejection(err)
		}
		return p.credential(), nil
	}
	t, err := s.validateToken(token)
	if err != nil {
		return Credential{}, s.deferRejection(err)
	}
	return s.credentialOf(t), nil
}

// deferRejection replaces the rejection of credentials with a temporary error while this node
// may lack the key or the account. The client then tries another node.
func (s *Service) deferRejection(err error) error {
	if err == nil || s.o.Incomplete == nil || !service.Is(err, service.Unauthorized) || !s.o.Incomplete() {
		return err
	}
	return service.Errorf(service.Unavailable, "this node has not received the cluster's accounts and token keys yet; try again later")
}

// validateToken verifies a token, using and filling the token cache, and checks that it is neither
// expired nor revoked.
func (s *Service) validateToken(token string) (Token, error) {
	if token == AnonymousToken {
		return Token{}, s.snapshots.Load().rejectionOf("")
	}
	now := time.Now()
	t, isCached := s.tokens.GetIfPresent(token)
	// A cached Pharos token counts only while the signer accepts its key. A provider's token has no signedWith.
	useCached := isCached && !s.needsReverification(t, now) && (t.signedWith == nil || s.o.Signer.accepts(t.signedWith))
	if !useCached {
		var err error
		if t, err = s.verifyUncached(token); err != nil {
			return Token{}, err
		}
	}
	switch {
	case !t.isValidAt(now):
		return Token{}, ErrExpired
	case s.isInvalidated(t):
		return Token{}, s.snapshots.Load().rejectionOf(t.User)
	}
	if !useCached {
		s.tokens.Set(strings.Clone(token), t) // do not keep the request body in memory
	}
	return t, nil
}

// isInvalidated reports whether a token was revoked or its user can no longer log in.
func (s *Service) isInvalidated(t Token) bool {
	d := s.snapshots.Load()
	return !s.canLogIn(d, t.User) || d.isRevoked(t) || s.isEndedByRotation(t)
}

// Authorize returns nil if user may perform action on r, and a service.Forbidden error otherwise.
func (s *Service) Authorize(user string, r Resource, action Action) error {
	if s.snapshots.Load().decide(user, r, action).Allowed {
		return nil
	}
	return errDenied
}

// Explain decides whether user may perform action on r, and returns the decision with its reason.
func (s *Service) Explain(user string, r Resource, action Action) Decision {
	return s.snapshots.Load().decide(user, r, action)
}

// IsAdmin reports whether user is an administrator.
func (s *Service) IsAdmin(user string) bool { return s.snapshots.Load().isAdmin(user) }

func (s *snapshot) isAdmin(user string) bool {
	u := s.account(user)
	return u != nil && u.admin
}

// commit writes an op and updates the snapshot, so that the change applies to the next request.
func (s *Service) commit(ctx context.Context, op persistence.Op) error {
	if _, err := s.o.Store.Write(ctx, op); err != nil {
		return err
	}
	s.reloadAfterWrite(ctx)
	switch op := op.(type) {
	case persistence.CreateUser:
		s.restartPasswordAge(ctx, op.Name)
	case persistence.UpdatePassword:
		s.restartPasswordAge(ctx, op.Name)
	}
	return nil
}

// applyChanges is like Reload, but does not look for changes in an external database.
func (s *Service) applyChanges(ctx context.Context) (err error) {
	if s.o.Store.DB.Shared() { // the writer, a report and followChanges share one rebuild
		err = s.Refresh(ctx)
	} else {
		err = s.tables.rebuild(ctx, false)
	}
	if err == nil {
		s.forgetDeletedAccounts()
	}
	return err
}

func (s *Service) reloadAfterWrite(ctx context.Context) {
	if err := s.applyChanges(ctx); err != nil { // the write succeeded, and the next reload will include it
		s.o.Log.Warn("failed to reload users and permissions after a change; will retry", "error", err)
	}
}

// translateDBError converts a database error to a service error. A value that is too long for its
// column becomes a service.BadParam error.
func translateDBError(err error) error {
	if errors.Is(err, persistence.ErrNarrow) {
		return service.Errorf(service.BadParam, "resource is too long for the database column; on PostgreSQL, run ALTER TABLE permissions ALTER resource TYPE varchar(512); "+
			"on MySQL, run ALTER TABLE permissions MODIFY resource varchar(512) COLLATE utf8mb4_bin NOT NULL").Because("not_storable").At("resource")
	}
	if errors.Is(err, persistence.ErrValue) {
		if why := persistence.Explanation(err); why != "" {
			return service.Wrap(service.BadParam, err, why).Because("database_rejected", "cause", why)
		}
		return service.Errorf(service.BadParam, "username, role, resource or action is too long for the database").Because("not_storable")
	}
	return service.Stored(err)
}
