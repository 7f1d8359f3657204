package auth

import (
	"context"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"golang.org/x/text/unicode/norm"

	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/audit"
	"github.com/pharos-registry/pharos/service/doctable"
)

// Prefixes of names that have roles in Nacos's tables, but no row as a user.
const (
	oidcPrefix  = "OIDC_"  // of a user of the provider
	groupPrefix = "GROUP_" // of a group of the directory or the provider, whose members have its roles
)

// Limits of users from outside: how many there may be, and the groups of one.
const (
	maxOutsiders = 50_000
	maxGroups    = 1000
)

// outsider is what a directory or a provider said of a user at their last login. It is a record
// under the user's name, so that each node can decide about them.
type outsider struct {
	Subject string   `json:"subject,omitempty"` // the provider's id, which stays when a name is given to somebody else
	Groups  []string `json:"groups,omitempty"`  // sorted
	Admin   bool     `json:"admin,omitempty"`
	Since   int64    `json:"since,omitempty"` // unix seconds when the provider said so
}

// alike reports whether two records give the same rights.
func (o *outsider) alike(other *outsider) bool {
	return o.Admin == other.Admin && slices.Equal(o.Groups, other.Groups)
}

// local reports whether a name with the provider's prefix is that of a user in the table. That does
// not hold for LDAP, as Nacos makes a row for each of its users.
func (d *directory) local(name string) bool {
	u := d.users[name]
	return u != nil && u.hash != "" && !strings.HasPrefix(name, ldapPrefix)
}

// addOutsider gives a user the roles of their groups, beside their own.
func (d *directory) addOutsider(name string, o *outsider) {
	if o == nil || d.local(name) {
		return
	}
	u := &account{name: name, admin: o.Admin, from: o}
	if own := d.users[name]; own != nil {
		u.roles, u.admin = slices.Clone(own.roles), u.admin || own.admin
	}
	for _, group := range o.Groups {
		if g := d.users[groupPrefix+group]; g != nil && g.hash == "" {
			u.roles, u.admin = append(u.roles, g.roles...), u.admin || g.admin
		}
	}
	slices.Sort(u.roles)
	u.roles = slices.Compact(u.roles)
	u.rules, d.derived[name] = d.rulesOf(u.roles), u
}

// shows reports whether a user has the rights of a record. While another call stores that, it can be
// read a moment before it counts.
func (d *directory) shows(name string, o *outsider) bool {
	u := d.derived[name]
	return u != nil && u.from != nil && u.from.alike(o)
}

// keyName is the key of the refusals that an administrator has to resolve.
const keyName = "sso_name"

// admit stores what a directory or a provider has said of a user, whose name has its prefix. It
// writes only what has changed, so a known user can log in while the cluster has no majority. What
// was said earlier than the record changes nothing: an old token must not bring back a group.
func (s *Service) admit(ctx context.Context, name string, o outsider) error {
	// A group whose name the table cannot hold has no roles.
	o.Groups = slices.DeleteFunc(slices.Clone(o.Groups), func(g string) bool { return utf8.RuneCountInString(groupPrefix+g) > maxName })
	slices.Sort(o.Groups)
	switch o.Groups = slices.Compact(o.Groups); {
	case s.dir.outsiders == nil:
		return errNoRecords
	case s.dir.Load().local(name) || Person(name) != name:
		return service.Errorf(service.Forbidden, "the name %s belongs to a local user or a token: ask an administrator", name).Keyed(keyName)
	case len(o.Groups) > maxGroups:
		return service.Errorf(service.Forbidden, "%s is in more than %d groups: have only those sent that matter here", name, maxGroups).Keyed(keyName)
	}
	next := func(old *outsider) (*outsider, error) {
		switch {
		case old == nil:
			return &o, s.checkLookalike(name)
		case old.Subject != o.Subject:
			return nil, service.Errorf(service.Forbidden, "somebody else has logged in as %s before: an administrator has to delete that user first", name).Keyed(keyName)
		case o.Since < old.Since, old.alike(&o):
			return old, nil
		}
		return &o, nil
	}
	known := s.dir.outsiders.Get(name)
	if want, err := next(known); err != nil || want == known && s.dir.Load().shows(name, known) {
		return err
	}
	ctx = audit.With(ctx, nil) // the timeline has the login, and nothing to undo
	_, err := s.dir.outsiders.Change(ctx, doctable.Ref{Key: doctable.Key{Name: name}, Author: name}, func(old doctable.Record[outsider]) (*outsider, error) {
		return next(old.Value)
	})
	return err
}

