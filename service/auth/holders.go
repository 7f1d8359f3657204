package auth

import (
	"slices"
	"strings"
	"sync"
	"time"
)

// Limits on tracking the applications that use an administrator's password. An SDK logs in again
// well within adminClientTTL, unless its tokens are valid for longer.
const (
	maxHolders = 1000
	holderKept = 24 * time.Hour
	maxProgram = 60
)

// adminClients tracks the applications that have logged in with an administrator's password.
type holders struct {
	mu   sync.Mutex // guards last
	last map[holder]heldAt
}

type holder struct{ user, address, program string }

type heldAt struct {
	at   time.Time
	hash string // the password hash at that time
}

// NotePassword records a successful password login for the report of [Service.Holders]. It ignores
// non-administrators, browsers and interactive Pharos commands.
func (s *Service) NotePassword(user, address, agent string) {
	people := []string{"Mozilla/", "pharos login", "pharos doctor", "pharos token"}
	if !s.IsAdmin(user) || Person(user) != user || slices.ContainsFunc(people, func(p string) bool { return strings.HasPrefix(agent, p) }) {
		return
	}
	who, now := holder{user, address, agent[:min(len(agent), maxProgram)]}, heldAt{time.Now(), s.hashOf(user)}
	h := &s.holders
	h.mu.Lock()
	defer h.mu.Unlock()
	if was, known := h.last[who]; known && was.hash == now.hash && now.at.Sub(was.at) < time.Minute || !known && len(h.last) >= maxHolders {
		return
	}
	if h.last == nil {
		h.last = map[holder]heldAt{}
	}
	// Copy the strings, which could otherwise keep a whole request body in memory.
	h.last[holder{strings.Clone(user), strings.Clone(address), strings.Clone(who.program)}] = now
}

// Holders describes the applications that recently logged in to this node with an administrator's
// current password. It also removes outdated entries.
func (s *Service) Holders() (all []string) {
	h := &s.holders
	h.mu.Lock()
	defer h.mu.Unlock()
	for who, was := range h.last {
		if time.Since(was.at) > max(holderKept, s.o.Signer.valid) || was.hash != s.hashOf(who.user) || !s.IsAdmin(who.user) {
			delete(h.last, who)
			continue
		}
		all = append(all, strings.TrimSpace(strings.ToValidUTF8(who.program, "")+" at "+who.address+" as "+who.user))
	}
	return all
}
