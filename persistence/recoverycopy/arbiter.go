package recoverycopy

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"strings"
	"time"

	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/persistence/internal/dbhost"
)

const (
	// raiseTimeout limits the transaction that raises the epoch. See epochGuard.isRestored.
	raiseTimeout = 3 * time.Second
	// leaderlessBeat is the prefix of the heartbeats that a cluster sends while it has no leader.
	leaderlessBeat = "leaderless."
)

var errClusterAlive error = clusterAliveError{}

// clusterAliveError matches ErrUnavailable, because the caller must retry. It has a message of its own,
// because the database works.
type clusterAliveError struct{}

func (clusterAliveError) Error() string {
	return "a node of an existing cluster still sends heartbeats to the external database; " +
		"to join that cluster, check that this node can resolve and reach its members; to replace it, stop all of its nodes"
}

func (clusterAliveError) Is(target error) bool { return target == persistence.ErrUnavailable }

// Arbiter uses the external database to decide when a cluster is rebuilt from the recovery copy.
// Found, Borrow, Retire and Flush must not run concurrently with each other. A method that
// returns ErrUnavailable can be retried.
type Arbiter struct {
	copy     *Copy // the leader's Copy is in use by another goroutine
	guard    *epochGuard
	borrowed string // the version of the copy that Borrow loaded
	isTwin   bool   // Found has seen the heartbeat of a running leader; see awaitVacancy
}

// NewArbiter makes c the Copy of a cluster node, and subjects the node's writes to the epoch. name
// describes the member source. Empty nodes with the same name are successors of the cluster, and
// other nodes only share its database. Call NewArbiter before the first write.
func NewArbiter(ctx context.Context, c *Copy, name string) (*Arbiter, error) {
	c.cluster = shortDigest(name)
	c.SetMembers(name)
	a := &Arbiter{copy: &Copy{embedded: c.embedded, tables: c.tables, guard: c.guard, cluster: c.cluster, site: c.site}, guard: c.guard}
	c.tables.SetGuard(c.guard)
	c.embedded.Observe(func(op persistence.Op, _ persistence.Result) {
		if put, ok := op.(persistence.PutDocument); ok && put.Kind == persistence.KindStore && put.Key == claimName {
			if held := (claim{}); json.Unmarshal([]byte(put.Body), &held) == nil {
				a.guard.own.Store(&held.Epoch)
			}
		}
	})
	c.embedded.ObserveRestore(func() { _ = a.loadEpoch(context.WithoutCancel(ctx)) }) // Check retries
	return a, a.loadEpoch(ctx)
}

func (a *Arbiter) loadEpoch(ctx context.Context) error {
	before := a.guard.own.Load()
	held, err := a.copy.embedded.readClaim(ctx)
	if err == nil && held.Epoch != a.guard.current() {
		a.guard.own.CompareAndSwap(before, &held.Epoch)
	}
	return err
}

// HasEpoch reports whether this node's cluster has an epoch, without which it cannot be retired.
func (a *Arbiter) HasEpoch() bool { return a.guard.HasEpoch() }

// Epoch returns the encoded epoch of this node's cluster, or "" if it has none.
func (a *Arbiter) Epoch() string {
	encoded, err := json.Marshal(a.guard.current())
	if err != nil || !a.HasEpoch() {
		return ""
	}
	return string(encoded)
}

// IsFenced reports whether the cluster with the given encoded epoch was retired or has a successor.
// It returns false during an outage, which must not keep nodes from joining.
func (a *Arbiter) IsFenced(ctx context.Context, encoded string) bool {
	var other epochGuard
	other.own.Store(new(epoch))
	if json.Unmarshal([]byte(encoded), other.own.Load()) != nil {
		return false
	}
	stored, _ := a.copy.readEpoch(ctx)
	return other.verify(stored) != nil
}

// Exists reports whether the database has the epoch of any cluster.
func (a *Arbiter) Exists(ctx context.Context) bool {
	stored, _ := a.copy.readEpoch(ctx) // unknown counts as absent
	return stored.Line != ""
}

// Check returns ErrReplaced if this node's cluster was retired or has a successor.
func (a *Arbiter) Check(ctx context.Context) error {
	if err := a.loadEpoch(ctx); err != nil || !a.HasEpoch() {
		return err
	}
	_, err := a.copy.readEpoch(ctx)
	return err
}

// observe reads the copy's header and the epoch, unless a dump is loading.
func (a *Arbiter) observe(ctx context.Context) (head persistence.CopyHeader, stored epochRecord, err error) {
	ctx, cancel := context.WithTimeout(ctx, heartbeatTimeout)
	defer cancel()
	for range 2 { // the owners also differ if the epoch is raised between the two reads
		if head, err = a.copy.readHeader(ctx); err == nil {
			stored, err = a.copy.readEpoch(ctx)
		}
		if err != nil || stored.Owner == head.Owner {
			break
		}
	}
	if err == nil {
		err = a.copy.tables.CheckRecoverable(ctx, head)
	}
	if dbhost.ClassOf(err) == dbhost.NoTable {
		err = persistence.ErrDumpLoading
	}
	if err != nil {
		a.copy.lastHeader = persistence.CopyHeader{} // restart the timeout
	}
	return head, stored, err
}

