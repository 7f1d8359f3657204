package persistence

import (
	"context"
	"slices"
	"strings"

	"github.com/pharos-registry/pharos/persistence/internal/copyrow"
)

// Standing is how an embedded database relates to the recovery copy. Package recoverycopy implements it. The
// methods perform no I/O.
type Standing interface {
	// Follows reports whether the database follows another server's recovery copy.
	Follows() bool
	// CloneHeld reports whether the database was loaded from a clone of another server's external
	// database, and no operator has ended the resulting hold. Such a server must notify nobody.
	CloneHeld() bool
	// Branch returns a string that distinguishes a clone from its original, which has the same identity. It is
	// empty for an original, and remains after the hold has ended.
	Branch() string
	// IsInherited reports whether a document belongs to the holder of the recovery copy, which is another
	// server. No background job may act on such a document. During the hold on a clone, all receivers count
	// as inherited.
	IsInherited(doc *Document) bool
	// LocalChangeWarning returns a warning for a change to a token or an approval policy if this server
	// is independent, and "" otherwise.
	LocalChangeWarning() string
}

// withoutCopy is the standing of a database that has no recovery copy.
type withoutCopy struct{}

func (withoutCopy) Follows() bool              { return false }
func (withoutCopy) CloneHeld() bool            { return false }
func (withoutCopy) Branch() string             { return "" }
func (withoutCopy) IsInherited(*Document) bool { return false }
func (withoutCopy) LocalChangeWarning() string { return "" }

// Standing returns how the database relates to the recovery copy. The result is never nil.
func (d *DB) Standing() Standing {
	if s := d.standing.Load(); s != nil {
		return *s
	}
	return withoutCopy{}
}

// SetStanding sets the result of [DB.Standing].
func (r EmbeddedRows) SetStanding(s Standing) { r.image.DB.standing.Store(&s) }

// separateHeld moves the instances that are on hold from n.Instances to n.Held.
func (n *Naming) separateHeld() {
	n.Instances = slices.DeleteFunc(n.Instances, func(in Instance) (held bool) {
		in.ID, held = strings.CutPrefix(in.ID, copyrow.HeldPrefix)
		if held {
			n.Held = append(n.Held, in)
		}
		return held
	})
}

// IsHeldInstance reports whether a clone has inherited a persistent instance, and does not serve it yet.
func (d *DB) IsHeldInstance(ctx context.Context, k ServiceKey, ip string, port uint16) (bool, error) {
	if !d.Standing().CloneHeld() {
		return false, nil
	}
	q, err := d.querier(liveOnly)
	if err != nil {
		return false, err
	}
	var id string
	_, err = q.queryRow(ctx, "SELECT instance_id FROM pharos_instance"+whereService+" AND ip = ? AND port = ?", k.args(ip, port), &id)
	return strings.HasPrefix(id, copyrow.HeldPrefix), err
}
