package auth

import (
	"errors"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/pharos-registry/pharos/service"
)

// The test vectors come from real Nacos servers, with subject nacos and expiry 1700000000.
func TestTokenVectors(t *testing.T) {
	t.Parallel()
	expiry := time.Unix(1700000000, 0)
	for secret, want := range map[string]string{
		"VGhpc0lzTXlDdXN0b21TZWNyZXRLZXkwMTIzNDU2Nzg=":                          "eyJhbGciOiJIUzI1NiJ9.eyJzdWIiOiJuYWNvcyIsImV4cCI6MTcwMDAwMDAwMH0.dDekJ5JWHewJzbpBo_SiTvI6x6plFi4fjuKdVc49lOE",
		"SecretKey012345678901234567890123456789012345678901234567890123456789": "eyJhbGciOiJIUzM4NCJ9.eyJzdWIiOiJuYWNvcyIsImV4cCI6MTcwMDAwMDAwMH0.wDceLr_z4POdTcPS_d9P_8bVaMGrEelsCObKm9g8TpqIKOfaP961_-3Ksv6OLsPU",
		"MDEyMzQ1Njc4OWFiY2RlZjAxMjM0NTY3ODlhYmNkZWYwMTIzNDU2Nzg5YWJjZGVmMDEyMzQ1Njc4OWFiY2RlZg==": "eyJhbGciOiJIUzUxMiJ9." +
			"eyJzdWIiOiJuYWNvcyIsImV4cCI6MTcwMDAwMDAwMH0.bd4zjsTPE67AopHPl3zRxK7q6Kc7ozzJG1TXnllvlCF-oZUxE7ofTyGNDSGnEOQ6sHABR9vHmRNe_Rp4Z3oBdg",
	} {
		s, err := NewSigner(secret, time.Hour)
		if err != nil {
			t.Fatal(err)
		}
		got, err := s.Sign("nacos", expiry.Add(-time.Hour))
		if err != nil || got != want {
			t.Errorf("%s: %s, %v, want %s", secret, got, err, want)
		}
		tok, err := s.Verify(want)
		if err != nil || tok.User != "nacos" || !tok.Expires.Equal(expiry) || !tok.isValidAt(expiry) || tok.isValidAt(expiry.Add(time.Second)) {
			t.Errorf("%s: %+v, %v", secret, tok, err)
		}
	}
}

func TestInvalidTokensAreRejected(t *testing.T) {
	t.Parallel()
	s := newTestSigner(t)
	good, err := s.Sign("nacos", time.Now())
	if err != nil {
		t.Fatal(err)
	}
	part := strings.Split(good, ".")
	for name, c := range map[string]struct{ token, want string }{
		"empty":           {"", msgTokenInvalid},
		"two parts":       {part[0] + "." + part[1], msgTokenInvalid},
		"no algorithm":    {"eyJhbGciOiJub25lIn0." + part[1] + ".", msgBadAlgorithm},
		"with typ":        {"eyJhbGciOiJIUzI1NiIsInR5cCI6IkpXVCJ9." + part[1] + "." + part[2], msgBadAlgorithm},
		"other payload":   {part[0] + ".eyJzdWIiOiJvdGhlciIsImV4cCI6OTk5OTk5OTk5OX0." + part[2], msgBadSignature},
		"other signature": {part[0] + "." + part[1] + ".AAAA" + part[2][4:], msgBadSignature},
		"cut signature":   {good[:len(good)-3], msgBadSignature},
		"cut in a byte":   {good[:len(good)-6], msgTokenInvalid}, // leaves one character in the last Base64 group
		"too long":        {strings.Repeat("a", maxTokenLength) + good, msgTokenInvalid},
	} {
		if _, err := s.Verify(c.token); err == nil || service.CodeOf(err) != service.Unauthorized || !strings.HasPrefix(err.Error(), c.want) {
			t.Errorf("%s: %v, want %s", name, err, c.want)
		}
	}
	if _, err := NewSigner("c2hvcnQ=", time.Hour); !errors.Is(err, ErrWeakKey) {
		t.Errorf("a short key: %v", err)
	}
}

func newTestSigner(tb testing.TB) *Signer {
	tb.Helper()
	s, err := NewSigner("MDEyMzQ1Njc4OWFiY2RlZjAxMjM0NTY3ODlhYmNkZWY=", 5*time.Hour)
	if err != nil {
		tb.Fatal(err)
	}
	return s
}

func FuzzVerify(f *testing.F) {
	s := newTestSigner(f)
	good, err := s.Sign("nacos", time.Now())
	if err != nil {
		f.Fatal(err)
	}
	f.Add(good)
	f.Add("a.b.c")
	f.Fuzz(func(t *testing.T, token string) {
		if tok, err := s.Verify(token); err == nil && token != good && tok.User == "nacos" {
			t.Errorf("a forged token passes: %q", token)
		}
	})
}

func TestSecretFile(t *testing.T) {
	t.Parallel()
	path := filepath.Join(t.TempDir(), "secrets", "token.key")
	a, err := SecretFile(path)
	if err != nil {
		t.Fatal(err)
	}
	b, err := SecretFile(path)
	if err != nil || a != b {
		t.Errorf("%q, then %q, %v", a, b, err)
	}
	if _, err := NewSigner(a, time.Hour); err != nil {
		t.Error(err)
	}
	for _, known := range knownSecrets() {
		if err := CheckSecret(known); !errors.Is(err, ErrKnownSecret) {
			t.Errorf("%s: %v", known, err)
		}
	}
	want := "nacos.core.auth.plugin.nacos.token.secret.key: the token secret must be a Base64-encoded key of at least 32 bytes: character 4 is not valid Base64; leave it empty to generate a secret automatically"
	if err := CheckSecret("not*base64"); err == nil || err.Error() != want {
		t.Errorf("no Base64: %v", err)
	}
}

// Nodes with the same cluster secret derive the same signing key, and other clusters derive a
// different key.
func TestDerivedSecret(t *testing.T) {
	t.Parallel()
	derive := func(cluster string) *Signer {
		secret, err := DerivedSecret(cluster)
		if err != nil {
			t.Fatal(err)
		}
		s, err := NewSigner(secret, time.Hour)
		if err != nil {
			t.Fatal(err)
		}
		return s
	}
	token, err := derive("of this cluster").Sign("u", time.Now())
	if err != nil {
		t.Fatal(err)
	}
	if _, err := derive("of this cluster").Verify(token); err != nil {
		t.Errorf("on another node of the cluster: %v", err)
	}
	if _, err := derive("of another one").Verify(token); err == nil {
		t.Error("a token of another cluster passes")
	}
}