// awaitSilence watches the database until the heartbeat has timed out. It returns errClusterAlive as
// soon as the header changes. Any other error voids the wait, because no writer could have sent a
// heartbeat either.
func (a *Arbiter) awaitSilence(ctx context.Context) (head persistence.CopyHeader, stored epochRecord, err error) {
	head, stored, err = a.observe(ctx)
	first := head
	end := time.Now().Add(heartbeatTimeout)
	vanished := head.Owner == "" && stored.mark.Value != "" // there is an epoch, but no header
	if vanished {                                           // a running leader waits before it inserts the header again
		end = end.Add(heartbeatTimeout)
	}
	for err == nil && (head.Heartbeat != "" || vanished) && time.Now().Before(end) {
		select {
		case <-ctx.Done():
			return head, stored, ctx.Err()
		case <-time.After(heartbeatInterval / 2):
		}
		if head, stored, err = a.observe(ctx); err == nil && head != first && head.Heartbeat != "" {
			err = errClusterAlive
		}
	}
	return head, stored, err
}

// raise passes the copy and the epoch to a new holder, unless either has changed. Without a holder,
// it clears the heartbeat, so that the next founder need not wait. If the database cannot store an
// epoch, it passes only the copy, and removes the epoch from the claim.
func (a *Arbiter) raise(ctx context.Context, head persistence.CopyHeader, stored epochRecord, to *claim) error {
	switch exists, err := a.copy.tables.EnsureEpochTable(ctx); {
	case err != nil, !exists && to.Epoch.Holder == "":
		return cmp.Or[error](err, persistence.ErrUnsupported)
	case !exists:
		to.Epoch = epoch{}
	}
	if err := a.copy.tables.Ensure(ctx); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, raiseTimeout)
	defer cancel()
	next := persistence.CopyHeader{DatabaseID: head.DatabaseID, Owner: to.Token, Version: rand.Text()}
	if to.Epoch.Holder != "" {
		next.Heartbeat = leaderlessBeat + next.Version
	}
	return a.copy.transactIfUnchanged(ctx, head, func(tx persistence.CopyTx) error {
		if err := tx.PutHeader(head, next); err != nil || to.Epoch == (epoch{}) {
			return err
		}
		return swapEpoch(tx, stored, epochRecord{epoch: to.Epoch, Name: a.copy.cluster, Owner: to.Token})
	})
}

// Found prepares an embedded database without data of its own to become the first snapshot of a
// cluster. Once the copy's heartbeat has stopped, it raises the epoch and loads the copy, and reports
// whether there was one. If another server holds the copy, the new cluster becomes its follower.
func (a *Arbiter) Found(ctx context.Context) (restored bool, err error) {
	if a.HasEpoch() { // an earlier attempt to bootstrap got this far
		return false, a.Check(ctx)
	}
	head, stored, err := a.awaitVacancy(ctx)
	// The new cluster succeeds the stored one if both have the same member source, or if that one was retired.
	isSuccessor := stored.Line != "" && (stored.Name == a.copy.cluster || stored.Holder == "")
	ownsCopy := isSuccessor && stored.Owner == head.Owner
	if errors.Is(err, errClusterAlive) && !ownsCopy {
		return false, a.foundFollower(ctx, head)
	} else if err != nil {
		return false, err
	}
	content, err := a.copy.readContent(ctx, head)
	if err != nil {
		return false, err
	}
	held := claim{Token: rand.Text(), Epoch: firstEpoch(), Provisional: true, From: content.claim.From.with(head)}
	if isSuccessor {
		held.Epoch.Line = stored.Line
		held.Epoch.Number = stored.Number + 1
		held.Epoch.Generation = stored.Generation
	}
	if ownsCopy { // a fenced cluster must not reclaim the copy
		held.From = held.From.changed()
	}
	switch err := a.raise(ctx, head, stored, &held); {
	case errors.Is(err, errCopyModified), errors.Is(err, persistence.ErrExists):
		return false, errClusterAlive
	case err != nil && head.Owner == "" && !isSuccessor && !a.copy.tables.IsOutage(err) && !errors.Is(err, context.DeadlineExceeded):
		// The database rejected the write, for example because its user lacks a privilege. There is nothing to
		// recover, so start empty and without a claim.
		return false, a.load(ctx, nil, claim{})
	case err != nil:
		return false, err
	}
	return len(content.rows) > 0, a.load(ctx, content.rows, held)
}

