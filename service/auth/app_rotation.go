package auth

import (
	"cmp"
	"context"
	"time"

	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/service"
)

const (
	// rotationTimeout limits the two writes that start a rotation.
	rotationTimeout = 20 * time.Second
	// rotationLease is how long a rotation that has only its first write blocks the next one.
	rotationLease = 3 * rotationTimeout

	queryCatchUp = "accounts-catch-up"
)

// RotatePassword gives an application a new password, and returns it. The previous password stays
// valid until FinishRotation. caller is the user who requests the rotation.
func (s *Service) RotatePassword(ctx context.Context, caller, name string) (password string, _ error) {
	ctx, cancel := context.WithTimeout(ctx, rotationTimeout)
	defer cancel()
	password, next, err := generatePassword()
	if err != nil {
		return "", err
	}
	err = s.editRotation(ctx, caller, name, func(r *applicationRecord, current string) error {
		if err := r.checkNoRotation(name, current); err != nil {
			return err
		}
		if r.Rotation != nil && r.Rotation.Previous != current { // another change of the password has ended that rotation
			r.end(r.Rotation.Previous, s.endedRetention())
		}
		r.Rotation = &rotation{Previous: current, Next: next, Started: time.Now().UnixMilli()}
		return nil
	})
	if err != nil {
		return "", err
	}
	s.awaitPeers(ctx) // a node that read the new hash before the record would reject the previous password
	if err := s.commit(ctx, persistence.UpdatePassword{Name: name, Password: next}); err != nil {
		return "", translateDBError(err)
	}
	return password, nil
}

// awaitPeers lets the other nodes catch up with this node's writes, so that they see the next write
// later. An external database and the Raft log have no common order. It skips unresponsive nodes.
func (s *Service) awaitPeers(ctx context.Context) {
	s.queries.catchUp.Others(ctx, struct{}{})
}

// catchUp waits until this node has the records and accounts that other nodes have written.
func (s *Service) catchUp(struct{}) bool {
	ctx, cancel := context.WithTimeout(context.Background(), catchUpTimeout)
	defer cancel()
	return (s.o.Records.Store == nil || s.o.Records.Current(ctx) == nil) && s.Reload(ctx) == nil
}

// checkNoRotation returns an error if a rotation is in progress while the users table has the hash current.
func (r *applicationRecord) checkNoRotation(name, current string) error {
	switch x := r.Rotation; {
	case x == nil:
	case x.Next == current:
		return service.Errorf(service.Conflict, "application %s already has two passwords, and a third would end the one that its clients use; "+
			"finish the rotation first, or cancel it if the new password is lost", name).Keyed("rotation_open", "name", name)
	case x.Previous == current && time.Since(time.UnixMilli(x.Started)).Abs() < rotationLease:
		return service.Errorf(service.Conflict, "another request is rotating the password of application %s, or has just failed; try again in a minute", name).
			Because("changed")
	}
	return nil
}

// editRotation changes the record of an application. change receives the hash in the users table.
func (s *Service) editRotation(ctx context.Context, caller, name string, change func(r *applicationRecord, current string) error) error {
	if err := cmp.Or(s.requireApplication(ctx, name), s.requireUpgraded(), s.CheckPasswordChange(caller, name)); err != nil {
		return err
	}
	if !s.snapshots.Load().isLocalUser(name) {
		return service.Errorf(service.BadParam, "the password of %s is stored in the LDAP directory; change it there", name).Because("external_password")
	}
	return s.applications.edit(ctx, name, func(r *applicationRecord) error {
		// The table is read after the record. It then has the hash of each rotation that the record has completed.
		current, err := s.storedHash(ctx, name)
		if err != nil {
			return err
		}
		return change(r, current)
	})
}

// endedRetention returns how long the login tokens of an ended password could stay unexpired.
func (s *Service) endedRetention() time.Duration { return s.o.Signer.ttl + clockSkewMargin }

// RotationEnd describes a request to finish or cancel a rotation.
type RotationEnd struct {
	Name, Caller string
	Force        bool // end the password even if running clients use it
}

