package recoverycopy

import (
	"context"
	"crypto/rand"
	"maps"
	"slices"
	"time"

	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/persistence/internal/limits"
)

// An independent server inherits two groups of documents from the holder of the recovery copy. Each
// document follows the holder's version until a request changes it locally.

const (
	kindToken    = "token"
	kindReceiver = "receiver"
)

// accessKinds returns the kinds that control access. The holder's new documents are inherited too.
func accessKinds() []string { return []string{kindToken, "reviewed namespace"} }

// jobKinds returns the kinds that describe background work, which is left to the holder.
func jobKinds() []string {
	return []string{kindReceiver, "change set", "draft", "split", "plans", "config guard"}
}

// inheritedHistory is the number of earlier revisions that an inherited approval policy retains.
const inheritedHistory = 20

// inheritance has the modification time of the holder's version of each document, by kind and key.
type inheritance map[string]map[string]int64

func (in inheritance) add(d *persistence.Document) {
	if in[d.Kind] == nil {
		in[d.Kind] = map[string]int64{}
	}
	in[d.Kind][d.Key] = d.Modified
}

// IsInherited implements [persistence.Standing].
func (d *embeddedDB) IsInherited(doc *persistence.Document) bool {
	held := d.cachedClaim()
	modified, found := held.Inherited[doc.Kind][doc.Key]
	return held.Role == roleFollower || (found && modified == doc.Modified) || (held.site.Held && doc.Kind == kindReceiver)
}

// LocalChangeWarning implements [persistence.Standing].
func (d *embeddedDB) LocalChangeWarning() string {
	if d.cachedClaim().Role != roleIndependent {
		return ""
	}
	return "this change applies only to this server, which does not hold the database's recovery copy; " +
		"repeat it on the holder, or if the holder is gone, run pharos database take-over"
}

// detach makes a follower independent.
func (c *Copy) detach(ctx context.Context, held claim) error {
	next := claim{Token: held.Token, Role: roleIndependent, Version: held.Version, From: held.From.changed(), Inherited: inheritance{}}
	next.Detached = detachment{At: time.Now().UnixMilli(), Stamp: requestStamp(held.Version)}
	for _, kind := range slices.Concat(accessKinds(), jobKinds()) {
		docs, err := c.embedded.Documents(ctx, kind)
		if err != nil {
			return err
		}
		for i := range docs {
			next.Inherited.add(&docs[i])
		}
	}
	id, err := c.embedded.StoreDocument(ctx, persistence.IdentityKey)
	if err != nil {
		return err
	}
	if err := c.swapClaim(ctx, held, next); err != nil {
		return err
	}
	id.Body = rand.Text() // with the holder's identity, this server would rotate the holder's backups
	return persistence.PutStoreDocument(ctx, c.write, id)
}

// sharedAccessRules returns what a former holder inherits: the access rules that reached the copy. The former
// holder's last changes may not have reached it, and stay in effect locally.
func (c *Copy) sharedAccessRules(ctx context.Context, content *copyContent) (inheritance, error) {
	shared := inheritance{}
	for _, kind := range accessKinds() {
		docs, err := c.embedded.rows.LatestDocuments(ctx, kind)
		if err != nil {
			return nil, err
		}
		for i, own := range docs {
			theirs, found := content.latest[kind][own.Key]
			// A token is shared if the copy has any version of it. Another document must exist locally, and be
			// the same or newer in the copy.
			reachedCopy := own.Body != "" && (theirs.Revision > own.Revision || theirs == own)
			if found && (kind == kindToken || reachedCopy) {
				shared.add(&docs[i])
			}
		}
	}
	return shared, nil
}

// inherit applies the holder's changes to the documents in next.Inherited, and replaces held with next.
func (c *Copy) inherit(ctx context.Context, held, next claim, content *copyContent) error {
	var op persistence.FollowCopy
	after := inheritance{}
	for _, kind := range slices.Concat(accessKinds(), jobKinds()) {
		docs, err := c.embedded.Documents(ctx, kind)
		if err != nil {
			return err
		}
		op.Puts = append(op.Puts, after.merge(kind, next.Inherited[kind], docs, content.latest[kind])...)
	}
	next.Inherited, next.Version = after, content.head.Version
	return c.commit(ctx, held, next, op)
}

// merge returns the writes that bring the local documents of a kind up to date, and adds the holder's versions to
// in. before has the holder's modification times as of the last merge, docs has the local documents, and latest
// has the holder's. An empty Body means that a document does not exist.
func (in inheritance) merge(kind string, before map[string]int64, docs []persistence.Document, latest map[string]persistence.Document) (puts []persistence.PutDocument) {
	keys := slices.Collect(maps.Keys(before))
	var history int64 // the number of earlier revisions to retain
	local := map[string]persistence.Document{}
	for _, d := range docs {
		local[d.Key] = d
	}
	if slices.Contains(accessKinds(), kind) {
		keys = slices.AppendSeq(keys, maps.Keys(latest))
		if kind != kindToken {
			history = inheritedHistory
		}
	}
	slices.Sort(keys)
	for _, key := range slices.Compact(keys) {
		own, theirs := local[key], latest[key]
		if own.Body != "" && before[key] == 0 { // both servers have created this key
			continue
		}
		if theirs.Body != "" {
			in.add(&theirs)
		}
		isRevoked := kind == kindToken && theirs.Body == ""
		differs := own.Body != theirs.Body || (own.Body != "" && own.Modified != theirs.Modified)
		isUnchangedLocally := own.Modified == before[key]
		if differs && (isUnchangedLocally || isRevoked) { // a revocation overrides even a local change
			theirs.Kind, theirs.Key, theirs.Revision = kind, key, own.Revision
			puts = append(puts, persistence.PutDocument{Document: theirs, History: history, Rows: limits.Rows})
		}
	}
	return puts
}
