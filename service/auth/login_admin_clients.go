package auth

import (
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
	mu         sync.Mutex // guards lastLogins
	lastLogins map[adminClient]adminLogin
}

type adminClient struct{ user, address, agent string }

type adminLogin struct {
	at   time.Time
	hash string // the password hash at that time
}

// NotePassword records a successful password login for the report of [Service.Holders], which ignores
// non-administrators, browsers and the command line. It also calls [Service.NoteClient].
func (s *Service) NotePassword(user, address, agent string) {
	s.NoteClient(user, agent)
	if !s.IsAdmin(user) || Person(user) != user || isInteractive(agent) || isOperatorCommand(agent) {
		return
	}
	s.adminClients.record(adminClient{user, address, agent[:min(len(agent), maxAdminClientAgentBytes)]}, adminLogin{time.Now(), s.hashOf(user)})
}

// isOperatorCommand reports whether a User-Agent identifies a pharos command. The agent and replication are
// applications, because they keep running with a stored password.
func isOperatorCommand(agent string) bool {
	command, isPharos := strings.CutPrefix(agent, "pharos ")
	return isPharos && command != "agent" && command != "migrate or replicate"
}

// record stores a login. It skips a repeat with the same password hash within a minute, and skips
// new clients once the map is full.
func (c *adminClients) record(who adminClient, login adminLogin) {
	c.mu.Lock()
	defer c.mu.Unlock()
	last, known := c.lastLogins[who]
	if known && last.hash == login.hash && login.at.Sub(last.at) < time.Minute {
		return
	}
	if !known && len(c.lastLogins) >= maxAdminClients {
		return
	}
	if c.lastLogins == nil {
		c.lastLogins = map[adminClient]adminLogin{}
	}
	// Copy the strings, which could otherwise keep a whole request body in memory.
	c.lastLogins[adminClient{strings.Clone(who.user), strings.Clone(who.address), strings.Clone(who.agent)}] = login
}

// Holders lists the applications that use an administrator's password, one description for each
// application that recently logged in to this node with the current password. It also removes
// outdated entries.
func (s *Service) Holders() (all []string) {
	return s.adminClients.pruneAndList(func(who adminClient, last adminLogin) bool {
		return time.Since(last.at) > max(adminClientTTL, s.o.Signer.ttl) || last.hash != s.hashOf(who.user) || !s.IsAdmin(who.user)
	})
}

// pruneAndList removes the outdated entries and describes the rest. It calls outdated with c.mu held.
func (c *adminClients) pruneAndList(outdated func(adminClient, adminLogin) bool) (all []string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for who, last := range c.lastLogins {
		if outdated(who, last) {
			delete(c.lastLogins, who)
			continue
		}
		all = append(all, strings.TrimSpace(strings.ToValidUTF8(who.agent, "")+" at "+who.address+" as "+who.user))
	}
	return all
}
