// Package keyhistory records which key signs a server's login tokens, and decides what happens to the
// tokens of the previous key.
//
// If a cluster secret replaces the generated key, that key is retired: its tokens are accepted for
// one more token lifetime. Any other change of the key ends this grace period. A retired key keeps
// its entry without the secret afterward, so that a node that missed the end cannot revive the key.
//
// A rotation replaces the key without a grace period: the old key is accepted for as long as the settings
// contain it. The history stores only its digest. See rotation.go.
package keyhistory

import (
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/pharos-registry/pharos/persistence/atomicfile"
	"github.com/pharos-registry/pharos/service/auth"
)

// Source is the origin of a signing key.
type Source string

// The sources of a signing key.
const (
	Generated  Source = "generated"      // a file in the data directory
	Derived    Source = "cluster secret" // or the server identity that replaces it
	Configured Source = "token secret"
)

// Change is the effect of a startup on the current tokens.
type Change int

// The effects of a startup.
const (
	None      Change = iota
	Retired          // the generated key's grace period begins
	Displaced        // a token secret replaces the generated key
	Replaced         // a secret was changed or removed
	Unknown          // a generated key exists, but the history does not say whether it was in use
	// PartlyRetired is like Retired, but only for the tokens that were issued since the last start.
	PartlyRetired
	Rotating   // the key in use becomes the old key, which stays accepted
	OldRemoved // the old key of a rotation is no longer accepted
)

// Startup describes a starting server and its data directory.
type Startup struct {
	Source   Source
	Secret   string        // the signing key; ignored if Source is Generated
	Lifetime time.Duration // of a token

	Old     *OldKey // nil unless a rotation replaces the key
	Cluster bool    // other nodes must accept the tokens of this server

	Generated   string    // the generated key, or "" if there is none
	GeneratedAt time.Time // when the generated key was stored
	LastStart   time.Time // zero if unknown
	Converts    bool      // the server starts as a cluster node, on a directory that no cluster node has used
}

// Keys is the part of a History that the nodes exchange.
type Keys struct {
	Current string                     `json:"current,omitempty"` // the digest of the signing key, unless it is generated
	Retired map[string]auth.RetiredKey `json:"retired,omitempty"` // by digest; a zero value marks a key that is no longer accepted
}

// record is the content of the file.
type record struct {
	Source Source `json:"source"`
	Keys
	Synced bool `json:"synced,omitempty"`

	Old      string    `json:"old,omitempty"`      // the digest of the old key of a rotation, if it is known
	SignsOld bool      `json:"signsOld,omitempty"` // some node may not accept the current key yet
	Switched time.Time `json:"switched,omitzero"`  // when the old key stopped signing
}

// History is the state of one server. It is safe for concurrent use.
type History struct {
	file   string
	change Change
	secret string        // the current key, unless it is generated
	old    *OldKey       // nil unless a rotation replaces the key
	saving chan struct{} // a semaphore for Save, which guards saved
	saved  string        // the content of the file

	mu        sync.Mutex // guards the following fields
	record    record
	generated string // the generated key, or "" while it is unknown
	signer    *auth.Signer
}

// Digest identifies a secret to other nodes and in the history. It returns "" for an empty secret.
func Digest(secret string) string {
	if secret == "" {
		return ""
	}
	sum := sha256.Sum256([]byte("pharos token key digest 1\n" + secret))
	return hex.EncodeToString(sum[:16])
}

// Load reads the history in file, and applies a startup to it in memory. An unreadable file grants no
// grace period.
func Load(file string, s *Startup) *History {
	h := &History{
		file: file, secret: s.Secret, old: s.Old, generated: s.Generated, saving: make(chan struct{}, 1),
		record: record{Source: s.Source, Keys: Keys{Retired: map[string]auth.RetiredKey{}}},
	}
	b, err := os.ReadFile(file) //nolint:gosec // the file is in the configured data directory
	h.saved = string(b)
	var last record
	if err == nil {
		err = json.Unmarshal(b, &last)
	}
	if last.SignsOld { // the key that was in use decides what happens to the tokens
		last.Current, last.Old = last.Old, ""
	}
	switch {
	case s.Source == Generated:
		if last.Current != "" && last.Current != Digest(s.Generated) {
			h.change = Replaced
		}
		return h
	case err != nil:
		h.startUnrecorded(s, errors.Is(err, fs.ErrNotExist))
	case last.Source == Generated:
		h.leaveGenerated(s)
	default:
		h.keepSecret(s, &last)
	}
	h.record.Current = Digest(s.Secret)
	h.applyRotation(s, &last)
	h.record.eraseExpired()
	return h
}

// startUnrecorded handles a directory without a usable history. A generated key may exist without being in
// use, because an earlier release left it in place when a secret displaced it. The key therefore gets a grace
// period only if the server is being converted to a cluster node. Even then, the key may not have been in use
// before the last start, so only the tokens that were issued since then are accepted.
func (h *History) startUnrecorded(s *Startup, isMissing bool) {
	switch {
	case s.Generated == "": // there is no key to retire
	case isMissing && s.Converts && s.Source == Derived && !s.LastStart.IsZero():
		var from time.Time // stays zero if all of the key's tokens date from the last run
		if s.GeneratedAt.Before(s.LastStart) {
			from = s.LastStart
		}
		h.retire(s, from)
	default:
		h.displace(s, Unknown)
	}
}