// forMajority limits the wait for a write that a login can do without. A server that shares its
// users with no other needs no majority, and waits for its disk.
func (s *Service) forMajority(ctx context.Context) (context.Context, context.CancelFunc) {
	if s.o.Current == nil {
		return context.WithCancel(ctx)
	}
	return context.WithTimeout(ctx, freshTime)
}

// confirm notes that the provider has said the same of a user again, so that no earlier token
// changes their groups. Without a majority the login still counts.
func (s *Service) confirm(ctx context.Context, name string, since int64) {
	ctx, cancel := s.forMajority(audit.With(ctx, nil))
	defer cancel()
	err := s.dir.outsiders.Update(ctx, name, func(old *outsider) (*outsider, error) {
		if old == nil || old.Since >= since {
			return old, nil
		}
		next := *old
		next.Since = since
		return &next, nil
	})
	if err != nil {
		s.o.Log.Debug("the time of a login is not stored", "user", name, "error", err)
	}
}

// folded returns what a name is to a MySQL that ignores case, accents and spaces at the end.
func folded(name string) string {
	return strings.Map(func(r rune) rune {
		if unicode.Is(unicode.Mn, r) {
			return -1
		}
		return unicode.ToUpper(r)
	}, norm.NFKD.String(strings.TrimRight(name, " ")))
}

// checkLookalike refuses a new user of the provider whom a MySQL would take for another user: they
// would share preferences and revocations, and be deleted together.
func (s *Service) checkLookalike(name string) error {
	if !strings.HasPrefix(name, oidcPrefix) {
		return nil
	}
	d, want := s.dir.Load(), folded(name)
	for _, accounts := range []map[string]*account{d.users, d.derived} {
		for other, u := range accounts {
			if other != name && (u.hash != "" || d.derived[other] != nil) && folded(other) == want {
				return service.Errorf(service.Forbidden, "the name %s is too like that of the user %s: ask an administrator", name, other).Keyed(keyName)
			}
		}
	}
	return nil
}

// checkLocalName refuses a local user who would get the roles of a group or of the provider's user.
func (s *Service) checkLocalName(name string) error {
	prefix, _, cut := strings.Cut(folded(name), "_")
	if prefix += "_"; cut && (prefix == oidcPrefix && s.provider != nil || prefix == groupPrefix && s.hasGroups()) {
		return service.Errorf(service.BadParam, "names that begin with %s get roles without a password: give this one a role, or choose another name", prefix)
	}
	return nil
}

func (s *Service) hasGroups() bool { return s.provider != nil || s.o.Second != nil }

// outsiderNames returns the users from outside who have logged in, and have no row.
func (s *Service) outsiderNames(match func(string) bool) (all []string) {
	d := s.dir.Load()
	for name, u := range d.derived {
		if row := d.users[name]; u.maker == nil && (row == nil || row.hash == "") && match(name) {
			all = append(all, name)
		}
	}
	return all
}

// GroupsOf returns the groups that a user from outside had at their last login, sorted; nil for
// any other user.
func (s *Service) GroupsOf(user string) []string {
	if s.dir.outsiders == nil {
		return nil
	}
	if o := s.dir.outsiders.Get(user); o != nil {
		return append([]string{}, o.Groups...)
	}
	return nil
}

// forget removes the records of a user, so that a later one of the same name does not inherit them.
func (s *Service) forget(ctx context.Context, name string) error {
	if s.dir.named == nil {
		return nil
	}
	for k, r := range s.dir.named.Records {
		if r.Value != nil && r.Value.Maker == name {
			if err := s.dir.named.Remove(ctx, k.Name); err != nil && !service.Is(err, service.NotFound) {
				return err
			}
		}
	}
	if s.dir.outsiders.Get(name) == nil {
		return nil
	}
	return s.dir.outsiders.Update(ctx, name, func(*outsider) (none *outsider, _ error) { return none, nil })
}

// exists reports whether a name is that of somebody who can log in.
func (s *Service) exists(d *directory, name string) bool {
	if u := d.users[name]; u != nil && u.hash != "" {
		return true
	}
	return s.o.Second != nil && strings.HasPrefix(name, ldapPrefix) || s.ofProvider(d, name)
}
