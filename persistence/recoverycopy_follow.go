package persistence

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/pharos-registry/pharos/persistence/internal/limits"
)

// opFollowCopy is stored in the Raft log and must never change.
const opFollowCopy opCode = 701

// maxFollowBytes limits the rows of one followCopy, which must fit a Raft entry.
const maxFollowBytes = 4 << 20

// followCopy applies changes from another server's recovery copy. Services reload afterward, as they
// do after a snapshot.
type followCopy struct {
	// Puts includes the claim. If the server's role has changed meanwhile, the claim's revision check
	// fails, which rejects the whole op.
	Puts []PutDocument
	// Remove and Add are encoded rows.
	Remove, Add []string
	// Now, if set, advances the fencing token of the distributed locks by fencingTokenMargin, past the
	// tokens that the other server may have issued.
	Now time.Time
}

func (followCopy) code() opCode { return opFollowCopy }

func (f followCopy) run(tx *txn) (Result, error) {
	for _, put := range f.Puts {
		if _, err := put.run(tx); err != nil {
			return Result{}, err
		}
	}
	for _, row := range f.Remove {
		table, cols, values, err := parseCopyRow(row)
		if err == nil {
			_, err = tx.exec("DELETE FROM "+table+" WHERE `"+strings.Join(cols, "` IS ? AND `")+"` IS ?", values...)
		}
		if err != nil {
			return Result{}, err
		}
	}
	if err := tx.insertCopyRows(f.Add); err != nil || f.Now.IsZero() {
		return Result{}, err
	}
	return Result{}, advanceFencingToken(tx, f.Now)
}

// copyContent is the decrypted recovery copy. The rows are read after the header, so they may include
// later changes.
type copyContent struct {
	head   recoveryCopyHeader
	rows   []string
	latest map[string]map[string]Document // last revisions, including deletions, by kind and key
	claim  claim                          // of the server that wrote the rows
}

func (c *RecoveryCopy) readContent(ctx context.Context, head recoveryCopyHeader) (*copyContent, error) {
	rows, err := c.peekRows(ctx, head)
	if err != nil {
		return nil, err
	}
	content := &copyContent{head: head, rows: rows, latest: map[string]map[string]Document{}}
	for _, row := range rows {
		if d := parseDocument(row); d.Revision > content.latest[d.Kind][d.Key].Revision {
			if content.latest[d.Kind] == nil {
				content.latest[d.Kind] = map[string]Document{}
			}
			content.latest[d.Kind][d.Key] = d
		}
	}
	if body := content.latest[kindStore][claimName].Body; body != "" {
		err = json.Unmarshal([]byte(body), &content.claim)
	}
	return content, err
}

// followerClaim returns the claim of a new follower that has loaded the content. Its lineage lists the
// earlier owners of the copy, and then the current owner.
func (c *copyContent) followerClaim() claim {
	return claim{Token: rand.Text(), Role: roleFollower, Version: c.head.version, From: c.claim.From.with(c.head)}
}

// parseDocument returns the zero value unless row encodes a document.
func parseDocument(row string) (d Document) {
	if !strings.HasPrefix(row, "pharos_documents\t") {
		return d
	}
	_, cols, values, _ := parseCopyRow(row) // loading the row reports the error
	text, numbers := map[string]string{}, map[string]int64{}
	for i, col := range cols {
		text[col], _ = values[i].(string)
		numbers[col], _ = values[i].(int64)
	}
	return Document{Kind: text["kind"], Key: text["name"], Revision: numbers["revision"], Modified: numbers["modified"], Author: text["author"], Body: text["body"]}
}

// isPrivateRow reports whether a follower has its own version of a row.
func isPrivateRow(row string) bool {
	d := parseDocument(row)
	return d.Kind == kindStore && (d.Key == claimName || d.Key == clusterName)
}

// follow makes the embedded database, whose claim is current, a follower with the given content. A large
// change takes several calls, of which the first ones only add rows.
func (c *RecoveryCopy) follow(ctx context.Context, current claim, content *copyContent) error {
	op := followCopy{Now: time.Now()}
	unmatched := map[string]bool{} // the rows of the copy that the embedded database has not shown yet
	for _, row := range content.rows {
		unmatched[row] = true
	}
	_, err := Image{c.embedded}.querier().eachEmbeddedOnlyRow(ctx, func(b []byte) error {
		if row := string(b); unmatched[row] {
			delete(unmatched, row)
		} else if !strings.HasPrefix(row, schemaTable+"\t") && !isPrivateRow(row) {
			op.Remove = append(op.Remove, row)
		}
		return nil
	})
	op.Add = slices.DeleteFunc(slices.Collect(maps.Keys(unmatched)), isPrivateRow)
	sortCopyRows(op.Add)
	if err := firstErr(err, c.checkColumns(ctx, op.Add)); err != nil {
		return err
	}
	next := content.followerClaim()
	if current.Role == roleFollower {
		next.Token, next.Wanted = current.Token, current.Wanted
	}
	if fitting := countFitting(slices.Concat(op.Add, op.Remove)); fitting < len(op.Add)+len(op.Remove) {
		added := min(fitting, len(op.Add))
		op.Add = op.Add[:added]
		op.Remove = op.Remove[:fitting-added]
		next.Version = "" // no version is completely applied, so another call must follow
	}
	return c.commit(ctx, current, next, op)
}

// countFitting returns how many of the rows fit one op, which is at least one.
func countFitting(rows []string) int {
	size := 0
	for i, row := range rows {
		size += len(row)
		if size > maxFollowBytes && i > 0 {
			return i
		}
	}
	return len(rows)
}

// checkColumns keeps rows that cannot be applied out of the Raft log, where they would stop every node.
func (c *RecoveryCopy) checkColumns(ctx context.Context, sorted []string) error {
	known, err := Image{c.embedded}.querier().embeddedOnlyColumns(ctx)
	if err != nil {
		return err
	}
	created := map[any]bool{}
	for _, row := range sorted {
		switch table, cols, values, err := parseCopyRow(row); {
		case err != nil:
			return err
		case table == schemaTable:
			tableName := values[0]
			created[tableName] = true
		case known[table] == nil && created[table]: // an earlier row creates the table with its columns
		case slices.ContainsFunc(cols, func(col string) bool { return !slices.Contains(known[table], col) }):
			return fmt.Errorf("the recovery copy has unknown columns in the table %s; upgrade this server to the version of the copy's holder", table)
		}
	}
	return nil
}

// commit applies op and replaces the current claim with next, in one transaction.
func (c *RecoveryCopy) commit(ctx context.Context, current, next claim, op followCopy) error {
	body, err := json.Marshal(next)
	if err != nil {
		return err
	}
	put := PutDocument{Rows: limits.Rows, Kind: kindStore, Key: claimName, Revision: current.revision, Modified: time.Now().UnixMilli(), Body: string(body)}
	if len(op.Puts)+len(op.Add)+len(op.Remove) == 0 { // a plain document write causes no reload
		_, err = c.write(ctx, put)
	} else {
		op.Puts = append(op.Puts, put)
		_, err = c.write(ctx, op)
	}
	if errors.Is(err, ErrConflict) {
		return firstErr(c.embedded.cacheClaim(ctx), errCopyModified)
	}
	return err
}

// swapClaim replaces the claim. It returns errCopyModified if current is outdated.
func (c *RecoveryCopy) swapClaim(ctx context.Context, current, next claim) error {
	return c.commit(ctx, current, next, followCopy{})
}
