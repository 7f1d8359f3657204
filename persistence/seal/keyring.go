// Package seal encrypts content at rest with the operator's keys, using envelope encryption.
//
// Each value has its own data key, which is wrapped with the operator's key and stored with the
// ciphertext:
//
//	pharos:sealed:v1:<key ID>:<wrapped data key>:<ciphertext>
//
// The last two parts are AES-256-GCM output in Base64. Both use the name of the value's owner as
// associated data, so a value that is copied to another name cannot be decrypted.
package seal

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"errors"
	"fmt"
	"strings"
)

// Prefix starts every encrypted value.
const Prefix = "pharos:sealed:v1:"

// maxKeyIDLength is the maximum length of a key ID.
const maxKeyIDLength = 64

// Error is the reason why a value cannot be decrypted.
type Error string

// Decryption errors. Their values are part of the released API, so [Error.Error] supplies the
// messages.
const (
	ErrNoKey     Error = "it is sealed with a key that was not given"
	ErrTampered  Error = "it was sealed for another config or is damaged"
	ErrMalformed Error = "it begins as sealed contents do and goes on otherwise"
)

var errReservedPrefix = errors.New("the content cannot be stored as plaintext, because it starts with the prefix that is reserved for encrypted content")

// Error describes the reason.
func (e Error) Error() string {
	switch e {
	case ErrNoKey:
		return "the content is encrypted with a key that is not configured"
	case ErrTampered:
		return "the encrypted content is corrupt or belongs to another config"
	case ErrMalformed:
		return "the content has the encryption prefix but is malformed"
	default:
		return string(e)
	}
}

// Key is a key-encryption key that the operator supplies.
type Key struct {
	ID     string // letters, digits, "-" and "_"
	Secret []byte // 32 bytes
}

// KeyOf returns a key whose ID is derived from its secret, for settings that specify no ID.
func KeyOf(secret []byte) Key {
	sum := sha256.Sum256(append([]byte("pharos key id\x00"), secret...))
	return Key{ID: hex.EncodeToString(sum[:6]), Secret: secret}
}

// Keyring holds the operator's keys. The first key encrypts, and all keys decrypt. To rotate keys,
// put the new key first, and remove the old key once Reseal has processed every stored value. A nil
// Keyring neither encrypts nor decrypts.
type Keyring struct {
	primaryID   string
	keys        map[string]cipher.AEAD
	decryptOnly bool
}

// NewKeyring validates keys and returns a keyring, or nil if keys is empty. If decryptOnly is set,
// new values are stored as plaintext, which allows turning encryption off.
func NewKeyring(keys []Key, decryptOnly bool) (*Keyring, error) {
	if len(keys) == 0 {
		return nil, nil //nolint:nilnil // a nil keyring is valid
	}
	r := &Keyring{primaryID: keys[0].ID, keys: map[string]cipher.AEAD{}, decryptOnly: decryptOnly}
	for _, k := range keys {
		if k.ID == "" || len(k.ID) > maxKeyIDLength || strings.Trim(k.ID, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_") != "" {
			return nil, fmt.Errorf("invalid encryption key ID %.64q: expected up to %d letters, digits, hyphens or underscores", k.ID, maxKeyIDLength)
		}
		if len(k.Secret) != 32 {
			return nil, fmt.Errorf("encryption key %q is %d bytes long; expected 32", k.ID, len(k.Secret))
		}
		if r.keys[k.ID] != nil {
			return nil, fmt.Errorf("duplicate encryption key (ID %q)", k.ID)
		}
		var err error
		if r.keys[k.ID], err = newGCM(k.Secret); err != nil {
			return nil, err
		}
	}
	return r, nil
}

func newGCM(key []byte) (cipher.AEAD, error) {
	block, err := aes.NewCipher(key)
	if err != nil {
		return nil, err
	}
	return cipher.NewGCMWithRandomNonce(block)
}

// Seals reports whether the keyring encrypts new values.
func (k *Keyring) Seals() bool { return k != nil && !k.decryptOnly }

// First returns the ID of the key that encrypts new values, or "" if encryption is off.
func (k *Keyring) First() string {
	if !k.Seals() {
		return ""
	}
	return k.primaryID
}

