package rpc

import (
	"slices"
	"strings"
	"sync/atomic"
)

// maxTokens limits the named tokens of one connection; an SDK has one. With more it is closed, and
// its client sets up again what it still needs.
const maxTokens = 16

// tokens are the named tokens by which a connection has registered, subscribed or listened.
type tokens struct{ all atomic.Pointer[[]string] }

// add costs a call with a known token only a comparison.
func (t *tokens) add(token string) {
	for {
		old := t.all.Load()
		var known []string
		if old != nil {
			known = *old
		}
		if slices.Contains(known, token) || len(known) > maxTokens || t.all.CompareAndSwap(old, new(append(slices.Clip(known), strings.Clone(token)))) {
			return
		}
	}
}

// ended reports whether one of the tokens does not hold any more.
func (t *tokens) ended(holds func(token string) bool) bool {
	all := t.all.Load()
	return all != nil && (len(*all) > maxTokens || slices.ContainsFunc(*all, func(token string) bool { return !holds(token) }))
}
