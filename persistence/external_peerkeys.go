package persistence

import (
	"context"
	"database/sql"
	"errors"
	"slices"
	"strconv"
	"strings"
)

const peerKeysTable = "pharos_peer_keys"

// Ages of a published key, in seconds. Only the database's clock measures them.
const (
	peerKeyRenewal  = 15 // at this age, the key's node renews it
	peerKeyLifetime = 60 // at this age, the key expires
)

// peerKeyRow records that the node whose public key is key has seen, or "acknowledged", peerKey. Each node also
// has a row in which peerKey is its own key.
type peerKeyRow struct {
	key, peerKey string
	renewed      string // Unix seconds
}

// isYounger reports whether the row was renewed within the given number of seconds. A time in the
// future counts like one in the past.
func (r peerKeyRow) isYounger(seconds, now int64) bool {
	at, err := strconv.ParseInt(r.renewed, 10, 64)
	return err == nil && at > now-seconds && at < now+seconds
}

// peerKeyStore holds the statements for the table that stores the keys.
type peerKeyStore struct{ list, insert, renew, remove string }

func peerKeyStoreOf(l *layout) peerKeyStore {
	if l.hasPharosTable(peerKeysTable) {
		return peerKeyStore{
			list:   "SELECT public_key, peer_key, renewed FROM pharos_peer_keys",
			insert: "INSERT INTO pharos_peer_keys (public_key, peer_key, address, renewed) VALUES (?,?,?,?)",
			renew:  "UPDATE pharos_peer_keys SET address = ?, renewed = ? WHERE public_key = ?",
			remove: "DELETE FROM pharos_peer_keys WHERE public_key = ? AND peer_key = ? AND renewed = ?",
		}
	}
	// If the database user cannot create tables, the keys are stored as tags of config -1. No config
	// has that ID, so no API of Pharos or Nacos can write such a row.
	return peerKeyStore{
		list:   "SELECT tag_name, COALESCE(tag_type, ''), group_id FROM config_tags_relation WHERE id = -1",
		insert: "INSERT INTO config_tags_relation (id, tenant_id, tag_name, tag_type, data_id, group_id) VALUES (-1,'',?,?,?,?)",
		renew:  "UPDATE config_tags_relation SET data_id = ?, group_id = ? WHERE id = -1 AND tag_name = ?",
		remove: "DELETE FROM config_tags_relation WHERE id = -1 AND tag_name = ? AND tag_type = ? AND group_id = ?",
	}
}

// ExchangePeerKeys publishes or renews key, the public key of the node at address, in an external
// database. It returns the keys whose owners have proved that they can write to that database. A key
// has at most 64 characters, and expires a minute after the last call.
//
// A node acknowledges every valid key that it finds, and only a key that has acknowledged the caller's
// key is returned. Rows from the dump of another database therefore prove nothing, however recent.
func (x *External) ExchangePeerKeys(ctx context.Context, key, address string) (proven []string, err error) {
	c := x.external.primary.Load()
	if c == nil {
		return nil, x.external.unavailableError()
	}
	if err := x.external.ensurePharosTable(ctx, c, peerKeysTable); err != nil && !errors.Is(err, ErrUnsupported) {
		return nil, err
	}
	store := peerKeyStoreOf(c.layout)
	rows, now, err := x.readPeerKeys(ctx, store)
	if err != nil {
		return nil, err
	}
	for _, r := range rows {
		if r.peerKey == key && r.isYounger(peerKeyLifetime, now) {
			proven = append(proven, r.key)
		}
	}
	writes := store.plan(rows, now, key, strings.ToValidUTF8(address[:min(len(address), 255)], ""))
	if len(writes) == 0 {
		return proven, nil
	}
	return proven, x.external.transactOwn(ctx, c, func(tx *txn) error {
		for _, w := range writes {
			if _, err := tx.exec(w.query, w.args...); err != nil {
				return err
			}
		}
		return nil
	})
}

// HasPeerKeys reports whether any node has a valid key in an external database. It writes nothing.
func (x *External) HasPeerKeys(ctx context.Context) (bool, error) {
	q, err := x.querier(liveOnly)
	if err != nil {
		return false, err
	}
	rows, now, err := x.readPeerKeys(ctx, peerKeyStoreOf(q.layout))
	return slices.ContainsFunc(rows, func(r peerKeyRow) bool { return r.isYounger(peerKeyLifetime, now) }), err
}

// readPeerKeys returns all rows, and the database's time in Unix seconds.
func (x *External) readPeerKeys(ctx context.Context, store peerKeyStore) (rows []peerKeyRow, now int64, err error) {
	q, err := x.querier(liveOnly)
	if err != nil {
		return nil, 0, err
	}
	if _, err := q.queryRow(ctx, "SELECT "+q.layout.unixTime, nil, &now); err != nil {
		return nil, 0, err
	}
	rows, err = queryAll(ctx, q, store.list, nil, func(r *sql.Rows, k *peerKeyRow) error { return r.Scan(&k.key, &k.peerKey, &k.renewed) })
	return rows, now, err
}

type peerKeyWrite struct {
	query string
	args  []any
}

// plan returns the writes that remove expired rows, renew the rows of key, and acknowledge every
// valid key.
func (s peerKeyStore) plan(rows []peerKeyRow, now int64, key, address string) (writes []peerKeyWrite) {
	valid := map[string]bool{key: true} // the keys that this node must acknowledge
	acknowledged := map[string]bool{}   // the valid keys for which this node already has a row
	for _, r := range rows {
		if r.isYounger(peerKeyLifetime, now) && len(r.key) == len(key) {
			valid[r.key] = true
		}
	}
	needsRenewal := false
	for _, r := range rows {
		switch {
		case r.key == key && valid[r.peerKey]:
			acknowledged[r.peerKey] = true
			needsRenewal = needsRenewal || !r.isYounger(peerKeyRenewal, now)
		case r.key == key || !r.isYounger(peerKeyLifetime, now):
			// Either this node's row for a key that is no longer valid, or another node's expired row.
			writes = append(writes, peerKeyWrite{s.remove, []any{r.key, r.peerKey, r.renewed}})
		}
	}
	stamp := strconv.FormatInt(now, 10)
	if needsRenewal {
		writes = append(writes, peerKeyWrite{s.renew, []any{address, stamp, key}})
	}
	for peerKey := range valid {
		if !acknowledged[peerKey] {
			writes = append(writes, peerKeyWrite{s.insert, []any{key, peerKey, address, stamp}})
		}
	}
	return writes
}
