package persistence

import (
	"errors"
	"fmt"
	"strings"

	"github.com/pharos-registry/pharos/persistence/seal"
)

// associatedData returns the AEAD associated data that binds encrypted content to this config.
func (k ConfigKey) associatedData() []byte {
	return []byte(k.Tenant + "\x00" + k.Group + "\x00" + k.DataID)
}

// encrypt returns content in its stored form, which is plaintext unless encryption at rest is
// enabled.
func (t *txn) encrypt(k ConfigKey, content string) (string, error) {
	if t.keyring.Seals() {
		return t.keyring.Seal(k.associatedData(), []byte(content))
	}
	if strings.HasPrefix(content, seal.Prefix) {
		// The content would be mistaken for ciphertext as soon as a key is configured.
		return "", fmt.Errorf("%w: the content starts with the prefix that is reserved for encrypted content", ErrValue)
	}
	return content, nil
}

// decrypt returns the plaintext of stored content. Unencrypted content is returned unchanged.
func (q querier) decrypt(k ConfigKey, stored string) (string, error) {
	if !strings.HasPrefix(stored, seal.Prefix) {
		return stored, nil
	}
	text, err := q.keyring.Open(k.associatedData(), stored)
	return string(text), err
}

// IsSealed reports whether err means that the configured keys cannot decrypt some content.
func IsSealed(err error) bool {
	_, ok := errors.AsType[seal.Error](err)
	return ok
}

// sealedOp is the code of a Raft log entry that holds an encrypted op.
const sealedOp opCode = 1

// logAssociatedData is the AEAD associated data of encrypted log entries.
const logAssociatedData = "log"

// Seal encodes op for the Raft log, and encrypts the result if encryption at rest is enabled.
func (d *DB) Seal(op Op) ([]byte, error) {
	b, err := Marshal(op)
	if err != nil || !d.keyring.Seals() {
		return b, err
	}
	s, err := d.keyring.Seal([]byte(logAssociatedData), b)
	return append([]byte{byte(sealedOp >> 8), byte(sealedOp)}, s...), err
}

// Unseal decodes an op that Seal or Marshal encoded.
func (d *DB) Unseal(b []byte) (Op, error) {
	plain, err := d.decryptEntry(b)
	if err != nil {
		return nil, err
	}
	return Unmarshal(plain)
}

// SinceSealed returns the minimum LogVersion that can apply an encoded log entry. It returns an
// error if this build does not know the op or cannot decrypt it.
func (d *DB) SinceSealed(b []byte) (int, error) {
	annotation, b, err := cutAnnotation(b)
	if err != nil {
		return 0, err
	}
	fence, b, err := cutFence(b)
	if err != nil {
		return 0, err
	}
	plain, err := d.decryptEntry(b)
	if err != nil {
		return 0, err
	}
	c, err := codeOf(plain)
	if err != nil {
		return 0, err
	}
	if fence != nil || annotation != nil {
		return max(minLogVersion(c), FenceVersion), nil
	}
	return minLogVersion(c), nil
}

// decryptEntry returns the marshaled op in a log entry, decrypting it if necessary.
func (d *DB) decryptEntry(b []byte) ([]byte, error) {
	if len(b) < 2 || opCode(b[0])<<8|opCode(b[1]) != sealedOp {
		return b, nil
	}
	return d.keyring.Open([]byte(logAssociatedData), string(b[2:]))
}
