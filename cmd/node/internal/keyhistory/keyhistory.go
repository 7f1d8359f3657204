// Package keyhistory records which key signs a server's login tokens, and decides what happens to the
// tokens of the previous key.
//
// If a cluster secret replaces the generated key, that key is retired: its tokens are accepted for
// one more token lifetime. Any other change of the key ends this grace period. A retired key keeps
// its entry without the secret afterward, so that a node that missed the end cannot revive the key.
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
)

// Startup describes a starting server and its data directory.
type Startup struct {
	Source   Source
	Secret   string        // the signing key; ignored if Source is Generated
	Lifetime time.Duration // of a token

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
}

// History is the state of one server. It is safe for concurrent use, except for Save.
type History struct {
	file   string
	change Change
	saved  string // the content of the file

	mu     sync.Mutex // guards the following fields
	record record
	signer *auth.Signer
}

func digest(secret string) string {
	sum := sha256.Sum256([]byte("pharos token key digest 1\n" + secret))
	return hex.EncodeToString(sum[:16])
}

// Load reads the history in file, and applies a startup to it in memory. An unreadable file grants no
// grace period.
func Load(file string, s *Startup) *History {
	h := &History{file: file, record: record{Source: s.Source, Keys: Keys{Retired: map[string]auth.RetiredKey{}}}}
	b, err := os.ReadFile(file) //nolint:gosec // the file is in the configured data directory
	h.saved = string(b)
	var last record
	if err == nil {
		err = json.Unmarshal(b, &last)
	}
	switch {
	case s.Source == Generated:
		if last.Current != "" && last.Current != digest(s.Generated) {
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
	h.record.Current = digest(s.Secret)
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
	if last.Source == s.Source && last.Current == digest(s.Secret) {
		h.record.Synced = last.Synced
		return
	}
	if last.Current != digest(s.Secret) {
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
	h.record.Retired[digest(s.Generated)] = auth.RetiredKey{Secret: s.Generated, From: from, Until: time.Now().Add(s.Lifetime).Round(0)}
}

// displace records the generated key without a grace period. It reports no change if the new secret equals
// that key, because the tokens then stay valid.
func (h *History) displace(s *Startup, change Change) {
	if s.Secret != s.Generated {
		h.change = change
	}
	h.record.Retired[digest(s.Generated)] = auth.RetiredKey{}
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

// Attach makes signer accept the retired keys, including those that Merge adds later.
func (h *History) Attach(signer *auth.Signer) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.signer = signer
	signer.SetRetired(slices.Collect(maps.Values(h.record.Retired)))
}

// Keys returns the keys for another node.
func (h *History) Keys() Keys {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.record.eraseExpired()
	return Keys{Current: h.record.Current, Retired: maps.Clone(h.record.Retired)}
}

// Merge adopts the retired keys of a node that signs with the same key, and reports whether anything
// changed. The earlier deadline of a key wins. Call Attach first.
func (h *History) Merge(other Keys) (changed bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if other.Current != h.record.Current {
		return false
	}
	for id, k := range other.Retired {
		own, known := h.record.Retired[id]
		if !known || k.Until.Before(own.Until) {
			h.record.Retired[id], changed = k, true
		}
	}
	if changed {
		h.record.eraseExpired()
		h.signer.SetRetired(slices.Collect(maps.Values(h.record.Retired)))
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
