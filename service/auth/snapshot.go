package auth

import (
	"cmp"
	"crypto/sha256"
	"slices"
	"strings"
	"time"

	"github.com/pharos-registry/pharos/persistence"
)

// AdminRole is the administrator role, which grants every permission.
const AdminRole = "ROLE_ADMIN"

// snapshot is an immutable view of all users, roles, permissions and revocations. Every change
// creates a new snapshot.
type snapshot struct {
	users            map[string]*account
	roles            map[string][]rule // the permissions of each role, including roles that have none
	cutoffs          map[string]time.Time
	revokedSessions  revokedSessions
	hasAdminRole     bool       // some name has AdminRole, even if no one can log in with it; the public password does not count
	hasProviderAdmin bool       // a user or group of LDAP or an identity provider has AdminRole
	admins           []*account // the holders of AdminRole who can log in
	publicUsers      []string   // the sorted names of the accounts with publicPassword

	// The following fields let the next snapshot reuse what is unchanged.
	rows             persistence.Accounts
	rulesFingerprint uint64 // the sum of fingerprintOf for all roles
	equalSpellings   map[spelling]bool

	// The following fields are derived from records; see snapshotStore.
	recordVersion  uint64                             // the value of snapshotStore.changes that this snapshot includes
	recordAccounts map[string]*account                // accounts of named tokens and external users
	namesByAccount map[accountID][]string             // the sorted usernames of each account at the identity provider
	tokens         map[[sha256.Size]byte]*activeToken // named tokens, keyed by the SHA-256 of the secret
	tokensByID     map[string]*activeToken            // the same tokens, keyed by activeToken.id

	fingerprint, permissionGeneration uint64 // a hash of all permissions, and a counter of its changes
}

// account is a principal that can have permissions: a user, a group or a named token.
type account struct {
	name, passwordHash string
	roles              []string // sorted
	rules              [][]rule // permissions: one list per role, or one list with a token's scope
	admin              bool
	stored             bool          // the account has a row in the users table
	disabled           bool          // the row has enabled=0
	publicPassword     bool          // the account is AdminName or holds AdminRole, and has the password of the Nacos schema
	spellings          []*account    // other spellings of the name, whose roles apply; see linkSpellings
	external           *externalUser // the record of an external user; otherwise nil
	linkedNames        []string      // all names of an external user
	creator            *account      // set for a token, whose permissions cannot exceed its creator's
	useKey             string        // set for a token; see snapshot.useKeyOf
}

// account returns the account with the given name, or nil.
func (s *snapshot) account(name string) *account {
	if u := s.recordAccounts[name]; u != nil {
		return u
	}
	return s.users[name]
}

// findRule returns the account's first rule that satisfies match, or nil.
func (a *account) findRule(match func(*rule) bool) *rule {
	for _, rules := range a.rules {
		for i := range rules {
			if match(&rules[i]) {
				return &rules[i]
			}
		}
	}
	return nil
}

// hasRule reports whether the account is an administrator or has a rule that satisfies match. For a
// token, the same must hold for its creator. a may be nil.
func (a *account) hasRule(match func(*rule) bool) bool {
	return a != nil && (a.admin || a.findRule(match) != nil) && (a.creator == nil || a.creator.hasRule(match))
}

func (s *snapshot) rulesOf(roles []string) [][]rule {
	rules := make([][]rule, len(roles))
	for i, role := range roles {
		rules[i] = s.roles[role]
	}
	return rules
}

// newSnapshot takes ownership of rules, which has the permissions of each role, and may be nil.
func newSnapshot(users []persistence.User, roles []persistence.Role, rules map[string][]rule) *snapshot {
	if rules == nil {
		rules = map[string][]rule{}
	}
	d := &snapshot{users: make(map[string]*account, len(users)), roles: rules, cutoffs: map[string]time.Time{}}
	for _, u := range users {
		if first := d.users[u.Name]; u.Name != "" && (first == nil || !isUsableHash(first.passwordHash)) { // a table without a key can repeat a name
			d.users[u.Name] = &account{name: u.Name, passwordHash: u.Password, stored: true, disabled: u.Disabled}
		}
	}
	for _, r := range roles {
		if d.roles[r.Role] == nil {
			d.roles[r.Role] = nil // the role exists without permissions
		}
		d.hasProviderAdmin = d.hasProviderAdmin || (r.Role == AdminRole && hasExternalPrefix(r.User))
		if r.User == "" { // the empty name stands for an unauthenticated caller
			continue
		}
		u := d.users[r.User]
		if u == nil { // groups and external users have roles but no user row
			u = &account{name: r.User}
			d.users[r.User] = u
		}
		u.roles = append(u.roles, r.Role)
		u.admin = u.admin || r.Role == AdminRole
	}
	for _, u := range d.users {
		slices.Sort(u.roles)
		u.roles = slices.Compact(u.roles)
		u.rules = d.rulesOf(u.roles)
	}
	return d
}

// isRevoked reports whether the user's cutoff or the global cutoff has reached the token's
// generation, or its issue time if it has no generation.
func (s *snapshot) isRevoked(t Token) bool {
	return cmp.Or(t.generation, t.Issued.Unix()) <= s.cutoffOf(t.User)
}

// cutoffOf returns the Unix second up to which the user's tokens are revoked, or a negative number
// if they were never revoked.
func (s *snapshot) cutoffOf(user string) int64 {
	at := int64(-1 << 62)
	for _, k := range []string{user, ""} {
		if c, ok := s.cutoffs[k]; ok {
			at = max(at, c.Unix())
		}
	}
	return at
}

// decide returns the authorization decision for user performing action on r.
func (s *snapshot) decide(user string, r Resource, action Action) Decision {
	return s.account(user).decide(r, action)
}

func (a *account) decide(r Resource, action Action) Decision {
	switch {
	case a == nil:
		return Decision{Reason: "the user does not exist or has no role"}
	case a.disabled:
		return Decision{Reason: "the user is disabled"}
	case a.publicPassword:
		return Decision{Reason: "the user has the public default password"}
	case a.admin:
		return Decision{Allowed: true, Reason: "the user is an administrator", Role: AdminRole}
	case len(a.rules) == 0:
		return Decision{Reason: "the user has no role"}
	case strings.HasPrefix(r.Fixed, consolePrefix):
		return Decision{Reason: "this operation requires an administrator"}
	case a.creator != nil && !a.creator.decide(r, action).Allowed:
		return Decision{Reason: "the token's creator does not have this permission"}
	}
	switch p := a.findRule(func(p *rule) bool { return p.allows(r, action) }); {
	case p != nil:
		return Decision{Allowed: true, Reason: "one of the user's roles has a matching permission", Role: p.role, Pattern: p.resource, Action: p.action}
	case a.creator != nil:
		return Decision{Reason: "the token's scope does not include this permission"}
	default:
		return Decision{Reason: "none of the user's roles has a matching permission"}
	}
}

// Decision is the result of an authorization check, with its reason.
type Decision struct {
	Allowed bool
	Reason  string
	Role    string // the role that granted access, if any
	Pattern string // the resource pattern of the matching permission
	Action  string // the action of the matching permission
}
