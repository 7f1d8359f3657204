package auth

import (
	"context"
	"encoding/hex"
	"maps"
	"slices"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/pharos-registry/pharos/persistence/sleep"
	"github.com/pharos-registry/pharos/service/base/records"
	"github.com/pharos-registry/pharos/service/internal/tables"
)

const (
	// maxUseRecords limits the accounts whose uses are stored.
	maxUseRecords = maxApplications + maxTokens
	// useStoreDelay lets an application finish starting, so that one write holds all of its new uses.
	useStoreDelay = 2 * time.Second
	// useStoreInterval is the minimum time between two rounds of writes.
	useStoreInterval = 10 * time.Second
	// useRenewalInterval is how often open connections renew their uses, and failed writes are repeated.
	useRenewalInterval = time.Minute
	useStoreTimeout    = 10 * time.Second
	useStoreWorkers    = 8

	// tokenUsePrefix starts the use key of a named token, and no username that can log in.
	tokenUsePrefix = "\ttoken "
)

// tokenUseKey returns the use key of the token with an ID. It survives a transfer of the token.
func tokenUseKey(id string) string { return tokenUsePrefix + hex.EncodeToString([]byte(id)) }

// useKeyOf returns the key under which the uses of a user or token are recorded.
func (s *snapshot) useKeyOf(name string) string {
	if a := s.recordAccounts[name]; a != nil && a.useKey != "" {
		return a.useKey
	}
	return name
}

// useRecords holds the stored uses of each account, by use key. They lag the nodes' logs by up to a day,
// except for new uses.
type useRecords struct {
	table tables.Table[accountUses] // nil without record storage
}

// open loads the records. removed is called on each node for a record that is removed.
func (u *useRecords) open(ctx context.Context, store records.Store, removed func(key string)) (err error) {
	if store.Store == nil {
		return nil
	}
	kind := records.Kind{Name: "account use", Plural: "records of use", Total: maxUseRecords, Secret: true, Bookkeeping: true, Resource: "console/users"}
	u.table, err = records.Open(ctx, store, kind, records.Hooks[accountUses]{Changed: func(k records.Key, v *accountUses) {
		if v == nil {
			removed(k.Name)
		}
	}})
	return err
}

func (u *useRecords) get(key string) *accountUses {
	if u.table == nil {
		return nil
	}
	return u.table.Get(key)
}

func (u *useRecords) keys() (all []string) {
	if u.table != nil {
		for k := range u.table.Records {
			all = append(all, k.Name)
		}
	}
	return all
}

// forgetUses deletes what an account has used, so that a later account with its name starts without uses.
func (s *Service) forgetUses(ctx context.Context, key string) error {
	s.requests.forgetAccount(key)
	if s.storedUses.get(key) == nil {
		return nil
	}
	return s.storedUses.table.Update(ctx, key, func(*accountUses) (none *accountUses, _ error) { return none, nil })
}

// forgetDeletedAccounts drops this node's uses of the accounts that no longer exist.
func (s *Service) forgetDeletedAccounts() {
	d, tokens := s.snapshots.Load(), map[string]bool{}
	for _, p := range d.tokens {
		tokens[p.account.useKey] = true
	}
	s.requests.forget(func(key string) bool {
		return !tokens[key] && (strings.HasPrefix(key, tokenUsePrefix) || !s.isUser(d, key))
	})
}

// maintainUses stores new uses soon after they occur, and removes old ones, until ctx is canceled.
func (s *Service) maintainUses(ctx context.Context) {
	defer func() {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), bestEffortWriteTimeout)
		defer cancel()
		s.storeUses(ctx)
	}()
	tick := time.NewTicker(useRenewalInterval)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
			s.requests.renew(s.usesSince())
			s.removeExpiredUses(ctx)
			s.storeUses(ctx)
		case <-s.requests.due:
			if sleep.For(ctx, useStoreDelay) {
				s.storeUses(ctx)
				sleep.For(ctx, useStoreInterval-useStoreDelay)
			}
		}
	}
}

