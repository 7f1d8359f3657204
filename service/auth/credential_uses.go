package auth

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/pharos-registry/pharos/service/auth/internal/policy"
)

const (
	// runningWindow is how long a client counts as running after its last request. An idle SDK shows
	// itself only by logging in, which it does within maxAnnouncedTTL.
	runningWindow = maxAnnouncedTTL + time.Minute
	// maxClientsPerPassword limits the clients that a node tells apart for each password. Further
	// clients share one entry without an address.
	maxClientsPerPassword = 200
	// retainedClients is how many clients of each password a node retains after they have stopped.
	retainedClients = 5
	// rotationUseInterval replaces lastUsedStoreInterval during a rotation, so that a node's restart
	// hides no running client.
	rotationUseInterval = time.Minute
)

// Source is the address and the name that a client reports. Neither is verified.
type Source = policy.Source

// passwordUse is the last use of a password by one client.
type passwordUse struct {
	Source

	Password passwordID `json:"password"`
	At       int64      `json:"at"` // Unix milliseconds
}

// useLog holds the clients that have used each local password on this node, directly or through a
// login token.
type useLog struct {
	mu       sync.RWMutex // guards lastUses
	lastUses map[Credential]map[Source]*atomic.Int64
}

// NoteUse records that a client has used a credential. It ignores people at a browser or a prompt.
// For a known client, it does not allocate.
func (s *Service) NoteUse(c Credential, from Source) {
	if c.password != 0 && (s.IsApplication(c.User) || !isPersonAtWork(from.Client)) {
		s.uses.record(Credential{User: c.User, password: c.password}, from, time.Now().UnixMilli())
	}
}

// isPersonAtWork reports whether a client is interactive, or is the command that changes a password.
func isPersonAtWork(agent string) bool {
	return isInteractive(agent) || agent == "pharos user password"
}

func (l *useLog) record(c Credential, from Source, now int64) {
	from.Address, from.Client = from.Address[:min(len(from.Address), maxSourceBytes)], from.Client[:min(len(from.Client), maxSourceBytes)]
	l.mu.RLock()
	last := l.entryOf(c, &from)
	l.mu.RUnlock()
	if last == nil {
		l.add(c, from, now)
	} else if now-last.Load() >= time.Second.Milliseconds() { // write rarely, to avoid contention between cores
		last.Store(now)
	}
}

// entryOf returns the entry of a client, or nil. It clears from if the password has no room for the
// client. The caller holds l.mu.
func (l *useLog) entryOf(c Credential, from *Source) *atomic.Int64 {
	clients := l.lastUses[c]
	last := clients[*from]
	if last == nil && len(clients) >= maxClientsPerPassword {
		*from = Source{}
		return clients[*from]
	}
	return last
}

func (l *useLog) add(c Credential, from Source, now int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	last := l.entryOf(c, &from)
	if last == nil {
		// Copy the strings, which could otherwise keep a whole request in memory.
		c.User, from = strings.Clone(c.User), Source{Address: strings.Clone(from.Address), Client: strings.Clone(from.Client)}
		if l.lastUses[c] == nil {
			l.lastUses[c] = map[Source]*atomic.Int64{}
		}
		last = new(atomic.Int64)
		l.lastUses[c][from] = last
	}
	last.Store(now)
}

// list returns the uses of the passwords that match, the most recent first.
func (l *useLog) list(match func(Credential) bool) map[Credential][]passwordUse {
	l.mu.RLock()
	defer l.mu.RUnlock()
	all := map[Credential][]passwordUse{}
	for c, clients := range l.lastUses {
		if !match(c) {
			continue
		}
		for from, last := range clients {
			all[c] = append(all[c], passwordUse{Source{Address: sourceText(from.Address), Client: sourceText(from.Client)}, c.password, last.Load()})
		}
		slices.SortFunc(all[c], compareUses)
	}
	return all
}

// compareUses orders uses with the most recent first.
func compareUses(a, b passwordUse) int {
	return cmp.Or(cmp.Compare(b.At, a.At), strings.Compare(a.Address, b.Address), strings.Compare(a.Client, b.Client))
}

// prune drops the clients that have stopped. It retains the most recent ones of each valid password.
func (l *useLog) prune(valid map[Credential]bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	stopped := time.Now().Add(-runningWindow).UnixMilli()
	for c, clients := range l.lastUses {
		keepFrom := stopped
		if valid[c] {
			if len(clients) <= retainedClients {
				continue
			}
			var times []int64
			for _, last := range clients {
				times = append(times, last.Load())
			}
			slices.Sort(times)
			keepFrom = min(stopped, times[len(times)-retainedClients])
		}
		maps.DeleteFunc(clients, func(_ Source, last *atomic.Int64) bool { return last.Load() < keepFrom })
		if len(clients) == 0 {
			delete(l.lastUses, c)
		}
	}
}

// storePasswordUses prunes this node's uses, and stores the last use of applications' passwords where
// the stored one lags too much. After a failure, the next call retries.
func (s *Service) storePasswordUses(ctx context.Context) {
	all, valid := s.uses.list(func(Credential) bool { return true }), map[Credential]bool{}
	for c := range all {
		valid[c] = s.hashesOf(c.User).has(c.password)
	}
	s.uses.prune(valid)
	ctx, cancel := context.WithTimeout(ctx, bestEffortWriteTimeout)
	defer cancel()
	writes, ctx := errgroup.WithContext(ctx)
	writes.SetLimit(useStoreWorkers)
	for c, uses := range all {
		if ctx.Err() != nil || !valid[c] || !s.IsApplication(c.User) || !s.isUseDue(c, uses[0]) || !s.isUpgraded() {
			continue
		}
		writes.Go(func() error {
			return s.applications.edit(ctx, c.User, func(r *applicationRecord) error {
				r.setLastUse(uses[0])
				return nil
			})
		})
	}
	if err := writes.Wait(); err != nil {
		s.o.Log.Debug("failed to store the last use of a password; will retry", "error", err)
	}
}

func (s *Service) isUseDue(c Credential, use passwordUse) bool {
	interval := lastUsedStoreInterval
	if s.hashesOf(c.User).previous != "" {
		interval = rotationUseInterval
	}
	r := s.applications.get(c.User)
	return r == nil || !slices.ContainsFunc(r.Uses, func(stored passwordUse) bool {
		return stored.Password == c.password && use.At-stored.At < interval.Milliseconds()
	})
}

// setLastUse records the last use of a password. The record retains the three passwords that were used
// last, which covers the two that can be valid.
func (r *applicationRecord) setLastUse(use passwordUse) {
	const maxPasswords = 3
	uses := append(slices.Clone(r.Uses), use)
	slices.SortFunc(uses, compareUses)
	r.Uses = nil
	for _, u := range uses {
		if len(r.Uses) < maxPasswords && !slices.ContainsFunc(r.Uses, func(newer passwordUse) bool { return newer.Password == u.Password }) {
			r.Uses = append(r.Uses, u)
		}
	}
}
