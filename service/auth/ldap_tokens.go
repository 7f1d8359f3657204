package auth

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/go-ldap/ldap/v3"

	"github.com/pharos-registry/pharos/persistence/panics"
	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/base/audit"
)

const (
	directoryCheckInterval = time.Minute
	// missesBeforeRevocation is the number of consecutive checks that must miss a user. It bridges a
	// directory that is being restored, or an entry that is being moved.
	missesBeforeRevocation = 5
)

// FollowDirectory revokes the named tokens of the LDAP users whom the directory no longer has, until
// ctx is canceled. loop says when this node leads. It does nothing without LDAP.
func (s *Service) FollowDirectory(ctx context.Context, loop service.LeaderLoop) error {
	l, ok := s.o.Second.(*LDAP)
	if !ok {
		return nil
	}
	loop.Name, loop.Every, loop.Log = "check LDAP users who have tokens", directoryCheckInterval, s.o.Log
	return loop.Run(ctx, (&directoryCheck{auth: s, ldap: l}).run)
}

// directoryCheck is the state of FollowDirectory. A revocation is final, so it requires a directory
// that responds and lists users, and the search settings with which the creator was last found.
type directoryCheck struct {
	auth *Service
	ldap *LDAP

	misses  map[string]int // by user: the consecutive checks that have missed the user
	lastRun time.Time
}

func (c *directoryCheck) run(ctx context.Context) error {
	previous := c.misses
	if time.Since(c.lastRun) > 2*directoryCheckInterval { // another node may have found the users since
		previous = nil
	}
	c.misses, c.lastRun = map[string]int{}, time.Now()
	tokens := map[string][]NamedToken{}
	for _, t := range c.auth.NamedTokens(nil) {
		if strings.HasPrefix(t.Maker, ldapPrefix) {
			tokens[t.Maker] = append(tokens[t.Maker], t)
		}
	}
	if len(tokens) == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, directoryCheckInterval)
	defer cancel()
	missing, err := c.ldap.findMissing(ctx, slices.Collect(maps.Keys(tokens)))
	if err != nil {
		return err
	}
	for user, own := range tokens {
		if !missing[user] {
			err = errors.Join(err, c.confirm(ctx, own))
			continue
		}
		c.misses[user] = previous[user] + 1
		if c.misses[user] >= missesBeforeRevocation {
			err = errors.Join(err, c.revoke(ctx, user, own))
		}
	}
	return err
}

// confirm records that the current search settings find the creator of the tokens.
func (c *directoryCheck) confirm(ctx context.Context, tokens []NamedToken) error {
	table, search := c.auth.snapshots.namedTokens, c.ldap.searchDigest()
	isOutdated := func(r *tokenRecord) bool { return r != nil && r.Directory != search }
	for _, t := range tokens {
		key := principalName(t.Maker, t.Name)
		if !isOutdated(table.Get(key)) {
			continue
		}
		err := table.Update(ctx, key, func(old *tokenRecord) (*tokenRecord, error) {
			if !isOutdated(old) {
				return old, nil
			}
			next := *old
			next.Directory = search
			return &next, nil
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// revoke deletes the tokens of a user whom the directory lacks.
func (c *directoryCheck) revoke(ctx context.Context, user string, tokens []NamedToken) error {
	s := c.auth
	if hash := s.hashOf(user); hash != "" && s.GroupsOf(user) == nil { // a local user can have such a name
		if isPlaceholder, err := s.passwords.check(ctx, user, hash, publicPassword); !isPlaceholder {
			return err
		}
	}
	ctx = audit.With(ctx, &audit.Act{Job: "LDAP check", Note: "the directory no longer has this user", ID: rand.Text(), NoUndo: true})
	for _, t := range tokens {
		key := principalName(t.Maker, t.Name)
		switch r := s.snapshots.namedTokens.Get(key); {
		case r == nil:
		case r.Directory == "" || r.Directory == c.ldap.searchDigest():
			if err := s.snapshots.namedTokens.Remove(ctx, key); err != nil {
				return err
			}
			s.o.Log.Warn("revoked token because the LDAP directory no longer has its creator", "user", user, "name", t.Name)
		case c.misses[user] == missesBeforeRevocation:
			s.o.Log.Warn("LDAP user has not been found since the LDAP settings changed; token stays valid", "user", user, "name", t.Name,
				"hint", "correct the nacos.core.auth.ldap settings, or run pharos token revoke "+t.CommandArgs())
		}
	}
	return nil
}

// directoryOf returns the tokenRecord.Directory for a creator who has just logged in.
func (s *Service) directoryOf(creator string) string {
	if l, ok := s.o.Second.(*LDAP); ok && strings.HasPrefix(creator, ldapPrefix) {
		return l.searchDigest()
	}
	return ""
}

// searchDigest identifies the settings that decide which users a search finds.
func (l *LDAP) searchDigest() string {
	const length = 16
	return sha256Hex(strings.Join([]string{l.o.URL, l.o.BaseDN, l.o.BindDN, l.o.Attribute}, "\n"))[:length]
}

// findMissing returns the users, named with ldapPrefix, whom the directory lacks. It fails if any search
// fails, or if the directory shows no user at all, as it does to an account without read access.
func (l *LDAP) findMissing(ctx context.Context, users []string) (missing map[string]bool, err error) {
	defer panics.AsError(&err)
	c, disconnect, err := l.connect(ctx)
	if err != nil {
		return nil, err
	}
	defer disconnect()
	missing = map[string]bool{}
	for _, user := range users {
		found, err := l.hasUser(c, ldap.EscapeFilter(strings.TrimPrefix(user, ldapPrefix)))
		if err != nil {
			return nil, err
		}
		if !found {
			missing[user] = true
		}
	}
	if len(missing) < len(users) {
		return missing, nil
	}
	found, err := l.hasUser(c, "*")
	if err == nil && !found {
		err = errors.New("the LDAP search finds no users; check nacos.core.auth.ldap.basedc, nacos.core.auth.ldap.filter.prefix and the permissions of the search account")
	}
	return missing, err
}

// hasUser reports whether the username of any entry matches a filter value.
func (l *LDAP) hasUser(c *ldap.Conn, value string) (bool, error) {
	res, err := c.Search(ldap.NewSearchRequest(l.o.BaseDN, ldap.ScopeWholeSubtree, ldap.NeverDerefAliases,
		1, int(l.o.Timeout.Seconds()), false, "("+l.o.Attribute+"="+value+")", []string{l.o.Attribute}, nil))
	switch {
	case ldap.IsErrorWithCode(err, ldap.LDAPResultSizeLimitExceeded):
		return true, nil
	case err != nil:
		return false, fmt.Errorf("failed to search the LDAP directory: %w", err)
	}
	return len(res.Entries) > 0, nil
}
