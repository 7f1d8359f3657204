// Package rotation compares the secrets of a node with those of its peers, so that the cluster secret and
// the token secret can change one node at a time.
//
// In the first rolling restart, each node gets the new value and keeps the old value. It accepts both, but
// signs tokens with the old key until every member accepts the new key. The second rolling restart removes
// the old value. A node whose secrets would cut it off from the running nodes does not start.
//
// The nodes exchange only digests, so a node that has just the old value never learns the new value.
package rotation

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/pharos-registry/pharos/cmd/node/internal/keyhistory"
	"github.com/pharos-registry/pharos/consistency/cluster"
)

// Status describes the secrets of one node.
type Status struct {
	Secret    string           `json:"secret,omitempty"` // the digest of the cluster secret; empty with another kind of credentials
	OldSecret string           `json:"oldSecret,omitempty"`
	Keys      keyhistory.State `json:"keys"`
	Connected []string         `json:"connected,omitempty"` // the members that respond to this node
}

// Peers holds the status of each other member, by address. It is nil for a member that has not sent one.
type Peers map[string]*Status

func (s *Status) hasSecret(digest string) bool { return digest == s.Secret || digest == s.OldSecret }

func (s *Status) hasKey(digest string) bool { return digest == s.Keys.Current || digest == s.Keys.Old }

// acceptsTokensOf reports whether s accepts the tokens that other signs now. Nodes that use a generated key
// adopt the same one when they connect.
func (s *Status) acceptsTokensOf(other *Status) bool {
	key, isGenerated := other.Keys.Current, other.Keys.CurrentIsGenerated
	if other.Keys.SignsOld {
		key, isGenerated = other.Keys.Old, other.Keys.OldIsGenerated
	}
	if isGenerated && (key == "" || s.Keys.CurrentIsGenerated || s.Keys.OldIsGenerated) {
		return true
	}
	return s.hasKey(key)
}

// SignsOld reports whether the node must sign tokens with its old key. isComplete tells whether peers lists
// all members. A member without a status may lack the new key, so it leaves the node's choice unchanged.
func (s *Status) SignsOld(peers Peers, isComplete bool) bool {
	var lacksNew, signsNew bool
	for _, p := range peers {
		switch {
		case p == nil:
			isComplete = false
		case !p.hasKey(s.Keys.Current):
			lacksNew = true
		case p.Keys.Old == "" && !p.Keys.OldIsGenerated: // the old value was removed there
			return false
		case p.Keys.Current == s.Keys.Current && !p.Keys.SignsOld: // that node has heard from all members
			signsNew = true
		}
	}
	return lacksNew || (s.Keys.SignsOld && !signsNew && !isComplete)
}

// Lagging returns the members that are not known to have the node's new values, sorted.
func (s *Status) Lagging(peers Peers) (members []string) {
	for _, member := range slices.Sorted(maps.Keys(peers)) {
		if p := peers[member]; p == nil || !p.hasKey(s.Keys.Current) || !p.hasSecret(s.Secret) {
			members = append(members, member)
		}
	}
	return members
}

const (
	rejectedAdvice = "authentication failed with %s; check pharos.cluster.secret. To change or add it, also set pharos.cluster.old-secret " +
		"to the value that the running nodes use, or to none, and remove that setting only after all nodes have the new value"
	tokenAdvice = "this node would reject the login tokens of %s; check the token secret and the cluster secret. To change one of them, also set " +
		"pharos.auth.token.old-secret or pharos.cluster.old-secret to the value that the running nodes use, or to none, " +
		"and remove that setting only after all nodes have the new value"
	divergedAdvice = "the new cluster secret or token secret differs from the new value on %s; use the same new value on all nodes. " +
		"To choose another value, first restart those nodes with their previous settings"
)

// conflictWith returns the advice for a peer with which the node cannot be in a cluster, or "".
func (s *Status) conflictWith(p *Status) string {
	secretsDiverge := s.Secret != "" && p.Secret != "" && !s.hasSecret(p.Secret) && !p.hasSecret(s.Secret)
	keysDiverge := s.Keys.Current != "" && p.Keys.Old != "" && !s.hasKey(p.Keys.Current) && !p.hasKey(s.Keys.Current)
	switch {
	case !s.acceptsTokensOf(p):
		return tokenAdvice
	case secretsDiverge || keysDiverge:
		return divergedAdvice
	default:
		return ""
	}
}

// CheckStart returns an error if the secrets of a starting node conflict with those of the running cluster.
// rejected lists the members in peers with which authentication has failed.
//
// A conflict does not show which node is wrong, and one wrong node that starts first must not stop all
// others. A conflict therefore counts only if its node works with another member, or if the conflicts leave
// too few members for a quorum.
func (s *Status) CheckStart(peers Peers, rejected []string) error {
	byAdvice := map[string][]string{}
	conflicts, isEstablished := 0, false
	for _, member := range slices.Sorted(maps.Keys(peers)) {
		var advice string
		if p := peers[member]; p != nil {
			advice = s.conflictWith(p)
		} else if slices.Contains(rejected, member) {
			advice = rejectedAdvice
		}
		if advice != "" {
			byAdvice[advice] = append(byAdvice[advice], member)
			conflicts++
			isEstablished = isEstablished || peers.isConnected(member)
		}
	}
	if !isEstablished && 2*conflicts <= len(peers) {
		return nil
	}
	var texts []string
	for _, advice := range slices.Sorted(maps.Keys(byAdvice)) {
		texts = append(texts, fmt.Sprintf(advice, strings.Join(byAdvice[advice], ", ")))
	}
	return fmt.Errorf("%s. To replace a secret without an overlap, stop all nodes first", strings.Join(texts, ". Also, "))
}

// isConnected reports whether member responds to some other peer.
func (peers Peers) isConnected(member string) bool {
	for _, p := range peers {
		if p != nil && slices.ContainsFunc(p.Connected, func(addr string) bool { return cluster.SameAddr(addr, member) }) {
			return true
		}
	}
	return false
}
