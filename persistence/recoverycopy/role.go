package recoverycopy

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/persistence/internal/dbhost"
)

// A server, which is a standalone server or a whole cluster, has one role toward the recovery copy.
// The role is part of its claim, so it survives restarts and elections. Every transition is a
// compare-and-swap of the claim, and every change of holder is a compare-and-swap of the copy's header.
//
//	empty       → holder       there is no copy, or its holder is gone
//	empty       → follower     the holder runs
//	follower    → holder       the holder is gone; see isVacant
//	follower    → independent  a request must write, and the holder stays
//	independent → holder       an operator calls TakeOver, or deletes the copy; or see canSucceed
//
// A holder that finds another owner in the header consults the lists of predecessors:
//
//	holder → holder       no request has changed the copy since the other server took it over
//	holder → follower     no request has changed its own data since it took over
//	holder → independent  requests have changed both
//
// Other data is unrelated to the copy: it has no role, inherits nothing and is not copied. That covers
// a copy that cannot be decrypted, and one that 0.6.0 took over, which records no predecessors.
type role string

const (
	roleEmpty       role = "empty" // a new standalone server that has found no copy yet
	roleFollower    role = "follower"
	roleIndependent role = "independent"
)

const (
	// absenceTimeout is how long a holder may be silent, as in a database outage or a rebuild,
	// before another server replaces it without need.
	absenceTimeout = time.Minute
	// handoverWait is how long a follower's write waits for a running holder to leave. It is shorter
	// than the SDKs' timeout.
	handoverWait = 2 * time.Second
	// decisionTimeout ends that wait if the follower cannot observe the holder.
	decisionTimeout = handoverWait + heartbeatTimeout + heartbeatInterval
	decisionPoll    = 50 * time.Millisecond

	maxPredecessors = 16
)

var errInherited = fmt.Errorf("%w: %w", persistence.ErrUnavailable, dbhost.PublicError("the holder of the recovery copy maintains this data"))

// predecessor is an earlier holder of a server's data.
type predecessor struct {
	Token   string `json:"token"`
	Index   uint64 `json:"index"`             // its last index in the copy
	Changed bool   `json:"changed,omitempty"` // a request has changed the data since
}

// lineage lists predecessors, oldest first.
type lineage []predecessor

// with returns a copy of l that ends with the copy's owner, and has at most maxPredecessors elements. It returns nil
// if there is no copy.
func (l lineage) with(head persistence.CopyHeader) lineage {
	if head.Owner == "" {
		return nil
	}
	return append(slices.Clone(l[max(0, len(l)-maxPredecessors+1):]), predecessor{Token: head.Owner, Index: head.AppliedIndex})
}

func (l lineage) find(token string) (predecessor, bool) {
	for _, p := range slices.Backward(l) {
		if p.Token == token {
			return p, true
		}
	}
	return predecessor{}, false
}

// sourceOf returns the latest predecessor in l that is the copy's owner or one of the copy's own predecessors. It
// also reports whether the copy continues that predecessor's history, which a copy from an old dump does not.
func (l lineage) sourceOf(content *copyContent) (predecessor, bool) {
	for _, p := range slices.Backward(l) {
		if index := content.head.AppliedIndex; p.Token == content.head.Owner {
			return p, index > p.Index || (index == p.Index && !p.Changed)
		}
		if theirs, found := content.claim.From.find(p.Token); found {
			return p, theirs.Index >= p.Index
		}
	}
	return predecessor{}, false
}

// isUnchanged reports whether the data came from a predecessor, and no request has changed it since.
func (l lineage) isUnchanged() bool { return len(l) > 0 && !l[len(l)-1].Changed }

// changed returns a copy of l that records a request's change to the data.
func (l lineage) changed() lineage {
	l = slices.Clone(l)
	for i := range l {
		l[i].Changed = true
	}
	return l
}

// Follows implements [persistence.Standing].
func (d *embeddedDB) Follows() bool { return d.cachedClaim().Role == roleFollower }

// Admit must precede each write to the embedded database. It rejects a background write to inherited
// data. For a request, it waits until a follower has become the holder or independent. It may be
// called concurrently with the other methods.
func (c *Copy) Admit(ctx context.Context, op persistence.Op, background bool) error {
	put, _ := op.(persistence.PutDocument)
	switch _, isFollowing := op.(persistence.FollowCopy); {
	case isFollowing, put.Kind == persistence.KindStore, c.embedded.cachedClaim().Provisional: // a node without a log rejects all writes
		return nil
	case !background:
		return c.prepareChange(ctx)
	case c.embedded.Follows():
		return errInherited
	case c.embedded.cachedClaim().Inherited[put.Kind][put.Key] == 0: // not an inherited document
		return nil
	}
	docs, err := c.embedded.DocumentHistory(ctx, put.Kind, put.Key)
	if len(docs) > 0 && c.embedded.IsInherited(&docs[0]) {
		return errInherited
	}
	return err
}

