package auth

import (
	"context"
	"slices"
)

// Application is a user that is marked as an application.
type Application struct {
	Name        string       `json:"name"`
	Role        string       `json:"role"`        // the application's own role
	Permissions []Permission `json:"permissions"` // the permissions of that role
	Roles       []string     `json:"roles"`       // the application's other roles
	Disabled    bool         `json:"disabled,omitempty"`

	// Current is the password in the users table. It is nil for an LDAP user.
	Current *PasswordState `json:"current,omitempty"`
	// Previous is the password that a rotation is replacing, if any.
	Previous        *PasswordState `json:"previous,omitempty"`
	RotationStarted int64          `json:"rotationStarted,omitempty"` // Unix milliseconds
}

// PasswordState tells who uses a password.
type PasswordState struct {
	Token    bool             `json:"token,omitempty"` // the password is the secret of a former token, which Nacos rejects
	LastUsed int64            `json:"lastUsed"`        // Unix milliseconds; 0 if no use is known
	Clients  []PasswordClient `json:"clients"`         // the most recent first
}

// Applications returns all applications, sorted by name, each with the last client of each password.
// It also returns the nodes that did not report their clients.
func (s *Service) Applications(ctx context.Context) (_ []Application, unreachable []string) {
	s.Fresh(ctx, 0)
	uses := s.passwordUses(ctx, "")
	all, tokens := []Application{}, s.snapshots.Load().tokenPasswords()
	for _, name := range s.applicationNames() {
		all = append(all, s.describeApplication(name, uses, tokens))
	}
	return all, uses.unreachable
}

// Application returns an application with the clients of each password, and the nodes that did not
// report their clients.
func (s *Service) Application(ctx context.Context, name string) (_ Application, unreachable []string, _ error) {
	if err := s.requireApplication(ctx, name); err != nil {
		return Application{}, nil, err
	}
	uses := s.passwordUses(ctx, name)
	return s.describeApplication(name, uses, s.snapshots.Load().tokenPasswords()), uses.unreachable, nil
}

func (s *Service) describeApplication(name string, uses passwordUses, tokens map[passwordID]bool) Application {
	a := Application{Name: name, Role: ApplicationRole(name), Permissions: []Permission{}, Roles: []string{}, Disabled: s.IsDisabled(name)}
	roles := s.RolesOf(name)
	if slices.Contains(roles, a.Role) {
		a.Permissions = s.ownPermissions(name)
	}
	a.Roles = append(a.Roles, slices.DeleteFunc(roles, func(role string) bool { return role == a.Role })...)
	describe := func(hash string) *PasswordState {
		p := &PasswordState{Token: tokens[idOfHash(hash)], Clients: uses.clients(idOfHash(hash))}
		if len(p.Clients) > 0 {
			p.LastUsed = p.Clients[0].LastUsed
		}
		return p
	}
	hashes := s.hashesOf(name)
	if s.snapshots.Load().isLocalUser(name) {
		a.Current = describe(hashes.current)
	}
	if r := s.applications.get(name); hashes.previous != "" && r != nil && r.Rotation != nil {
		a.Previous, a.RotationStarted = describe(hashes.previous), r.Rotation.Started
	}
	return a
}
