package auth

import (
	"crypto/hkdf"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"fmt"
	"io/fs"
	"math/big"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// secretBytes is the length of a generated secret, which is enough for HS512.
const secretBytes = 64

// ErrKnownSecret is returned for a secret that is publicly known as a default or an example.
var ErrKnownSecret = errors.New("the secret is publicly known")

// knownSecrets returns the token secrets that Nacos has shipped or documented. Anyone could forge
// tokens with them.
func knownSecrets() []string {
	return []string{
		"SecretKey012345678901234567890123456789012345678901234567890123456789",
		"SecretKey01234567890123456789012345345678999987654901234567890123456789",
		"VGhpc0lzTXlDdXN0b21TZWNyZXRLZXkwMTIzNDU2Nzg=",
		"VGhpc0lzTXlDdXN0b21TZWNyZXRLZXkwMTIzNDU2Nzg5MDEyMzQ1Njc4OTAxMjM0NTY3ODkwMTIzNDU2Nzg5MDEyMzQ1Njc4OTAxMjM0NTY3ODk=",
		"U2VjcmV0S2V5MDEyMzQ1Njc4OTAxMjM0NTY3ODkwMTIzNDU2Nzg5MDEyMzQ1Njc4OTAxMjM0NTY3ODkwMTIzNDU2Nzg5",
	}
}

// knownIdentities returns the server identity keys and values that have been shipped or documented.
func knownIdentities() [][2]string {
	return [][2]string{
		{"serverIdentity", "security"},
		{"nacos", "nacos"},
		{"example", "example"},
		{"test", "test"},
		{"nacosAuthKey", "nacosSecurtyValue"},
		{"authKey", "nacosSecurty"},
		{"key", "value"},
	}
}

// placeholderSecrets returns values that documentation commonly uses as example secrets.
func placeholderSecrets() []string {
	return []string{
		"changeit", "changeme", "change-me", "password", "12345678", "123456789", "1234567890", "nacosnacos", "nacos-secret",
		"pharos-secret", "pharos-cluster-secret", "cluster-secret", "mysecret", "my-secret", "your-secret", "secretkey", "secret-key",
	}
}

// CheckClusterSecret rejects a cluster secret that equals any publicly known secret or placeholder.
func CheckClusterSecret(secret string) error {
	known := append(knownSecrets(), placeholderSecrets()...)
	for _, k := range knownIdentities() {
		known = append(known, k[1])
	}
	for _, k := range known {
		if strings.EqualFold(secret, k) {
			return ErrKnownSecret
		}
	}
	return nil
}

// CheckSecret rejects a token secret that is not Base64 or is publicly known.
func CheckSecret(secret string) error {
	key, err := decodeSecret(secret)
	if err != nil {
		return fmt.Errorf("nacos.core.auth.plugin.nacos.token.secret.key: %w; leave it empty to generate a secret automatically", err)
	}
	for _, k := range knownSecrets() {
		if known, err := decodeSecret(k); err == nil && slices.Equal(known, key) {
			return fmt.Errorf("nacos.core.auth.plugin.nacos.token.secret.key: %w; leave it empty to generate a secret automatically, or set it to the output of: openssl rand -base64 64", ErrKnownSecret)
		}
	}
	return nil
}

// CheckIdentity rejects a server identity that is publicly known, or has only a key or only a
// value.
func CheckIdentity(key, value string) error {
	for _, k := range knownIdentities() {
		if strings.EqualFold(key, k[0]) && value == k[1] {
			return fmt.Errorf("nacos.core.auth.server.identity: %w; leave both .key and .value empty, or set .value to your own secret", ErrKnownSecret)
		}
	}
	if (key == "") != (value == "") {
		return errors.New("nacos.core.auth.server.identity.key and nacos.core.auth.server.identity.value must be set together; set both or neither")
	}
	return nil
}

// DerivedSecret derives the token secret from the cluster secret with HKDF (RFC 5869), so that all
// nodes sign with the same key without a further setting.
func DerivedSecret(cluster string) (string, error) {
	key, err := hkdf.Key(sha256.New, []byte(cluster), nil, "pharos token key 1", secretBytes)
	return base64.StdEncoding.EncodeToString(key), err
}

// SecretFile returns the secret stored at path. If the file does not exist, SecretFile creates it
// with a random secret and mode 0600.
func SecretFile(path string) (string, error) {
	b, err := os.ReadFile(path) //nolint:gosec // the path is under the configured data directory
	if err == nil {
		return strings.TrimSpace(string(b)), restrictToOwner(path)
	}
	if !errors.Is(err, fs.ErrNotExist) {
		return "", err
	}
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		return "", err
	}
	raw := make([]byte, secretBytes)
	_, _ = rand.Read(raw) // never fails (crypto/rand)
	s := base64.StdEncoding.EncodeToString(raw)
	// Linking a temporary file is atomic, so two concurrent startups end up with the same secret.
	tmp, err := os.CreateTemp(filepath.Dir(path), ".secret-*") // mode 0600
	if err != nil {
		return "", err
	}
	defer func() { _ = os.Remove(tmp.Name()) }()
	_, err = tmp.WriteString(s + "\n")
	if err = errors.Join(err, tmp.Sync(), tmp.Close()); err != nil {
		return "", err
	}
	if err := os.Link(tmp.Name(), path); errors.Is(err, fs.ErrExist) {
		return SecretFile(path)
	} else if err != nil {
		return "", err
	}
	return s, nil
}

// restrictToOwner sets a file's mode to 0600 if it is more permissive.
func restrictToOwner(path string) error {
	const owner = 0o600
	info, err := os.Stat(path)
	if err != nil || info.Mode().Perm()&^owner == 0 {
		return err
	}
	return os.Chmod(path, owner)
}

// generatedPasswordLength is the length of a generated password. The eight characters that Nacos
// uses are too few.
const generatedPasswordLength = 16

// randomPassword returns a password with at least one lowercase letter, uppercase letter, digit and
// symbol, as in Nacos.
func randomPassword() string {
	kinds := []string{"abcdefghijklmnopqrstuvwxyz", "ABCDEFGHIJKLMNOPQRSTUVWXYZ", "0123456789", "!@#$%&"}
	all := strings.Join(kinds, "")
	b := make([]byte, 0, generatedPasswordLength)
	for _, k := range kinds {
		b = append(b, k[randomIntn(len(k))])
	}
	for len(b) < cap(b) {
		b = append(b, all[randomIntn(len(all))])
	}
	for i := len(b) - 1; i > 0; i-- {
		j := randomIntn(i + 1)
		b[i], b[j] = b[j], b[i]
	}
	return string(b)
}

// OneTimeCode returns a random setup code for the log at first startup. It has about 59 bits and is
// easy to type.
func OneTimeCode() string {
	const digits = "abcdefghjkmnpqrstuvwxyz23456789"
	b := make([]byte, 12)
	for i := range b {
		b[i] = digits[randomIntn(len(digits))]
	}
	return string(b[:4]) + "-" + string(b[4:8]) + "-" + string(b[8:])
}

func randomIntn(n int) int {
	i, err := rand.Int(rand.Reader, big.NewInt(int64(n)))
	if err != nil { // crypto/rand does not fail
		return 0
	}
	return int(i.Int64())
}