// prepareChange records that a request is about to change the data, which must not be replaced with
// another server's from then on.
func (c *Copy) prepareChange(ctx context.Context) error {
	for began := time.Now(); ; {
		held := c.embedded.cachedClaim()
		if held.Role != roleFollower && held.Role != roleEmpty && !held.From.isUnchanged() {
			return nil
		}
		// The decision outlives the request, so that an impatient client's retry succeeds.
		if err := c.advanceRole(context.WithoutCancel(ctx), held, time.Since(began)); err != nil && !errors.Is(err, errCopyModified) {
			return err
		}
		if time.Since(began) > 2*decisionTimeout {
			return fmt.Errorf("%w: %w", persistence.ErrUnavailable, errCopyModified)
		}
	}
}

// advanceRole takes one step toward a claim that allows a request to write. waited is how long the request has
// waited so far.
func (c *Copy) advanceRole(ctx context.Context, held claim, waited time.Duration) error {
	ctx, cancel := context.WithTimeout(ctx, decisionTimeout)
	defer cancel()
	next := held
	switch {
	case held.Role == roleEmpty:
		check, cancel := context.WithTimeout(ctx, heartbeatInterval)
		defer cancel()
		_ = c.clone().CatchUp(check) // if a copy has just appeared, the swap fails
		next.Role = ""
	case held.Role != roleFollower: // only the first change since the takeover must be recorded
		next.From = held.From.changed()
	case !held.Wanted: // ask Keep to make this follower the holder or independent
		next.Wanted = true
	case waited < decisionTimeout: // wait for that decision
		<-time.After(decisionPoll)
		return nil
	default:
		return c.detach(ctx, held)
	}
	return c.swapClaim(ctx, held, next)
}

// contend decides whether a server that does not own the copy may write it now. A follower that may
// not gets errCopyModified, and any other server ErrForeign.
func (c *Copy) contend(ctx context.Context, held claim, head persistence.CopyHeader, index uint64) error {
	reclaims, err := c.track(ctx, held, head, index)
	switch {
	case err != nil, reclaims:
		return err
	case c.embedded.cachedClaim().Role != held.Role: // the role has just changed, so the next sync decides
		return errCopyModified
	case held.Role == roleFollower:
		return c.awaitVacancy(ctx, head)
	case head.Owner == "" && time.Since(c.headerChangedAt) >= 2*heartbeatTimeout: // the copy was deleted
		return nil
	}
	return c.checkTakeover(ctx, held, head)
}

// awaitVacancy returns nil if a follower may take over. It makes the follower independent if the
// holder has stayed while a write was waiting.
func (c *Copy) awaitVacancy(ctx context.Context, head persistence.CopyHeader) error {
	held := c.embedded.cachedClaim()
	if !held.Wanted {
		c.wantedAt = time.Time{}
	} else if c.wantedAt.IsZero() {
		c.wantedAt = time.Now()
	}
	isCaughtUp := held.Version == head.Version || head.DatabaseID == "" // or the copy has no rows
	// The holder has sent a heartbeat well after the write began to wait.
	holderStayed := c.writerAlive && c.headerChangedAt.Sub(c.wantedAt) > heartbeatInterval/2
	switch {
	case held.Role != roleFollower: // the role has changed meanwhile, so the next sync decides
	case isCaughtUp && c.isVacant(held, head):
		return nil
	case held.Wanted && holderStayed && time.Since(c.wantedAt) >= handoverWait:
		return cmp.Or(c.detach(ctx, held), errCopyModified)
	}
	return errCopyModified
}

// isVacant reports whether a follower regards the holder as gone.
func (c *Copy) isVacant(held claim, head persistence.CopyHeader) bool {
	silence := time.Since(c.headerChangedAt)
	return isReleased(head) || silence >= absenceTimeout || (held.Wanted && silence >= heartbeatTimeout)
}

// track brings a server that does not own the copy up to date with it. It reports whether the server
// is a former holder that may reclaim the copy instead.
func (c *Copy) track(ctx context.Context, held claim, head persistence.CopyHeader, index uint64) (reclaims bool, _ error) {
	// A server without a role tracks the copy only if it is a former holder that has lost the copy to another owner.
	isKnownUnrelated := c.unrelated == head.Owner || c.unrelated == head.Version
	isOutsider := held.Role == "" && (held.Token == "" || held.Token == head.Owner || held.canTakeOver(head) || isKnownUnrelated)
	if isOutsider || head.DatabaseID == "" || head.Version == held.Version {
		return false, nil
	}
	if err := c.tables.CheckRecoverable(ctx, head); err != nil {
		return false, err
	}
	content, err := c.readContent(ctx, head)
	switch {
	case errors.Is(err, errCopySealed) && held.Role == "":
		c.unrelated = head.Owner
		return false, nil
	case errors.Is(err, errCopySealed) && held.Role == roleEmpty:
		return false, c.swapClaim(ctx, held, claim{})
	case err != nil:
		return false, err
	case held.Role == roleIndependent:
		return false, c.inherit(ctx, held, held, content)
	case held.Role != "":
		return false, c.follow(ctx, held, content)
	}
	return c.yield(ctx, held, content, index)
}

