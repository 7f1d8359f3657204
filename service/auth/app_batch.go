package auth

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"regexp"
	"slices"

	"golang.org/x/crypto/bcrypt"

	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/auth/internal/policy"
)

// ApplicationSpec is an application with the permissions of its own role.
type ApplicationSpec struct {
	Name        string       `json:"name"`
	Permissions []Permission `json:"permissions"`
}

// ApplicationChange is the difference between an ApplicationSpec and the stored application.
type ApplicationChange struct {
	Name   string       `json:"name"`
	Create bool         `json:"create"`
	Grant  []Permission `json:"grant"`
	Revoke []Permission `json:"revoke"`

	wanted []Permission
}

// IsEmpty reports whether the application already matches its spec.
func (c *ApplicationChange) IsEmpty() bool { return !c.Create && len(c.Grant)+len(c.Revoke) == 0 }

// NewApplicationPassword returns a password for [ApplicationBatch.Write]. The caller generates it, so that
// it can store the password before the application exists.
func NewApplicationPassword() string { return applicationPasswordPrefix + rand.Text()[:secretLength] }

// generatedPassword matches the results of NewApplicationPassword.
var generatedPassword = regexp.MustCompile(`^` + applicationPasswordPrefix + `[A-Z2-7]{26}$`)

// ApplicationBatch compares many applications with the stored accounts, and writes their changes. It is
// not safe for concurrent use.
type ApplicationBatch struct {
	s        *Service
	accounts map[string]string        // the stored and the planned usernames, by their folded name
	holders  map[string][]RoleBinding // the stored bindings of each role
}

// NewApplicationBatch starts a batch from the current accounts.
func (s *Service) NewApplicationBatch(ctx context.Context) (*ApplicationBatch, error) {
	s.Fresh(ctx, 0)
	if err := s.Reload(ctx); err != nil { // Fresh does not query an external database
		return nil, translateDBError(err)
	}
	b := &ApplicationBatch{s: s, accounts: map[string]string{}, holders: map[string][]RoleBinding{}}
	for _, r := range s.Roles("", "", false) {
		b.holders[r.Role] = append(b.holders[r.Role], r)
	}
	for name, u := range s.snapshots.Load().users {
		if u.stored {
			b.accounts[foldName(name)] = name
		}
	}
	return b, nil
}

// Stored returns all applications, sorted by name, without the state of their passwords.
func (b *ApplicationBatch) Stored() (all []Application) {
	for _, name := range b.s.applicationNames() {
		role := ApplicationRole(name)
		others := slices.DeleteFunc(b.s.RolesOf(name), func(r string) bool { return r == role })
		all = append(all, Application{Name: name, Role: role, Permissions: b.granted(name), Roles: others})
	}
	return all
}

// granted returns the permissions that an application has through its own role.
func (b *ApplicationBatch) granted(name string) []Permission {
	if !slices.Contains(b.s.RolesOf(name), ApplicationRole(name)) {
		return nil
	}
	return b.s.ownPermissions(name)
}

// Plan returns the change that makes an application match spec, or the reason why it cannot. The name
// of a new application counts as taken from then on.
func (b *ApplicationBatch) Plan(spec ApplicationSpec) (ApplicationChange, error) {
	s, name := b.s, spec.Name
	c := ApplicationChange{Name: name, Create: !s.IsApplication(name) || !s.hasPassword(name), wanted: spec.Permissions}
	var current []Permission
	if !c.Create {
		current = b.granted(name)
	}
	c.Grant = append([]Permission{}, permissionsWithout(spec.Permissions, current)...)
	c.Revoke = append([]Permission{}, permissionsWithout(current, spec.Permissions)...)
	if c.IsEmpty() {
		return c, nil
	}
	if err := cmp.Or(checkApplicationPermissions(spec.Permissions), checkSoleHolder(name, b.holders[ApplicationRole(name)])); err != nil || !c.Create {
		return c, err
	}
	if err := s.checkApplicationName(name); err != nil {
		return c, err
	}
	if other, taken := b.accounts[foldName(name)]; taken {
		return c, service.Errorf(service.Conflict, "the name is too similar to %s, and MySQL ignores case and accents; choose another name", other).
			Because("exists", "name", other).At("name")
	}
	b.accounts[foldName(name)] = name
	return c, nil
}

// Ops returns the writes that give an application its permissions.
func (b *ApplicationBatch) Ops(c *ApplicationChange) []persistence.Op {
	return b.s.permissionOps(c.Name, c.wanted)
}