// Seal encrypts plaintext with name as associated data. Call it only if Seals returns true.
func (k *Keyring) Seal(name, plaintext []byte) (string, error) {
	dataKey := make([]byte, 32)
	rand.Read(dataKey) // never fails
	aead, err := newGCM(dataKey)
	if err != nil {
		return "", err
	}
	enc := base64.RawStdEncoding
	return Prefix + k.primaryID + ":" + enc.EncodeToString(k.keys[k.primaryID].Seal(nil, nil, dataKey, name)) + //nolint:gosec // the cipher generates its own nonce
		":" + enc.EncodeToString(aead.Seal(nil, nil, plaintext, name)), nil //nolint:gosec // the cipher generates its own nonce
}

// Open decrypts a value that Seal returned for the same name. Every error is or wraps an [Error].
func (k *Keyring) Open(name []byte, sealed string) ([]byte, error) {
	dataKey, ciphertext, err := k.unwrap(name, sealed)
	if err != nil {
		return nil, err
	}
	body, err := base64.RawStdEncoding.DecodeString(ciphertext)
	if err != nil {
		return nil, ErrMalformed
	}
	aead, err := newGCM(dataKey)
	if err != nil {
		return nil, ErrTampered
	}
	plain, err := aead.Open(nil, nil, body, name)
	if err != nil {
		return nil, ErrTampered
	}
	return plain, nil
}

// unwrap returns the decrypted data key of a value, and its ciphertext in Base64.
func (k *Keyring) unwrap(name []byte, sealed string) (dataKey []byte, ciphertext string, err error) {
	rest, ok := strings.CutPrefix(sealed, Prefix)
	parts := strings.Split(rest, ":")
	if !ok || len(parts) != 3 {
		return nil, "", ErrMalformed
	}
	if k == nil || k.keys[parts[0]] == nil {
		return nil, "", fmt.Errorf("%w: %.64q", ErrNoKey, parts[0])
	}
	wrapped, err := base64.RawStdEncoding.DecodeString(parts[1])
	if err != nil {
		return nil, "", ErrMalformed
	}
	if dataKey, err = k.keys[parts[0]].Open(nil, nil, wrapped, name); err != nil {
		return nil, "", ErrTampered
	}
	return dataKey, parts[2], nil
}

// Reseal converts a stored value, encrypted or not, to the form that the keyring now uses. For a
// value under an older key, it rewraps only the data key. same reports that the value is unchanged.
func (k *Keyring) Reseal(name []byte, stored string) (resealed string, same bool, err error) {
	sealed := strings.HasPrefix(stored, Prefix)
	switch {
	case !sealed && !k.Seals(), k.Seals() && strings.HasPrefix(stored, Prefix+k.primaryID+":"):
		return stored, true, nil
	case !sealed:
		resealed, err = k.Seal(name, []byte(stored))
		return resealed, false, err
	case !k.Seals():
		text, err := k.Open(name, stored)
		if strings.HasPrefix(string(text), Prefix) { // as plaintext, it would be mistaken for ciphertext
			return stored, true, errReservedPrefix
		}
		return string(text), false, err
	}
	dataKey, text, err := k.unwrap(name, stored)
	if err != nil {
		return stored, true, err
	}
	wrapped := k.keys[k.primaryID].Seal(nil, nil, dataKey, name) //nolint:gosec // the cipher generates its own nonce
	return Prefix + k.primaryID + ":" + base64.RawStdEncoding.EncodeToString(wrapped) + ":" + text, false, nil
}

// Head is the number of leading bytes of a stored value that [Size] needs.
const Head = len(Prefix) + maxKeyIDLength + 1

// Size returns the plaintext size of a stored value, encrypted or not, given its length n and its
// first Head bytes.
func Size(n int, head string) int {
	rest, ok := strings.CutPrefix(head, Prefix)
	id, _, ended := strings.Cut(rest, ":")
	if !ok || !ended {
		return n
	}
	const overhead = 12 + 16 // GCM nonce and tag
	enc := base64.RawStdEncoding
	n -= len(Prefix) + len(id) + 1 + enc.EncodedLen(32+overhead) + 1
	return max(enc.DecodedLen(max(n, 0))-overhead, 0)
}