// yield gives a former holder its new role, unless it may reclaim the copy.
func (c *Copy) yield(ctx context.Context, held claim, content *copyContent, index uint64) (reclaims bool, _ error) {
	self, succeeded := content.claim.From.find(held.Token) // the copy's data descends from this server's
	source, related := held.From.sourceOf(content)         // both descend from a common predecessor
	switch {
	case succeeded && !self.Changed && self.Index <= index: // the copy has no request's change that this server lacks
		return true, nil
	case !succeeded && !related:
		c.unrelated = content.head.Version
		if len(held.From) == 0 && content.claim.Token == content.head.Owner {
			c.unrelated = content.head.Owner // no later version can be related either
		}
		return false, nil
	case succeeded && held.From.isUnchanged(), related && !source.Changed: // this server has no changes of its own
		c.embedded.rows.Log.Warn("another server now holds the recovery copy; following it")
		return false, c.follow(ctx, held, content)
	}
	// Requests have changed both sides, so become independent.
	shared, err := c.sharedAccessRules(ctx, content)
	if err != nil {
		return false, err
	}
	return false, c.inherit(ctx, held, claim{Token: rand.Text(), Epoch: held.Epoch, Role: roleIndependent, Inherited: shared}, content)
}

// CatchUp applies what another holder has changed while a standalone server was stopped. Unlike Keep,
// it never writes the copy.
func (c *Copy) CatchUp(ctx context.Context) error {
	held := c.embedded.cachedClaim()
	head, err := c.readHeader(ctx)
	if err != nil || head.Owner == held.Token {
		return err
	}
	index, err := persistence.NewLog(c.embedded.DB).Applied() //nolint:contextcheck // reads one row of a local file
	if err == nil {
		_, err = c.track(ctx, held, head, index)
	}
	return err
}

// clone returns a Copy for another goroutine.
func (c *Copy) clone() *Copy {
	return &Copy{embedded: c.embedded, tables: c.tables, guard: c.guard, write: c.write, site: c.site}
}

// Unheld reports whether the last call of Keep found no running holder.
func (c *Copy) Unheld() bool { return c.isWriterDead() }

// TakeOver makes this server the holder of a copy that has none, and waits until Keep has written it.
// It first saves the copy as an embedded database, at the path that aside returns. It fails with
// ErrForeign if the holder runs. It may be called on any node, concurrently with the other methods.
func (c *Copy) TakeOver(ctx context.Context, aside func() (string, error)) error {
	ctx, cancel := context.WithTimeout(ctx, syncTimeout)
	defer cancel()
	c = c.clone()
	head, err := c.readHeader(ctx)
	if err != nil || head.Owner == "" {
		return err
	}
	head, err = c.awaitWriterDeath(ctx, head)
	held := c.embedded.cachedClaim()
	switch {
	case errors.Is(err, errCopyModified) && head.Owner == held.Token:
		return nil
	case errors.Is(err, errCopyModified):
		return ErrForeign
	case err != nil:
		return err
	}
	content, err := c.readContent(ctx, head)
	if err != nil {
		return err
	}
	if _, err := c.saveContent(ctx, content, aside); err != nil {
		return err
	}
	next := held.replacing(content)
	err = c.swapClaim(ctx, held, next)
	// Poll the header until Keep has written the new token. Any other change means that a holder is running.
	for before := head; err == nil && head.Owner != next.Token; head, err = c.readHeader(ctx) {
		if head != before {
			return ErrForeign
		}
		<-time.After(decisionPoll)
	}
	return err
}

// saveContent saves content as an embedded database, and returns its path.
func (c *Copy) saveContent(ctx context.Context, content *copyContent, aside func() (string, error)) (string, error) {
	path, err := aside()
	if err != nil {
		return "", err
	}
	db, err := persistence.OpenFile(path, persistence.Options{Keys: c.embedded.rows.Keys}) //nolint:contextcheck // opening a local file is not cancelable
	if err != nil {
		return "", err
	}
	return path, errors.Join(embeddedOf(db).replaceWithCopy(ctx, content.rows, claim{}), db.Close())
}
