package seal_test

import (
	"bytes"
	"errors"
	"strings"
	"testing"

	"github.com/pharos-registry/pharos/persistence/seal"
)

func newKeyring(t *testing.T, plain bool, ids ...string) *seal.Keyring {
	t.Helper()
	var keys []seal.Key
	for _, id := range ids {
		keys = append(keys, seal.Key{ID: id, Secret: bytes.Repeat([]byte(id[:1]), 32)})
	}
	r, err := seal.NewKeyring(keys, plain)
	if err != nil {
		t.Fatal(err)
	}
	return r
}

func TestOpen(t *testing.T) {
	name, text := []byte("a"), "a secret"
	sealed, err := newKeyring(t, false, "old").Seal(name, []byte(text))
	if err != nil || strings.Contains(sealed, text) || seal.Size(len(sealed), sealed[:min(seal.Head, len(sealed))]) != len(text) {
		t.Fatal(sealed, err)
	}
	for _, tt := range []struct {
		what   string
		ring   *seal.Keyring
		name   string
		sealed string
		want   error
	}{
		{"the same key", newKeyring(t, false, "old"), "a", sealed, nil},
		{"an older key", newKeyring(t, false, "new", "old"), "a", sealed, nil},
		{"a ring that seals nothing", newKeyring(t, true, "old"), "a", sealed, nil},
		{"no ring", nil, "a", sealed, seal.ErrNoKey},
		{"another key", newKeyring(t, false, "new"), "a", sealed, seal.ErrNoKey},
		{"another name", newKeyring(t, false, "old"), "b", sealed, seal.ErrTampered},
		{"a plain text", newKeyring(t, false, "old"), "a", text, seal.ErrMalformed},
		{"cut", newKeyring(t, false, "old"), "a", sealed[:strings.LastIndex(sealed, ":")], seal.ErrMalformed},
	} {
		got, err := tt.ring.Open([]byte(tt.name), tt.sealed)
		if !errors.Is(err, tt.want) || (err == nil && string(got) != text) {
			t.Errorf("%s: %q, %v", tt.what, got, err)
		}
	}
}

func TestReseal(t *testing.T) {
	name := []byte("a")
	stored := "a secret"
	for _, tt := range []struct {
		what  string
		ring  *seal.Keyring
		same  bool
		first string // expected prefix of the result
	}{
		{"no ring", nil, true, "a secret"},
		{"a first key", newKeyring(t, false, "old"), false, seal.Prefix + "old:"},
		{"the same key", newKeyring(t, false, "old"), true, seal.Prefix + "old:"},
		{"a newer key", newKeyring(t, false, "new", "old"), false, seal.Prefix + "new:"},
		{"back to plain text", newKeyring(t, true, "new"), false, "a secret"},
	} {
		now, same, err := tt.ring.Reseal(name, stored)
		if err != nil || same != tt.same || same != (now == stored) || !strings.HasPrefix(now, tt.first) {
			t.Errorf("%s: %q, %v, %v", tt.what, now, same, err)
		}
		stored = now
	}
}

func TestNewKeyringRejectsInvalidKeys(t *testing.T) {
	good := bytes.Repeat([]byte("x"), 32)
	for name, keys := range map[string][]seal.Key{
		"short": {{ID: "a", Secret: good[1:]}},
		"no id": {{Secret: good}},
		"colon": {{ID: "a:b", Secret: good}},
		"twice": {{ID: "a", Secret: good}, {ID: "a", Secret: good}},
	} {
		if _, err := seal.NewKeyring(keys, false); err == nil || strings.Contains(err.Error(), "xxx") {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestCorruptValue(t *testing.T) {
	name, ring := []byte("a"), newKeyring(t, false, "old")
	split := func() []string {
		sealed, err := ring.Seal(name, []byte("a secret"))
		if err != nil {
			t.Fatal(err)
		}
		return strings.Split(strings.TrimPrefix(sealed, seal.Prefix), ":")
	}
	parts, other := split(), split()
	for _, tt := range []struct {
		name, dataKey, ciphertext string
		want                      error
		message                   string
	}{
		{"data key is not Base64", "!", parts[2], seal.ErrMalformed, "malformed"},
		{"ciphertext is not Base64", parts[1], "!", seal.ErrMalformed, "malformed"},
		{"empty data key", "", parts[2], seal.ErrTampered, "corrupt"},
		{"empty ciphertext", parts[1], "", seal.ErrTampered, "corrupt"},
		{"ciphertext of another value", parts[1], other[2], seal.ErrTampered, "corrupt"},
	} {
		got, err := ring.Open(name, seal.Prefix+"old:"+tt.dataKey+":"+tt.ciphertext)
		if got != nil || !errors.Is(err, tt.want) || !strings.Contains(err.Error(), tt.message) {
			t.Errorf("%s: got %q and error %v, want %v", tt.name, got, err, tt.want)
		}
	}
}

func TestResealReportsMissingKey(t *testing.T) {
	sealed, err := newKeyring(t, false, "old").Seal([]byte("a"), []byte("a secret"))
	if err != nil {
		t.Fatal(err)
	}
	for name, ring := range map[string]*seal.Keyring{"rotation": newKeyring(t, false, "new"), "decryption": newKeyring(t, true, "new"), "no keyring": nil} {
		if _, _, err := ring.Reseal([]byte("a"), sealed); !errors.Is(err, seal.ErrNoKey) || !strings.Contains(err.Error(), `not configured: "old"`) {
			t.Errorf("%s: got %v, want ErrNoKey with the key ID", name, err)
		}
	}
}
