package persistence

import (
	"context"

	"github.com/pharos-registry/pharos/persistence/jdbc"
	"github.com/pharos-registry/pharos/persistence/seal"
)

// Key is an encryption key.
//
// Deprecated: use [seal.Key].
type Key = seal.Key

// KeyOf returns a key whose ID is derived from secret.
//
// Deprecated: use [seal.KeyOf].
func KeyOf(secret []byte) Key { return seal.KeyOf(secret) }

// Keyring is a set of encryption keys.
//
// Deprecated: use [seal.Keyring].
type Keyring = seal.Keyring

// NewKeyring validates keys and returns a keyring.
//
// Deprecated: use [seal.NewKeyring].
func NewKeyring(keys []Key, plain bool) (*Keyring, error) { return seal.NewKeyring(keys, plain) }

// Source is the JDBC URL and credentials of a database.
//
// Deprecated: use [jdbc.Source].
type Source = jdbc.Source

// Still blocks this node's writes to a config until release is called.
//
// Deprecated: use [DB.HoldWriters].
func (d *DB) Still(k ConfigKey) (release func()) { return d.HoldWriters(k) }

// OpenMySQL opens an external database.
//
// Deprecated: use [OpenExternal].
func OpenMySQL(ctx context.Context, o ExternalOptions) (*DB, error) { return OpenExternal(ctx, o) }

// PingMySQL tests the connection to each external database host.
//
// Deprecated: use [PingExternal].
func PingMySQL(ctx context.Context, sources []jdbc.Source) ([]SourceState, error) {
	return PingExternal(ctx, sources)
}
