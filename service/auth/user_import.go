package auth

import (
	"context"
	"errors"

	"golang.org/x/crypto/bcrypt"

	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/service"
)

// Importer writes users, roles and permissions that are migrated from another server.
type Importer struct{ To *Service }

// User creates a user with a bcrypt password hash or, if replace is set, updates the user's hash.
// It revokes the user's login tokens.
func (i Importer) User(ctx context.Context, name, hash string, replace bool) error {
	const maxCost = 14 // each increment doubles the time of a login
	if cost, err := bcrypt.Cost([]byte(hash)); err != nil || cost > maxCost {
		return service.Errorf(service.BadParam, "the password must be a bcrypt hash with a cost of at most %d; create this user manually", maxCost)
	}
	if err := checkUser(name, hash); err != nil {
		return err
	}
	if err := i.To.revokeTokens(ctx, name); err != nil {
		return err
	}
	if replace {
		return translateDBError(i.To.commit(ctx, persistence.UpdatePassword{Name: name, Password: hash}))
	}
	if i.To.hashOf(name) == "" { // a new user must not inherit the records of a deleted user
		if err := i.To.removeUserRecords(ctx, name); err != nil {
			return err
		}
		if err := runHook(ctx, i.To.hooks.Creating, name); err != nil {
			return err
		}
	}
	return i.commitIfAbsent(ctx, persistence.CreateUser{Name: name, Password: hash})
}

// Role assigns a role to a user. Unlike [Service.AddRole], it accepts AdminRole.
func (i Importer) Role(ctx context.Context, role, user string) error {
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