// Write stores the results of Plan in order, and calls written after each. passwords has the password of
// each new application. An application is written completely or not at all, so after a failure, a new plan
// completes the work.
func (b *ApplicationBatch) Write(ctx context.Context, changes []ApplicationChange, passwords map[string]string, written func()) error {
	// rowsPerWrite keeps a transaction short. It is exceeded only by a single application.
	const rowsPerWrite = 200
	if len(changes) == 0 {
		return nil
	}
	if err := b.s.requireUpgraded(); err != nil {
		return err
	}
	for _, c := range changes {
		if c.Create && !generatedPassword.MatchString(passwords[c.Name]) {
			return service.Errorf(service.BadParam, "application %s needs a password that consists of %s and %d random base32 characters",
				c.Name, applicationPasswordPrefix, secretLength).Because("required").At("passwords")
		}
	}
	defer func() {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), reloadInterval)
		defer cancel()
		b.s.reloadAfterWrite(ctx)
	}()
	for len(changes) > 0 {
		n, rows := 1, changes[0].rows()
		for ; n < len(changes) && rows+changes[n].rows() <= rowsPerWrite; n++ {
			rows += changes[n].rows()
		}
		if err := b.writeGroup(ctx, changes[:n], passwords, written); err != nil {
			return err
		}
		changes = changes[n:]
	}
	return nil
}

// rows estimates how many rows the change writes.
func (c *ApplicationChange) rows() int {
	const accountRows = 3 // the user, the role and the revocation
	return len(c.Grant) + len(c.Revoke) + accountRows
}

// writeGroup stores changes in one transaction. If the database rejects a row, it stores them one by one,
// and so stops at the application that has the row.
func (b *ApplicationBatch) writeGroup(ctx context.Context, changes []ApplicationChange, passwords map[string]string, written func()) error {
	batch, err := b.prepareGroup(ctx, changes, passwords)
	if err != nil {
		return err
	}
	_, err = b.s.o.Store.Write(ctx, batch)
	if errors.Is(err, persistence.ErrUnsupported) { // see revokeTokens
		batch.Revocations = nil
		_, err = b.s.o.Store.Write(ctx, batch)
	}
	switch isDuplicate := errors.Is(err, persistence.ErrExists); {
	case (isDuplicate || errors.Is(err, persistence.ErrValue)) && len(changes) > 1:
		for i := range changes {
			if err := b.writeGroup(ctx, changes[i:i+1], passwords, written); err != nil {
				return err
			}
		}
		return nil
	case isDuplicate:
		return service.Errorf(service.Conflict, "someone else has just changed the application, or the database treats two of its permissions as equal, "+
			"because they differ only in case or trailing spaces").Because("differs_by_case")
	case err != nil:
		return translateDBError(err)
	}
	for _, c := range changes {
		if c.Create {
			b.s.restartPasswordAge(ctx, c.Name)
		}
		written()
	}
	return nil
}

// prepareGroup returns the transaction that stores changes. It marks the new applications now, so that an
// interruption leaves no user that looks like a person. A mark without a user has no effect, and addUser
// removes it.
func (b *ApplicationBatch) prepareGroup(ctx context.Context, changes []ApplicationChange, passwords map[string]string) (batch persistence.AccountBatch, _ error) {
	var created []string
	for i := range changes {
		c := &changes[i]
		if c.Create {
			if err := b.prepareUser(ctx, &batch, c.Name, passwords[c.Name]); err != nil {
				return batch, err
			}
			created = append(created, c.Name)
		}
		for _, op := range b.Ops(c) {
			batch.Add(op)
		}
	}
	return batch, b.s.markAll(ctx, created, policy.Application)
}

// prepareUser adds the user of a new application to batch.
func (b *ApplicationBatch) prepareUser(ctx context.Context, batch *persistence.AccountBatch, name, password string) error {
	s := b.s
	if u, err := s.storedUser(ctx, name); u != nil || err != nil {
		return cmp.Or(err, s.errNameTaken(name))
	}
	hash, err := bcrypt.GenerateFromPassword([]byte(password), bcrypt.MinCost)
	if err != nil {
		return err
	}
	if err := s.clearName(ctx, name); err != nil {
		return err
	}
	// The login tokens of a deleted user with this name must not become valid again.
	batch.Add(persistence.RevokeTokens{User: name, Before: nextCutoff(s.snapshots.Load().cutoffOf(name))})
	batch.Add(persistence.CreateUser{Name: name, Password: string(hash)})
	return nil
}
