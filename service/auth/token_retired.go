package auth

import (
	"math"
	"slices"
	"time"
)

// RetiredKey is a former signing key. It signs nothing, but its tokens and console sessions are
// still accepted for a limited time.
type RetiredKey struct {
	Secret string    `json:"secret,omitempty"`
	From   time.Time `json:"from,omitzero"` // tokens and sessions that were issued earlier are rejected
	Until  time.Time `json:"until"`

	// Configured marks a key of a rotation. It has no deadline, because it ends with its setting.
	Configured bool `json:"-"`
}

// SetRetired replaces the retired keys. It skips a key that SetSecret would reject, because that key
// has signed nothing.
func (s *Signer) SetRetired(keys []RetiredKey) {
	var all []*signingKey
	for _, r := range keys {
		k, err := newSigningKey(r.Secret)
		if err == nil {
			k.from, k.until = r.From, r.Until
			if r.Configured {
				k.until = time.Unix(math.MaxUint32, 0)
			}
			all = append(all, k)
		}
	}
	s.retired.Store(&all)
}

// retiredKeys returns the retired keys whose deadline has not passed.
func (s *Signer) retiredKeys() []*signingKey {
	all := s.retired.Load()
	if all == nil {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(*all), func(k *signingKey) bool { return !time.Now().Before(k.until) })
}

// accepts reports whether a token that k has verified is still valid without another verification.
func (s *Signer) accepts(k *signingKey) bool {
	if k == s.key.Load() {
		return true
	}
	all := s.retired.Load()
	return all != nil && slices.Contains(*all, k) && time.Now().Before(k.until)
}
