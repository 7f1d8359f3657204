package replication

import (
	"golang.org/x/crypto/bcrypt"

	"github.com/pharos-registry/pharos/service/operations/transfer"
)

// unknownPasswordReason describes a user whose password hashes differ, although the passwords may be
// the same.
const unknownPasswordReason = "has a separately set password on each server, which cannot be compared; make sure that its clients can log in"

// comparePasswords reports whether a user who exists on both sides has the same password. Hashes are
// salted, so different hashes prove nothing. The result is known only if the link logs in as that
// user on one side, and either does so on the other side too or can read that side's hash.
func (m *merger) comparePasswords(name string, current [2]transfer.Record) (same, known bool) {
	for i, side := range m.sides {
		other, hash := m.sides[1-i], current[1-i]["hash"]
		switch {
		case side.User != name || side.Password == "":
		case other.User == name && other.Password != "":
			return side.Password == other.Password, true
		case hash != "":
			return bcrypt.CompareHashAndPassword([]byte(hash), []byte(side.Password)) == nil, true
		}
	}
	return false, false
}

// checkKeptUser returns the verdict for a user whose record differs and is not overwritten.
func (m *merger) checkKeptUser(it *syncItem, current [2]transfer.Record) verdict {
	if current[sourceSide] == nil || current[targetSide] == nil {
		return verdictKept
	}
	switch same, known := m.comparePasswords(it.key.Name, current); {
	case !known:
		it.reason = unknownPasswordReason
	case same:
		return verdictEqual
	}
	return verdictKept
}
