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
	maxAdminClients          = 1000
	adminClientTTL           = 24 * time.Hour
	maxAdminClientAgentBytes = 60
)

// adminClients tracks the applications that have logged in with an administrator's password.
type adminClients struct {
	mu   sync.Mutex // guards last
	last map[adminClient]adminLogin
}

type adminClient struct{ user, address, agent string }

type adminLogin struct {
	at   time.Time
	hash string // the password hash at that time
}

// NotePassword records a successful password login for the report of [Service.Holders]. It ignores
// non-administrators, browsers and interactive Pharos commands.
func (s *Service) NotePassword(user, address, agent string) {
	interactiveAgents := []string{"Mozilla/", "pharos login", "pharos doctor", "pharos token"}
	if !s.IsAdmin(user) || Person(user) != user || slices.ContainsFunc(interactiveAgents, func(p string) bool { return strings.HasPrefix(agent, p) }) {
		return
	}
	who, now := adminClient{user, address, agent[:min(len(agent), maxAdminClientAgentBytes)]}, adminLogin{time.Now(), s.hashOf(user)}
	h := &s.adminClients
	h.mu.Lock()
	defer h.mu.Unlock()
	if last, known := h.last[who]; known && last.hash == now.hash && now.at.Sub(last.at) < time.Minute || !known && len(h.last) >= maxAdminClients {
		return
	}
	if h.last == nil {
		h.last = map[adminClient]adminLogin{}
	}
	// Copy the strings, which could otherwise keep a whole request body in memory.
	h.last[adminClient{strings.Clone(user), strings.Clone(address), strings.Clone(who.agent)}] = now
}

// Holders describes the applications that recently logged in to this node with an administrator's
// current password. It also removes outdated entries.
func (s *Service) Holders() (all []string) {
	h := &s.adminClients
	h.mu.Lock()
	defer h.mu.Unlock()
	for who, last := range h.last {
		if time.Since(last.at) > max(adminClientTTL, s.o.Signer.ttl) || last.hash != s.hashOf(who.user) || !s.IsAdmin(who.user) {
			delete(h.last, who)
			continue
		}
		all = append(all, strings.TrimSpace(strings.ToValidUTF8(who.agent, "")+" at "+who.address+" as "+who.user))
	}
	return all
}
