package recoverycopy

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/persistence/internal/copyrow"
	"github.com/pharos-registry/pharos/persistence/internal/limits"
)

// maxFollowBytes limits the rows of one FollowCopy, which must fit a Raft entry.
const maxFollowBytes = 4 << 20

// copyContent is the decrypted recovery copy. The rows are read after the header, so they may include
// later changes.
type copyContent struct {
	head   persistence.CopyHeader
	rows   []string
	latest map[string]map[string]persistence.Document // last revisions, including deletions, by kind and key
	claim  claim                                      // of the server that wrote the rows
}

func (c *Copy) readContent(ctx context.Context, head persistence.CopyHeader) (*copyContent, error) {
	rows, err := c.peekRows(ctx, head)
	if err != nil {
		return nil, err
	}
	content := &copyContent{head: head, rows: rows, latest: map[string]map[string]persistence.Document{}}
	for _, row := range rows {
		if d := parseDocument(row); d.Revision > content.latest[d.Kind][d.Key].Revision {
			if content.latest[d.Kind] == nil {
				content.latest[d.Kind] = map[string]persistence.Document{}
			}
			content.latest[d.Kind][d.Key] = d
		}
	}
	if body := content.latest[persistence.KindStore][claimName].Body; body != "" {
		err = json.Unmarshal([]byte(body), &content.claim)
	}
	return content, err
}

// followerClaim returns the claim of a new follower that has loaded the content. Its lineage lists the
// earlier owners of the copy, and then the current owner.
func (c *copyContent) followerClaim() claim {
	return claim{Token: rand.Text(), Role: roleFollower, Version: c.head.Version, From: c.claim.From.with(c.head)}
}

// parseDocument returns the zero value unless row encodes a document.
func parseDocument(row string) (d persistence.Document) {
	if !strings.HasPrefix(row, "pharos_documents\t") {
		return d
	}
	_, cols, values, _ := copyrow.Parse(row) // loading the row reports the error
	text, numbers := map[string]string{}, map[string]int64{}
	for i, col := range cols {
		text[col], _ = values[i].(string)
		numbers[col], _ = values[i].(int64)
	}
	return persistence.Document{Kind: text["kind"], Key: text["name"], Revision: numbers["revision"], Modified: numbers["modified"], Author: text["author"], Body: text["body"]}
}

// isPrivateRow reports whether a follower has its own version of a row.
func isPrivateRow(row string) bool {
	d := parseDocument(row)
	return d.Kind == persistence.KindStore && (d.Key == claimName || d.Key == persistence.ClusterKey)
}

// follow makes the embedded database, whose claim is current, a follower with the given content. A large
// change takes several calls, of which the first ones only add rows.
func (c *Copy) follow(ctx context.Context, current claim, content *copyContent) error {
	op := persistence.FollowCopy{Now: time.Now()}
	unmatched := map[string]bool{} // the rows of the copy that the embedded database has not shown yet
	for _, row := range content.rows {
		unmatched[row] = true
	}
	_, err := c.embedded.rows.Each(ctx, func(b []byte) error {
		if row := string(b); unmatched[row] {
			delete(unmatched, row)
		} else if !strings.HasPrefix(row, copyrow.SchemaTable+"\t") && !isPrivateRow(row) {
			op.Remove = append(op.Remove, row)
		}
		return nil
	})
	op.Add = slices.DeleteFunc(slices.Collect(maps.Keys(unmatched)), isPrivateRow)
	copyrow.Sort(op.Add)
	if err := cmp.Or(err, c.checkColumns(ctx, op.Add)); err != nil {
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
func (c *Copy) checkColumns(ctx context.Context, sorted []string) error {
	known, err := c.embedded.rows.Columns(ctx)
	if err != nil {
		return err
	}
	created := map[any]bool{}
	for _, row := range sorted {
		switch table, cols, values, err := copyrow.Parse(row); {
		case err != nil:
			return err
		case table == copyrow.SchemaTable:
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
func (c *Copy) commit(ctx context.Context, current, next claim, op persistence.FollowCopy) error {
	body, err := json.Marshal(next)
	if err != nil {
		return err
	}
	put := persistence.PutDocument{Rows: limits.Rows, Kind: persistence.KindStore, Key: claimName, Revision: current.revision, Modified: time.Now().UnixMilli(), Body: string(body)}
	if len(op.Puts)+len(op.Add)+len(op.Remove) == 0 { // a plain document write causes no reload
		_, err = c.write(ctx, put)
	} else {
		op.Puts = append(op.Puts, put)
		_, err = c.write(ctx, op)
	}
	if errors.Is(err, persistence.ErrConflict) {
		return cmp.Or(c.embedded.cacheClaim(ctx), errCopyModified)
	}
	return err
}

// swapClaim replaces the claim. It returns errCopyModified if current is outdated.
func (c *Copy) swapClaim(ctx context.Context, current, next claim) error {
	return c.commit(ctx, current, next, persistence.FollowCopy{})
}
