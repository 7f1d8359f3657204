package persistence

import (
	"context"
	"crypto/sha256"
	"database/sql"
	"encoding/hex"
	"errors"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/pharos-registry/pharos/persistence/internal/limits"
	"github.com/pharos-registry/pharos/persistence/seal"
	"github.com/pharos-registry/pharos/persistence/textutil"
)

// Other programs and people edit an external database, so its md5 columns may be stale. Every MD5
// that a query returns is therefore computed from the content:
//
//   - A query that reads the content hashes it; see querier.open.
//   - Any other query lets the database hash it; see layout.digestColumn.
//   - The database cannot compute the MD5 if the content is encrypted at rest, or if it has no MD5
//     function. It then returns a fingerprint of the stored value, and resolveDigests reads the
//     content once for each new fingerprint.
//
// Only Pharos writes to an embedded database, so its md5 columns are returned as they are stored.
// See [DB.Rehash].

func sha256Hex(s string) string {
	sum := sha256.Sum256([]byte(s))
	return hex.EncodeToString(sum[:])
}

// contentHash is a hash function that both a database server and Pharos can compute. The zero value
// means that the server has none.
type contentHash struct {
	sql   sqlTemplate // lowercase hex digest of a string's UTF-8 bytes, in any character set
	sum   func(string) string
	isMD5 bool
}

// detectHash selects the first hash function that works on the server. MySQL 9.6 has no MD5 function
// by default, and a server in FIPS mode fails or returns zeros.
func (q querier) detectHash(ctx context.Context) (contentHash, error) {
	const sample = "pharos"
	for _, h := range q.layout.hashes {
		var got string
		_, err := q.queryRow(ctx, "SELECT "+h.sql.apply("'"+sample+"'"), nil, stringScanner{&got})
		if errors.Is(err, ErrUnavailable) || ctx.Err() != nil {
			return contentHash{}, firstErr(err, ctx.Err())
		}
		if got == h.sum(sample) {
			return h, nil
		}
	}
	return contentHash{}, nil
}

// isSealedSQL returns the SQL condition that a content column is encrypted at rest.
func isSealedSQL(content string) string {
	return "substr(" + content + ", 1, " + strconv.Itoa(len(seal.Prefix)) + ") = '" + seal.Prefix + "'"
}

// digestColumn returns the SQL expression to select instead of the md5 column of the given table
// alias, in a query that does not read the content. Its value is an MD5, or a fingerprint followed by
// a colon and the md5 column. A fingerprint is the server's hash of the stored value, and is empty if the server
// has no hash function. The caller must pass the rows to resolveDigests.
func (l *layout) digestColumn(alias string) string {
	content, suffix := alias+".content", "CONCAT(':', COALESCE("+alias+".md5, ''))"
	switch {
	case !l.external:
		return alias + ".md5"
	case l.hash.isMD5:
		return "CONCAT(" + l.hash.sql.apply(content) + ", CASE WHEN " + isSealedSQL(content) + " THEN " + suffix + " ELSE '' END)"
	case l.hash.sum != nil:
		return "CONCAT(" + l.hash.sql.apply(content) + ", " + suffix + ")"
	default:
		return suffix
	}
}

// copiedDigest returns the SQL expression for the md5 column of a row that is copied within the
// database. It is the MD5 of the content if the database can compute that, and otherwise the column.
func (l *layout) copiedDigest() string {
	if !l.hash.isMD5 {
		return "md5"
	}
	return "CASE WHEN " + isSealedSQL("content") + " THEN md5 ELSE " + l.hash.sql.apply("content") + " END"
}

// open returns the plaintext and the MD5 of a row, given its content and md5 columns. If the content
// cannot be decrypted, it returns the error together with the md5 column.
func (q querier) open(k ConfigKey, stored, column string) (content, digest string, err error) {
	content, err = q.decrypt(k, stored)
	if !q.layout.external {
		return content, column, err
	}
	if err == nil {
		digest = textutil.MD5(content)
	}
	// If digestColumn yields a fingerprint for this row, remember the MD5 for resolveDigests.
	if h := q.layout.hash; h.sum != nil && (!h.isMD5 || strings.HasPrefix(stored, seal.Prefix)) {
		q.layout.digests.put(k, h.sum(stored), digest)
	}
	if err != nil {
		digest = strings.ToLower(column)
	}
	return content, digest, err
}

// digestRef points to the MD5 field of a row.
type digestRef struct {
	id  int64
	key ConfigKey
	md5 *string
}

func (c *ConfigInfo) digestRef() digestRef { return digestRef{c.ID, c.ConfigKey, &c.MD5} }
func (g *Gray) digestRef() digestRef       { return digestRef{g.ID, g.ConfigKey, &g.MD5} }
func (h *History) digestRef() digestRef    { return digestRef{h.NID, h.ConfigKey, &h.MD5} }

// resolveDigests replaces the values of digestColumn in rows with MD5 digests. The rows come from the
// given table or subquery, whose primary key is idColumn.
func resolveDigests[T any, P interface {
	*T
	digestRef() digestRef
}](ctx context.Context, q querier, table, idColumn string, rows []T) error {
	if !q.layout.external {
		return nil
	}
	unknown := map[int64]digestRef{} // the rows whose content must be read, by ID
	for i := range rows {
		ref := P(&rows[i]).digestRef()
		fingerprint, column, isFingerprint := strings.Cut(*ref.md5, ":")
		if !isFingerprint && fingerprint != "" { // the value is already an MD5
			continue
		}
		digest, known := q.layout.digests.get(ref.key, fingerprint)
		*ref.md5 = digest
		if digest == "" { // the content has not been read yet, or cannot be decrypted
			*ref.md5 = strings.ToLower(column)
		}
		if !known {
			unknown[ref.id] = ref
		}
	}
	for ids := range slices.Chunk(slices.Sorted(maps.Keys(unknown)), limits.BatchRows) {
		in, args := idPlaceholders(ids)
		err := q.eachRow(ctx, "SELECT "+idColumn+", content FROM "+table+" WHERE "+idColumn+" IN "+in, args, func(r *sql.Rows) error {
			var id int64
			var stored string
			if err := r.Scan(&id, stringScanner{&stored}); err != nil {
				return err
			}
			ref := unknown[id]
			_, *ref.md5, _ = q.open(ref.key, stored, *ref.md5) // a read of the content reports the error
			return nil
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// hasDigest reports whether a locked config has the MD5 that a compare-and-set expects.
func (t *txn) hasDigest(k ConfigKey, c *storedConfig, expected string) (bool, error) {
	if !t.layout.external {
		return c.md5 == expected, nil
	}
	if c.content == nil {
		c.content = new("")
		// Without FOR UPDATE, MySQL would return the row as of the transaction's first read.
		if _, err := t.queryRow("SELECT content FROM config_info WHERE id = ? FOR UPDATE", []any{c.id}, stringScanner{c.content}); err != nil {
			return false, err
		}
	}
	_, c.md5, _ = t.querier().open(k, *c.content, c.md5) // content that cannot be decrypted can still be replaced
	return c.md5 == expected, nil
}
