package auth

import (
	"context"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/pharos-registry/pharos/service"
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
	u := &account{name: name, admin: o.Admin}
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

// admit stores what a directory or a provider has said of a user, whose name has its prefix. It
// writes only what has changed, so a known user can log in while the cluster has no majority.
func (s *Service) admit(ctx context.Context, name string, o outsider) error {
	// A group whose name the table cannot hold has no roles.
	o.Groups = slices.DeleteFunc(slices.Clone(o.Groups), func(g string) bool { return utf8.RuneCountInString(groupPrefix+g) > maxName })
	slices.Sort(o.Groups)
	switch o.Groups = slices.Compact(o.Groups); {
	case s.dir.outsiders == nil:
		return errNoRecords
	case s.dir.Load().local(name) || Person(name) != name:
		return service.Errorf(service.Forbidden, "the name %s belongs to a local user or a token: ask an administrator", name)
	case len(o.Groups) > maxGroups:
		return service.Errorf(service.Forbidden, "%s is in more than %d groups: have only those sent that matter here", name, maxGroups)
	}
	same := func(old *outsider) bool {
		return old != nil && old.Subject == o.Subject && old.Admin == o.Admin && slices.Equal(old.Groups, o.Groups)
	}
	if same(s.dir.outsiders.Get(name)) {
		return nil
	}
	_, err := s.dir.outsiders.Change(ctx, doctable.Ref{Key: doctable.Key{Name: name}, Author: name}, func(old doctable.Record[outsider]) (*outsider, error) {
		switch {
		case old.Value != nil && old.Value.Subject != o.Subject:
			return nil, service.Errorf(service.Forbidden, "somebody else has logged in as %s before: an administrator has to delete that user first", name)
		case same(old.Value):
			return old.Value, nil
		}
		return &o, nil
	})
	return err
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
	return s.o.Second != nil && strings.HasPrefix(name, ldapPrefix)
}
