package policy

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/base/audit"
	"github.com/pharos-registry/pharos/service/base/records"
	"github.com/pharos-registry/pharos/service/internal/tables"
	"github.com/pharos-registry/pharos/service/internal/wallclock"
)

// Account types. An unmarked account has the empty type, and is treated as a person.
const (
	Person      = "person"
	Application = "application"
)

const (
	rulesKey    = "server"
	maxAccounts = 100_000
	// recoveryPeriod is how long an offline password reset exempts an account from lockout and from
	// the console restrictions.
	recoveryPeriod = time.Hour
)

// storedRules is the record of the rules.
type storedRules struct {
	Rules

	ExpirySince int64 `json:"expirySince,omitempty"` // when expiry was turned on, in Unix milliseconds
}

// account is the record of an account. Times are Unix milliseconds.
type account struct {
	Type        string `json:"type,omitempty"`
	PasswordSet int64  `json:"passwordSet,omitempty"` // recorded only while expiry is on
	Recovered   int64  `json:"recovered,omitempty"`   // the last offline password reset
}

// Store holds the rules and the state of each account. Reads perform no I/O.
type Store struct {
	// The tables are nil without record storage. The policy is then off, and cannot be changed.
	rules    tables.Table[storedRules]
	accounts tables.Table[account]
	failures tables.Table[failures]
	usage    tables.Table[usage]

	noted    sync.Map       // the keys are the accounts that SDKs have used since StoreUsage last ran
	usageDue service.Signal // wakes StoreUsage

	changes atomic.Uint64
	log     *slog.Logger
	wake    service.Signal // asks Run to store the pending attempts

	mu      sync.Mutex // guards the following maps and their values
	pending map[string]*attempts
	guesses guessTable
}

// Open loads the policy.
func Open(ctx context.Context, from records.Store) (*Store, error) {
	s := &Store{log: from.Log, wake: make(service.Signal, 1), usageDue: make(service.Signal, 1), pending: map[string]*attempts{}, guesses: guessTable{}}
	if from.Store == nil {
		return s, nil
	}
	s.rules = declare(from, "login policy", "login policies", 1, func(records.Key, *storedRules) { s.changes.Add(1) })
	s.accounts = declare(from, "account", "accounts under the login policy", maxAccounts, func(records.Key, *account) { s.changes.Add(1) })
	s.failures = declare(from, "lockout", "accounts with failed logins", maxAccounts, s.onFailuresChanged)
	s.usage = declare(from, "sdk account", "accounts that SDKs use", maxAccounts, func(records.Key, *usage) {})
	return s, errors.Join(s.rules.Reload(ctx), s.accounts.Reload(ctx), s.failures.Reload(ctx), s.usage.Reload(ctx))
}

func declare[T any](from records.Store, name, plural string, total int64, changed func(records.Key, *T)) tables.Table[T] {
	kind := records.Kind{Name: name, Plural: plural, Total: total, Resource: "console/users"}
	return records.Declare(from, kind, records.Hooks[T]{Changed: changed})
}

// read returns a copy of a record, or the zero value.
func read[T any](t tables.Table[T], key string) T {
	var v *T
	if t != nil && t.Len() > 0 {
		v = t.Get(key)
	}
	return valueOf(v)
}

func valueOf[T any](p *T) (v T) {
	if p != nil {
		v = *p
	}
	return v
}

// update edits a copy of a record, and stores it if it has changed. The zero value is stored by
// removing the record. edit may be called more than once.
func update[T comparable](ctx context.Context, t tables.Table[T], key string, edit func(*T) error) error {
	if t == nil {
		return service.Errorf(service.Unsupported, "a login policy is not supported because this server has no record storage").Because("no_record_storage")
	}
	return t.Update(ctx, key, func(old *T) (stored *T, _ error) {
		var zero T
		next := valueOf(old)
		if err := edit(&next); err != nil || next == valueOf(old) {
			return old, err
		}
		if next != zero {
			stored = &next
		}
		return stored, nil
	})
}

// Version returns a number that increases with every stored change.
func (s *Store) Version() uint64 { return s.changes.Load() }