// FinishRotation ends an application's previous password, with its login tokens and connections. It
// returns the running clients that x.Force has cut off, and reports whether there was a rotation.
func (s *Service) FinishRotation(ctx context.Context, x RotationEnd) (cutOff []PasswordClient, wasOpen bool, _ error) {
	open, cutOff, err := s.prepareRotationEnd(ctx, x, "previous", func(h passwordHashes) string { return h.previous })
	if err != nil || open.previous == "" {
		return nil, false, err
	}
	err = s.editRotation(ctx, x.Caller, x.Name, func(r *applicationRecord, current string) error {
		if err := r.checkRotation(open, current); err != nil {
			return err
		}
		r.end(open.previous, s.endedRetention())
		r.Rotation, r.Finished = nil, time.Now().UnixMilli()
		return nil
	})
	if err != nil {
		return nil, false, err
	}
	s.removeEndedTokens(ctx, x.Name)
	return cutOff, true, nil
}

// CancelRotation is like FinishRotation, but ends the new password, and keeps the previous one.
func (s *Service) CancelRotation(ctx context.Context, x RotationEnd) (cutOff []PasswordClient, wasOpen bool, _ error) {
	open, cutOff, err := s.prepareRotationEnd(ctx, x, "new", func(h passwordHashes) string { return h.current })
	if err != nil || open.previous == "" {
		return nil, false, err
	}
	// The new password stays valid until the users table changes, so the previous one works after each step.
	err = s.editRotation(ctx, x.Caller, x.Name, func(r *applicationRecord, current string) error {
		r.end(open.current, s.endedRetention())
		return r.checkRotation(open, current)
	})
	if err != nil {
		return nil, false, err
	}
	if err := s.commit(ctx, persistence.UpdatePassword{Name: x.Name, Password: open.previous}); err != nil {
		return nil, false, translateDBError(err)
	}
	// The record keeps the rotation, because a node that has not read the table again still needs it.
	err = s.applications.edit(ctx, x.Name, func(r *applicationRecord) error {
		if r.Rotation != nil && r.Rotation.Next == open.current {
			r.Rotation = &rotation{Previous: open.previous, Next: open.current} // without a start, it blocks no other rotation
		}
		return nil
	})
	return cutOff, true, err
}

// prepareRotationEnd returns the passwords of an application, and the running clients of the one that
// ending selects. label names that password in errors.
func (s *Service) prepareRotationEnd(ctx context.Context, x RotationEnd, label string, ending func(passwordHashes) string) (passwordHashes, []PasswordClient, error) {
	if err := cmp.Or(s.requireApplication(ctx, x.Name), s.CheckPasswordChange(x.Caller, x.Name)); err != nil {
		return passwordHashes{}, nil, err
	}
	// "No rotation" must not be the result of outdated data, because the caller then considers the password ended.
	if s.o.Records.Store != nil {
		if err := s.o.Records.Current(ctx); err != nil {
			return passwordHashes{}, nil, err
		}
	}
	if _, err := s.storedHash(ctx, x.Name); err != nil {
		return passwordHashes{}, nil, err
	}
	open := s.hashesOf(x.Name)
	if open.previous == "" {
		return open, nil, nil
	}
	uses := s.passwordUses(ctx, x.Name)
	running := uses.running(idOfHash(ending(open)))
	if x.Force {
		return open, running, nil
	}
	if err := uses.checkUnused(running, "the "+label+" password of application "+x.Name); err != nil {
		return open, nil, err
	}
	return open, nil, uses.checkDeployed(x.Name, ending(open), open.current)
}

// checkDeployed returns an error if clients have used the ending hash, but never the newest one. That
// protects a job that is not running.
func (p passwordUses) checkDeployed(name, ending, newest string) error {
	former := p.clients(idOfHash(ending))
	if len(former) == 0 || len(p.clients(idOfHash(newest))) > 0 {
		return nil
	}
	return service.Errorf(service.Conflict, "no client has used the new password of application %s, and the previous one was last used by %s; "+
		"deploy the new password and let the application run", name, former[0]).Keyed("password_in_use", "undeployed", name)
}

// checkRotation returns an error unless the rotation with the passwords open is still in progress.
func (r *applicationRecord) checkRotation(open passwordHashes, current string) error {
	if r.Rotation == nil || r.Rotation.Previous != open.previous || r.Rotation.Next != open.current || current != open.current {
		return service.Errorf(service.Conflict, "another request has changed the application's passwords; check them and try again").Because("changed")
	}
	return nil
}
