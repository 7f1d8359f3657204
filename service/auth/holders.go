package auth

import (
	"slices"
	"strings"
	"sync"
	"time"
)

// Limits of what a node remembers of programs that hold an administrator's password. An SDK logs in
// again well within the time, unless its tokens are valid for longer.
const (
	maxHolders = 1000
	holderKept = 24 * time.Hour
	maxProgram = 60 // bytes of a User-Agent
)

// holders has who has sent the password of an administrator.
type holders struct {
	mu   sync.Mutex // guards last
	last map[holder]heldAt
}

type holder struct{ user, address, program string }

type heldAt struct {
	at   time.Time
	hash string // of the password then
}

// NotePassword notes for Holders that a caller has sent the right password of a user. A browser, and
// our own commands for people, are no programs.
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
	// The caller's texts share memory with a request's body.
	h.last[holder{strings.Clone(user), strings.Clone(address), strings.Clone(who.program)}] = now
}

// Holders names the programs that have lately sent this node the present password of an
// administrator, and forgets all others.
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