// Rules returns the current rules.
func (s *Store) Rules() Rules { return read(s.rules, rulesKey).Rules }

// IdleTimeout returns the idle timeout of console sessions, or 0.
func (s *Store) IdleTimeout() time.Duration { return seconds(s.Rules().IdleSeconds) }

// SetRules replaces the rules old with next. It fails if the rules are no longer old.
func (s *Store) SetRules(ctx context.Context, old, next Rules) error {
	return update(ctx, s.rules, rulesKey, func(r *storedRules) error {
		switch {
		case r.Rules != old:
			return service.Errorf(service.Conflict, "another request has changed the login policy; try again").Because("changed")
		case next.ExpirySeconds == 0:
			r.ExpirySince = 0
		case old.ExpirySeconds == 0:
			r.ExpirySince = time.Now().UnixMilli()
		}
		r.Rules = next
		return nil
	})
}

// Names returns the accounts that have stored state, in any order and possibly repeated.
func (s *Store) Names() (names []string) {
	if s.accounts == nil {
		return nil
	}
	for k := range s.accounts.Records {
		names = append(names, k.Name)
	}
	for k := range s.failures.Records {
		names = append(names, k.Name)
	}
	return names
}

// Type returns Person, Application, or "" for an unmarked account.
func (s *Store) Type(name string) string { return read(s.accounts, name).Type }

// Mark sets the type of an account. Marking an application also clears its failed logins.
func (s *Store) Mark(ctx context.Context, name, accountType string) error {
	if err := s.editAccount(ctx, name, func(a *account) { a.Type = accountType }); err != nil || accountType != Application {
		return err
	}
	return s.Unlock(ctx, name)
}

func (s *Store) editAccount(ctx context.Context, name string, edit func(*account)) error {
	return update(ctx, s.accounts, name, func(a *account) error {
		edit(a)
		return nil
	})
}

// PasswordExpiry returns when a local password expires, in Unix milliseconds, or 0 if it does not.
func (s *Store) PasswordExpiry(name string) int64 {
	r := read(s.rules, rulesKey)
	if r.ExpirySeconds == 0 || s.Type(name) == Application {
		return 0
	}
	return max(r.ExpirySince, read(s.accounts, name).PasswordSet) + seconds(r.ExpirySeconds).Milliseconds()
}

// PasswordChanged restarts the lifetime of an account's password.
func (s *Store) PasswordChanged(ctx context.Context, name string) error {
	if s.Rules().ExpirySeconds == 0 {
		return nil
	}
	ctx = audit.With(ctx, nil) // the change history already shows the password change
	return s.editAccount(ctx, name, func(a *account) { a.PasswordSet = time.Now().UnixMilli() })
}

// Recover unlocks an account after an offline password reset, and starts its recovery period.
func (s *Store) Recover(ctx context.Context, name string) error {
	if s.Rules() == (Rules{}) && s.Type(name) != Application {
		return nil
	}
	now := time.Now().UnixMilli()
	if err := s.editAccount(ctx, name, func(a *account) { a.PasswordSet, a.Recovered = now, now }); err != nil {
		return err
	}
	return s.Unlock(ctx, name)
}

// IsRecovering reports whether an account is in its recovery period.
func (s *Store) IsRecovering(name string) bool {
	at := read(s.accounts, name).Recovered
	return at != 0 && !wallclock.IsFuture(at) && wallclock.Age(at) < recoveryPeriod
}

// Forget removes the state of an account, so that a later account with that name does not inherit it.
func (s *Store) Forget(ctx context.Context, name string) error {
	s.dropPending(name)
	ctx = audit.With(ctx, nil) // the change history already shows the deletion
	_ = s.forgetUse(ctx, name) // a remaining record grants nothing, so it must not block a deletion without a quorum
	if read(s.accounts, name) == (account{}) && read(s.failures, name).Count == 0 {
		return nil
	}
	if err := s.editAccount(ctx, name, func(a *account) { *a = account{} }); err != nil {
		return err
	}
	return s.Unlock(ctx, name)
}
