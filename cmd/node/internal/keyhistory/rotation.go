package keyhistory

import (
	"time"

	"github.com/pharos-registry/pharos/service/auth"
)

// OldKey is the signing key that a rotation replaces.
type OldKey struct {
	Secret    string // ignored if Generated is true
	Generated bool
}

// oldSecret returns the old key, or "" if there is none or it is not known yet. h.mu must be held.
func (h *History) oldSecret() string {
	switch {
	case h.old == nil:
		return ""
	case h.old.Generated:
		return h.generated
	default:
		return h.old.Secret
	}
}

// signingSecret returns the key that signs new tokens, or "" if it is not known yet. h.mu must be held.
func (h *History) signingSecret() string {
	if h.record.SignsOld {
		return h.oldSecret()
	}
	return h.currentSecret()
}

// applyRotation handles a startup that begins, continues or finishes a rotation.
func (h *History) applyRotation(s *Startup, last *record) {
	r := &h.record
	r.Old = Digest(h.oldSecret())
	inUse := last.Current
	if last.Source == Generated {
		inUse = Digest(s.Generated)
	}
	if inUse == r.Current && last.Old != "" && last.Old != r.Old {
		h.change = OldRemoved
	}
	if s.Old == nil {
		return
	}
	for id := range r.Retired { // a grace period would outlast the old value in the settings
		r.Retired[id] = auth.RetiredKey{}
	}
	switch inUse {
	case r.Current:
		r.Switched = last.Switched
		return
	case r.Old, "":
		h.change = Rotating
	default:
		h.change = Replaced
	}
	r.SignsOld = s.Cluster
	if !s.Cluster {
		r.Switched = time.Now().Round(0)
	}
}

// SetSignsOld selects the key that signs new tokens during a rotation, and reports whether that is a change.
func (h *History) SetSignsOld(signsOld bool) (changed bool, err error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.old == nil || h.record.SignsOld == signsOld {
		return false, nil
	}
	h.record.SignsOld, h.record.Switched = signsOld, time.Time{}
	if !signsOld {
		h.record.Switched = time.Now().Round(0)
	}
	return true, h.updateSigner()
}

// State describes the keys of a server by their digests. The digest of a generated key is empty until the
// server has that key.
type State struct {
	Current  string    `json:"current,omitempty"`
	Old      string    `json:"old,omitempty"`
	SignsOld bool      `json:"signsOld,omitempty"`
	Switched time.Time `json:"-"` // when the old key stopped signing, or zero

	CurrentIsGenerated bool `json:"currentIsGenerated,omitempty"`
	OldIsGenerated     bool `json:"oldIsGenerated,omitempty"`
}

// State returns the server's keys.
func (h *History) State() State {
	h.mu.Lock()
	defer h.mu.Unlock()
	return State{
		Current: Digest(h.currentSecret()), Old: h.record.Old, SignsOld: h.record.SignsOld, Switched: h.record.Switched,
		CurrentIsGenerated: h.record.Source == Generated, OldIsGenerated: h.old != nil && h.old.Generated,
	}
}
