package persistence

import (
	"context"

	"github.com/pharos-registry/pharos/persistence/jdbc"
	"github.com/pharos-registry/pharos/persistence/seal"
)

// Key has moved.
//
// Deprecated: use [seal.Key].
type Key = seal.Key

// KeyOf has moved.
//
// Deprecated: use [seal.KeyOf].
func KeyOf(secret []byte) Key { return seal.KeyOf(secret) }

// Keyring has moved.
//
// Deprecated: use [seal.Keyring].
type Keyring = seal.Keyring

// NewKeyring has moved.
//
// Deprecated: use [seal.NewKeyring].
func NewKeyring(keys []Key, plain bool) (*Keyring, error) { return seal.NewKeyring(keys, plain) }

// Source has moved.
//
// Deprecated: use [jdbc.Source].
type Source = jdbc.Source

// Still has been renamed.
//
// Deprecated: use [DB.HoldWriters].
func (d *DB) Still(k ConfigKey) (release func()) { return d.HoldWriters(k) }

// OpenMySQL has been renamed.
//
// Deprecated: use [OpenExternal].
func OpenMySQL(ctx context.Context, o ExternalOptions) (*DB, error) { return OpenExternal(ctx, o) }

// PingMySQL has been renamed.
//
// Deprecated: use [PingExternal].
func PingMySQL(ctx context.Context, sources []jdbc.Source) ([]SourceState, error) {
	return PingExternal(ctx, sources)
}