// awaitVacancy is like awaitSilence until it has seen the heartbeat of a running leader. This node is then a "twin":
// it may belong to that leader's cluster, and be separated from it only by a partition. Forming a cluster would
// fence the leader, so a twin requires the header to stay unchanged for the longer absenceTimeout.
func (a *Arbiter) awaitVacancy(ctx context.Context) (head persistence.CopyHeader, stored epochRecord, err error) {
	if !a.isTwin {
		head, stored, err = a.awaitSilence(ctx)
		a.isTwin = errors.Is(err, errClusterAlive) && !strings.HasPrefix(head.Heartbeat, leaderlessBeat)
		return head, stored, err
	}
	head, stored, err = a.observe(ctx)
	if err == nil && time.Since(a.copy.headerChangedAt) < absenceTimeout {
		err = errClusterAlive
		if head.Owner == "" { // there is nothing to follow
			err = persistence.ErrDumpLoading
		}
	}
	return head, stored, err
}

func (a *Arbiter) foundFollower(ctx context.Context, head persistence.CopyHeader) error {
	content, err := a.copy.readContent(ctx, head)
	if errors.Is(err, errCopySealed) {
		return a.load(ctx, nil, claim{})
	} else if err != nil {
		return err
	}
	held := content.followerClaim()
	held.Provisional = true
	return a.load(ctx, content.rows, held)
}

// Borrow loads the copy into an embedded database without data of its own, and leaves it unclaimed.
// Call it repeatedly. It reports whether the database now has the stored data. The database counts as
// a follower once a leader has been seen to send heartbeats.
func (a *Arbiter) Borrow(ctx context.Context) (bool, error) {
	if a.HasEpoch() {
		return true, nil
	}
	head, _, err := a.observe(ctx)
	if err != nil {
		return false, err
	}
	held := claim{Provisional: true}
	if a.copy.embedded.Follows() || (a.copy.writerAlive && !strings.HasPrefix(head.Heartbeat, leaderlessBeat)) {
		held.Role = roleFollower
	}
	alreadyLoaded := head.Version == a.borrowed && held.Role == a.copy.embedded.cachedClaim().Role
	if alreadyLoaded || head.Owner == "" {
		return true, nil
	}
	rows, err := a.copy.peekRows(ctx, head)
	if err == nil {
		err = a.load(ctx, rows, held)
	}
	if err != nil {
		return false, err
	}
	a.borrowed = head.Version
	return true, nil
}

func (a *Arbiter) load(ctx context.Context, rows []string, held claim) error {
	a.borrowed = ""
	if err := a.copy.embedded.replaceWithCopy(ctx, rows, held); err != nil {
		return err
	}
	a.copy.embedded.rows.NotifyReplaced()
	return nil
}

// Retire ends this node's cluster, which has lost its quorum for good. Once the heartbeat has
// stopped, it updates the copy if this node has newer data, and raises the epoch. Check then fails on
// every node of the cluster.
func (a *Arbiter) Retire(ctx context.Context) error {
	head, stored, err := a.awaitSilence(ctx)
	if err != nil {
		return err
	}
	reclaim := head.Owner == "" || a.copy.canReclaim(stored)
	if head, err = a.flush(ctx, head, reclaim); err != nil {
		return err
	}
	own := a.guard.current()
	next := epoch{Line: own.Line, Number: max(own.Number, stored.Number) + 1, Generation: own.Generation}
	return a.raise(ctx, head, stored, &claim{Token: rand.Text(), Epoch: next})
}

// Flush updates the copy if it belongs to this node's cluster and lacks entries that this node has
// applied. A node calls it when it loses its leader, and when it stops.
func (a *Arbiter) Flush(ctx context.Context) error {
	for a.HasEpoch() {
		head, err := a.copy.readHeader(ctx)
		if err == nil {
			_, err = a.flush(ctx, head, false)
		}
		if !errors.Is(err, errCopyModified) {
			return err
		}
	}
	return nil
}

// flush writes this node's data to the copy if it is newer, and returns the resulting header. If the copy has
// another owner, flush overwrites it if reclaim is set, and otherwise returns ErrForeign.
func (a *Arbiter) flush(ctx context.Context, head persistence.CopyHeader, reclaim bool) (persistence.CopyHeader, error) {
	held, err := a.copy.embedded.readClaim(ctx)
	if err != nil {
		return head, err
	}
	index, err := persistence.NewLog(a.copy.embedded.DB).Applied() //nolint:contextcheck // reads one row of a local file
	switch {
	case err != nil, head.Owner == held.Token && head.AppliedIndex >= index:
		return head, err
	case head.Owner != held.Token && !reclaim:
		return head, ErrForeign
	}
	id, err := a.copy.embedded.StoreDocument(ctx, persistence.IdentityKey)
	if err != nil {
		return head, err
	}
	if id.Body == "" { // assigning an identity needs a leader
		id.Body = rand.Text()
	}
	return a.copy.writeChanges(ctx, head, id.Body, held.Token)
}