// storeUses adds the news of this node to the stored records. After a failure, the next call retries.
func (s *Service) storeUses(ctx context.Context) {
	due := s.requests.all(anyAccount)
	maps.DeleteFunc(due, func(_ string, a *accountLog) bool { return !a.isDue.Load() })
	if len(due) == 0 || s.storedUses.table == nil || !s.isUpgraded() {
		return
	}
	s.forgetDeletedAccounts()
	for _, a := range due {
		a.isDue.Store(false) // before the uses are read, so that no later use is missed
	}
	ctx, cancel := context.WithTimeout(ctx, useStoreTimeout)
	defer cancel()
	var writes errgroup.Group
	writes.SetLimit(useStoreWorkers)
	for key, local := range s.localUses(slices.Collect(maps.Keys(due))) {
		writes.Go(func() error {
			err := s.storeAccountUses(ctx, key, local, due[key])
			if err != nil {
				due[key].isDue.Store(true)
			}
			return err
		})
	}
	if err := writes.Wait(); err != nil {
		s.o.Log.Debug("failed to store what accounts use; will retry", "error", err)
	}
}

func (s *Service) storeAccountUses(ctx context.Context, key string, local *accountUses, from *accountLog) error {
	next := func(stored *accountUses) (*accountUses, error) {
		merged := mergeUses(s.usesSince(), stored, local)
		if s.requests.find(key) != from || !merged.isNewerThan(stored) { // the account was deleted, or another node was first
			return stored, nil
		}
		return merged, nil
	}
	stored := s.storedUses.get(key)
	if merged, _ := next(stored); merged == stored {
		return nil
	}
	return s.storedUses.table.Update(ctx, key, next)
}

// isNewerThan reports whether a has a use that stored lacks, or has only for an earlier day. stored may
// be nil.
func (a *accountUses) isNewerThan(stored *accountUses) bool {
	if stored == nil {
		stored = &accountUses{}
	}
	known := map[useKey]Use{}
	for _, u := range stored.Uses {
		known[u.key()] = u
	}
	isLater := func(at, before int64) bool { return dayOf(at) > dayOf(before) }
	return isLater(a.Unlisted, stored.Unlisted) || slices.ContainsFunc(a.Uses, func(u Use) bool {
		old := known[u.key()]
		return isLater(u.Allowed, old.Allowed) || isLater(u.Observed, old.Observed) || isLater(u.Denied, old.Denied)
	})
}

// removeExpiredUses removes the records of the accounts that have made no request within inUseWindow.
func (s *Service) removeExpiredUses(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, useStoreTimeout)
	defer cancel()
	since := s.usesSince()
	isExpired := func(key string, stored *accountUses) bool {
		return stored != nil && max(stored.Unlisted, stored.Seen) < since && !slices.ContainsFunc(stored.Uses, func(u Use) bool { return u.Last() >= since }) &&
			mergeUses(since, s.localUses([]string{key})[key]).isEmpty()
	}
	for _, key := range s.storedUses.keys() {
		if !isExpired(key, s.storedUses.get(key)) {
			continue
		}
		err := s.storedUses.table.Update(ctx, key, func(stored *accountUses) (none *accountUses, _ error) {
			if isExpired(key, stored) {
				return none, nil
			}
			return stored, nil
		})
		if err != nil {
			s.o.Log.Debug("failed to remove expired record of use; will retry", "error", err)
			return
		}
	}
}

// LoggedInRequests tells which requests clients have sent with a password, to any node. It knows the last
// client of each account, as stored.
type LoggedInRequests map[Source]map[string][]Use // by client and account

// LoggedInRequests reads the stored uses. It performs no I/O.
func (s *Service) LoggedInRequests() LoggedInRequests {
	all := LoggedInRequests{}
	for _, key := range s.storedUses.keys() {
		a := s.storedUses.get(key)
		if a == nil || a.Client.Address == "" {
			continue
		}
		if all[a.Client] == nil {
			all[a.Client] = map[string][]Use{}
		}
		all[a.Client][key] = a.Uses
	}
	return all
}

// Include reports whether a client has requested action on r after the given time. Unless account is empty,
// only that account's requests count.
func (l LoggedInRequests) Include(from Source, account string, r Resource, action Action, after time.Time) bool {
	r.Namespace = canonicalNamespace(r.Namespace)
	matches := func(u Use) bool { return u.Resource == r && u.Action == action && u.Last() > after.UnixMilli() }
	for name, uses := range l[Source{Address: sourceText(from.Address), Client: sourceText(from.Client)}] {
		if (account == "" || account == name) && slices.ContainsFunc(uses, matches) {
			return true
		}
	}
	return false
}
