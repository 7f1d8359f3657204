package auth

import (
	"slices"
	"time"

	"github.com/cespare/xxhash/v2"

	"github.com/pharos-registry/pharos/service"
)

// passwordID identifies a stored password hash, and reveals nothing about the password. It is 0 for
// no password.
type passwordID uint64

func idOfHash(hash string) passwordID {
	if hash == "" {
		return 0
	}
	const jsonBits = 53 // the ID is a claim in tokens, which other programs parse
	return passwordID(xxhash.Sum64String(hash)>>(64-jsonBits) | 1)
}

// Credential is the result of an authentication: the user, and the lasting secret that the caller
// presented or logged in with.
type Credential struct {
	User string

	password passwordID // a local password, or 0
	token    string     // the ID of a named token, or ""
}

// errPasswordEnded is the result of CheckConnection after a rotation.
var errPasswordEnded = service.Errorf(service.Unauthorized, "a rotation has ended the password")

// CheckConnection returns an error if the named token or the application's password that opened a
// connection has ended. A connection outlives its login token. The check counts as a use by from,
// and as a repetition of the requests since the connection was opened.
func (s *Service) CheckConnection(c Credential, from Source, opened time.Time) error {
	if c.token != "" {
		d := s.snapshots.Load()
		p, err := s.admitToken(d, d.tokensByID[c.token], time.Now().UnixMilli())
		if err != nil {
			return err
		}
		c = p.credential() // the token may have become an application
	}
	if s.isPasswordEnded(c) {
		return errPasswordEnded
	}
	s.NoteUse(c, from)
	s.requests.noteConnection(s.snapshots.Load().useKeyOf(c.User), opened.UnixMilli())
	return nil
}

// passwordHashes are the hashes that log a user in: the one in the users table, and during a rotation
// also the previous one.
type passwordHashes struct{ current, previous string }

func (h passwordHashes) all() []string {
	return slices.DeleteFunc([]string{h.current, h.previous}, func(hash string) bool { return hash == "" })
}

func (h passwordHashes) has(id passwordID) bool {
	return id != 0 && (id == idOfHash(h.current) || id == idOfHash(h.previous))
}

// hashesOf returns the hashes that log a user in. The previous hash counts only while the users table
// has the hash that the rotation wrote, so any other change of the password ends the overlap.
func (s *Service) hashesOf(user string) passwordHashes {
	h := passwordHashes{current: s.hashOf(user)}
	if r := s.applications.get(user); r != nil && r.Rotation != nil && r.Rotation.Next == h.current && s.IsApplication(user) {
		h.previous = r.Rotation.Previous
	}
	return h
}

// credentialOf returns the credential of a valid token. A token that names no password was issued
// before its user became an application, or by Nacos. It counts as a use of the older password.
func (s *Service) credentialOf(t Token) Credential {
	c := Credential{User: t.User, password: t.password}
	if c.password == 0 {
		h := s.hashesOf(t.User)
		c.password = idOfHash(h.current)
		if h.previous != "" {
			c.password = idOfHash(h.previous)
		}
	}
	return c
}

// isPasswordEnded reports whether a rotation has ended the password of a credential.
func (s *Service) isPasswordEnded(c Credential) bool {
	r := s.applications.get(c.User)
	if r == nil || !r.lists(c.password) {
		return false
	}
	return !s.hashesOf(c.User).has(c.password)
}

// isEndedByRotation reports whether a rotation has ended the password with which a token was issued.
func (s *Service) isEndedByRotation(t Token) bool {
	if t.password != 0 {
		return s.isPasswordEnded(Credential{User: t.User, password: t.password})
	}
	r := s.applications.get(t.User)
	return r != nil && t.Issued.UnixMilli() <= r.Finished
}
