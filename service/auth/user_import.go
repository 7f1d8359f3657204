package auth

import (
	"context"
	"errors"

	"golang.org/x/crypto/bcrypt"

	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/auth/internal/policy"
)

// Importer writes users, roles and permissions that are migrated from another server.
type Importer struct{ To *Service }

// User is like Row for a user who is not disabled.
func (i Importer) User(ctx context.Context, name, hash string, replace bool) error {
	return i.Row(ctx, persistence.User{Name: name, Password: hash}, replace)
}

// Row creates a user with a bcrypt password hash or, if replace is set, updates the user's row.
// It revokes the user's login tokens.
func (i Importer) Row(ctx context.Context, u persistence.User, replace bool) error {
	name, hash := u.Name, u.Password
	if cost, err := bcrypt.Cost([]byte(hash)); err != nil || cost > maxHashCost {
		return service.Errorf(service.BadParam, "the password must be a bcrypt hash with a cost of at most %d; create this user manually", maxHashCost)
	}
	if err := checkUser(name, hash); err != nil {
		return err
	}
	if err := i.To.revokeTokens(ctx, name); err != nil {
		return err
	}
	if replace {
		op := persistence.UpdatePassword{Name: name, Password: hash}
		if u.Disabled != i.To.IsDisabled(name) {
			op.Enabled = new(!u.Disabled)
		}
		return translateDBError(i.To.commit(ctx, op))
	}
	if i.To.hashOf(name) == "" { // a new user must not inherit the records of a deleted user
		if err := i.To.removeUserRecords(ctx, name); err != nil {
			return err
		}
		if err := runHook(ctx, i.To.hooks.Creating, name); err != nil {
			return err
		}
	}
	return i.commitIfAbsent(ctx, persistence.CreateUser{Name: name, Password: hash, Disabled: u.Disabled})
}

// Role assigns a role to a user. Unlike [Service.AddRole], it accepts AdminRole. An application's own
// role marks an unmarked user as an application, because the Nacos tables hold no mark.
func (i Importer) Role(ctx context.Context, role, user string) error {
	if role == ApplicationRole(user) && i.To.policy.Type(policyName(user)) == "" && !i.To.IsAdmin(user) {
		if err := i.To.policy.Mark(ctx, policyName(user), policy.Application); err != nil {
			return err
		}
	}
	return i.commitIfAbsent(ctx, persistence.AddRole{Role: role, User: user})
}

// Permission grants a permission to a role, even if the role has no users.
func (i Importer) Permission(ctx context.Context, role, resource, action string) error {
	if action != "r" && action != "w" && action != "rw" {
		return service.Errorf(service.BadParam, "action must be r, w or rw")
	}
	return i.commitIfAbsent(ctx, persistence.AddPermission{Role: role, Resource: resource, Action: action})
}

func (i Importer) commitIfAbsent(ctx context.Context, op persistence.Op) error {
	if err := i.To.commit(ctx, op); !errors.Is(err, persistence.ErrExists) {
		return translateDBError(err)
	}
	return nil
}
