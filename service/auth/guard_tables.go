package auth

import (
	"maps"
	"slices"

	"github.com/pharos-registry/pharos/persistence"
)

// withOps returns the table data of s as it would be after ops. A removed user stays as a disabled
// account, which also suspends the user's record and tokens.
func (s *snapshot) withOps(ops []persistence.Op) *snapshot {
	d := &snapshot{users: make(map[string]*account, len(s.users)), roles: maps.Clone(s.roles)}
	for name, u := range s.users {
		d.users[name] = &account{
			name: name, passwordHash: u.passwordHash, roles: slices.Clone(u.roles), stored: u.stored, disabled: u.disabled, publicPassword: u.publicPassword,
		}
	}
	for _, op := range ops {
		d.applyOp(op)
	}
	for name, u := range d.users {
		if old := s.users[name]; old != nil {
			for _, other := range old.spellings {
				u.spellings = append(u.spellings, d.users[other.name])
			}
		}
		if u.isSuspended() {
			continue
		}
		for _, source := range u.roleSources() {
			u.rules = append(u.rules, d.rulesOf(source.roles)...)
		}
		u.admin = u.holdsAdminRole()
	}
	return d
}

// applyOp changes the rows of a snapshot that is not in use.
func (s *snapshot) applyOp(op persistence.Op) {
	user := func(name string) *account {
		if s.users[name] == nil {
			s.users[name] = &account{name: name}
		}
		return s.users[name]
	}
	switch op := op.(type) {
	case persistence.RemoveUser:
		u := user(op.Name)
		u.disabled, u.roles = true, nil
	case persistence.AddRole:
		u := user(op.User)
		u.roles = append(u.roles, op.Role)
	case persistence.RemoveRole:
		for name, u := range s.users {
			if op.User == "" || op.User == name {
				u.roles = slices.DeleteFunc(u.roles, func(role string) bool { return role == op.Role })
			}
		}
	case persistence.AddPermission:
		s.roles[op.Role] = append(slices.Clip(s.roles[op.Role]), newRule(op.Role, op.Resource, op.Action))
	case persistence.RemovePermission:
		s.roles[op.Role] = slices.DeleteFunc(slices.Clone(s.roles[op.Role]), func(p rule) bool { return p.resource == op.Resource && p.action == op.Action })
	}
}