// leaveGenerated handles a server that signed with the generated key until this startup.
func (h *History) leaveGenerated(s *Startup) {
	switch {
	case s.Generated == "": // there is no key to retire
	case s.Source == Derived:
		h.retire(s, time.Time{})
	default:
		h.displace(s, Displaced)
	}
}

// keepSecret handles a server that signed with a secret before this startup too. If the secret or its source
// has changed, all grace periods end.
func (h *History) keepSecret(s *Startup, last *record) {
	maps.Copy(h.record.Retired, last.Retired)
	if last.Source == s.Source && last.Current == Digest(s.Secret) {
		h.record.Synced = last.Synced
		return
	}
	if last.Current != Digest(s.Secret) {
		h.change = Replaced
	}
	for id := range h.record.Retired {
		h.record.Retired[id] = auth.RetiredKey{}
	}
}

// retire starts the grace period of the generated key. Unless from is zero, tokens that were issued before
// from are rejected.
func (h *History) retire(s *Startup, from time.Time) {
	h.change = Retired
	if !from.IsZero() {
		h.change = PartlyRetired
	}
	h.record.Retired[Digest(s.Generated)] = auth.RetiredKey{Secret: s.Generated, From: from, Until: time.Now().Add(s.Lifetime).Round(0)}
}

// displace records the generated key without a grace period. It reports no change if the new secret equals
// that key, because the tokens then stay valid.
func (h *History) displace(s *Startup, change Change) {
	if s.Secret != s.Generated {
		h.change = change
	}
	h.record.Retired[Digest(s.Generated)] = auth.RetiredKey{}
}

// eraseExpired removes the secrets whose grace period has ended.
func (r *record) eraseExpired() {
	for id, k := range r.Retired {
		if !time.Now().Before(k.Until) {
			r.Retired[id] = auth.RetiredKey{}
		}
	}
}

// Change returns the effect of the startup.
func (h *History) Change() Change { return h.change }

// Source returns the origin of the signing key.
func (h *History) Source() Source { return h.record.Source }

// Attach gives signer its keys, and updates them after each later change.
func (h *History) Attach(signer *auth.Signer) error {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.signer = signer
	return h.updateSigner()
}

// UsesGenerated reports whether the current key or the old key is the generated key.
func (h *History) UsesGenerated() bool {
	return h.record.Source == Generated || (h.old != nil && h.old.Generated)
}

// SetGenerated supplies the generated key, after this server has created it or received it from another node.
func (h *History) SetGenerated(secret string) error {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.generated = secret
	h.record.Old = Digest(h.oldSecret())
	return h.updateSigner()
}

// currentSecret returns the current key, or "" if it is not known yet. h.mu must be held.
func (h *History) currentSecret() string {
	if h.record.Source == Generated {
		return h.generated
	}
	return h.secret
}

// updateSigner applies the keys to the signer, if there is one. h.mu must be held.
func (h *History) updateSigner() error {
	if h.signer == nil {
		return nil
	}
	accepted := slices.Collect(maps.Values(h.record.Retired))
	if h.old != nil { // both are listed, so that neither is rejected while the signing key changes
		accepted = append(accepted, auth.RetiredKey{Secret: h.secret, Configured: true}, auth.RetiredKey{Secret: h.oldSecret(), Configured: true})
	}
	h.signer.SetRetired(accepted)
	if secret := h.signingSecret(); secret != "" {
		return h.signer.SetSecret(secret)
	}
	return nil
}

// Keys returns the keys for another node.
func (h *History) Keys() Keys {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.record.eraseExpired()
	return Keys{Current: h.record.Current, Retired: maps.Clone(h.record.Retired)}
}

// Merge adopts the retired keys of a node that signs with the same key, and reports whether anything
// changed. The earlier deadline of a key wins. During a rotation, no grace period is adopted,
// because the other node may have authenticated with the old secret.
func (h *History) Merge(other Keys) (changed bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if other.Current != h.record.Current {
		return false
	}
	for id, k := range other.Retired {
		if h.old != nil {
			k = auth.RetiredKey{}
		}
		own, known := h.record.Retired[id]
		if !known || k.Until.Before(own.Until) {
			h.record.Retired[id], changed = k, true
		}
	}
	if changed {
		h.record.eraseExpired()
		_ = h.updateSigner() // the signing key has not changed
	}
	return changed
}

// IsSynced reports whether MarkSynced has been called since the signing key last changed.
func (h *History) IsSynced() bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.record.Synced
}

// MarkSynced records that this node has the retired keys of the other nodes.
func (h *History) MarkSynced() {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.record.Synced = true
}

// Save stores the history if it has changed. The caller must hold the data directory's lock.
func (h *History) Save() error {
	h.saving <- struct{}{}
	defer func() { <-h.saving }()
	h.mu.Lock()
	b, err := json.Marshal(h.record)
	h.mu.Unlock()
	if err != nil || string(b) == h.saved {
		return err
	}
	h.saved = string(b) // after a failure, only the next change causes another attempt
	err = os.MkdirAll(filepath.Dir(h.file), 0o700)
	if err != nil {
		return err
	}
	return atomicfile.Write(h.file, b)
}
