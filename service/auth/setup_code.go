package auth

import (
	"context"
	"crypto/sha256"
	"crypto/subtle"

	"github.com/pharos-registry/pharos/service/base/peers"
)

// rpcSetupCode is the peer request that finds the node that issued a setup code. It carries the
// digest of a caller's code, so the search reveals no code to the other nodes.
const rpcSetupCode = "setup.holds"

// setupCodeDigest is the SHA-256 of a setup code.
type setupCodeDigest [sha256.Size]byte

// IssueSetupCode returns a new one-time code that lets a remote caller create the first
// administrator. Each node issues its own code.
func (s *Service) IssueSetupCode() string {
	code := OneTimeCode()
	s.setupCode.Store(new(setupCodeDigest(sha256.Sum256([]byte(code)))))
	return code
}

// IsSetupCode reports whether this node issued code.
func (s *Service) IsSetupCode(code string) bool { return s.holdsSetupCode(sha256.Sum256([]byte(code))) }

func (s *Service) holdsSetupCode(digest setupCodeDigest) bool {
	own := s.setupCode.Load()
	return own != nil && subtle.ConstantTimeCompare(own[:], digest[:]) == 1
}

// SetupCodeHolder returns the address of the other node that issued code, or "" if there is none.
// The code of an unreachable node counts as wrong, because the caller is not authenticated and must
// not learn about the nodes.
func (s *Service) SetupCodeHolder(ctx context.Context, code string) string {
	if code == "" {
		return ""
	}
	holder, _ := peers.Locate(ctx, s.queries.setupCode, setupCodeDigest(sha256.Sum256([]byte(code))), "the setup code")
	return holder
}
