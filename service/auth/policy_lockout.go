package auth

import (
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"strings"
	"unicode"

	"github.com/pharos-registry/pharos/service/auth/internal/policy"
)

const (
	// queryGuesses is the name of the peer query that exchanges the digests of wrong passwords.
	queryGuesses = "login-guesses"
	// maxSourceBytes limits the address and the client of a lockout. A browser's User-Agent fits.
	maxSourceBytes = 160
)

type clientKey struct{}

// WithClient returns a context for checking a password. If the check locks the account, the lockout
// names client, which is a User-Agent or an SDK version.
func WithClient(ctx context.Context, client string) context.Context {
	return context.WithValue(ctx, clientKey{}, client)
}

// describeLogin returns the source of a login and the digest of its password. The digest's key is
// derived from the token key, which all nodes share.
func (s *Service) describeLogin(ctx context.Context, a passwordCheck) policy.Login {
	key := s.passwords.secret
	if s.o.Signer != nil {
		if shared := s.o.Signer.key.Load(); shared != nil {
			key = keyedHash(shared.bytes, "wrong-password-digests-v1")
		}
	}
	client, _ := ctx.Value(clientKey{}).(string)
	return policy.Login{
		Source: policy.Source{Address: sourceText(a.address), Client: sourceText(client)},
		Digest: policy.Digest(keyedHash(keyedHash(key, foldLoginName(a.user)), a.password)),
	}
}

func keyedHash(key []byte, text string) []byte {
	m := hmac.New(sha256.New, key)
	m.Write([]byte(text))
	return m.Sum(nil)
}

// sourceText returns a shortened copy of untrusted text, with only printable characters.
func sourceText(text string) string {
	return strings.Clone(strings.Map(func(r rune) rune {
		if !unicode.IsPrint(r) {
			return ' '
		}
		return r
	}, strings.ToValidUTF8(text[:min(len(text), maxSourceBytes)], "")))
}

// exchangeGuesses implements policy.Exchange. It skips the nodes that do not respond.
func (s *Service) exchangeGuesses(ctx context.Context, g policy.Guesses, collect func(policy.Guesses)) {
	responses, _ := s.queries.guesses.Others(ctx, g)
	for _, r := range responses {
		collect(r.Value)
	}
}

// reportLockout logs that failed logins have locked an account.
func (s *Service) reportLockout(user string, by policy.Source) {
	s.o.Log.Warn("account locked after failed logins", "user", user, "address", by.Address, "client", by.Client)
	if s.o.Locked != nil {
		s.o.Locked(user, by.Address, by.Client)
	}
}
