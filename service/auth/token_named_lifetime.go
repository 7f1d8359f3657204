package auth

import (
	"cmp"
	"strconv"
	"time"

	"github.com/pharos-registry/pharos/service"
)

// defaultTokenLifetime applies if the creator of a named token does not choose a lifetime.
const defaultTokenLifetime = 90 * 24 * time.Hour

// MaxTokenLifetime returns the longest time for which a named token is valid after its creation.
func (s *Service) MaxTokenLifetime() time.Duration {
	return min(cmp.Or(s.o.MaxTokenLifetime, maxNamedTokenTTL), maxNamedTokenTTL)
}

// DefaultTokenLifetime returns the lifetime of a named token whose creator does not choose one.
func (s *Service) DefaultTokenLifetime() time.Duration {
	return min(defaultTokenLifetime, s.MaxTokenLifetime())
}

// expiryOf returns when a token expires, in Unix milliseconds. MaxTokenLifetime is applied on each
// use, so it also covers the tokens that were created before that limit was set.
func (s *Service) expiryOf(t *NamedToken) int64 {
	return min(t.Expires, t.Created+s.MaxTokenLifetime().Milliseconds())
}

// withEffectiveExpiry returns t with Expires capped by this server's lifetime limit. If the limit
// applies, RequestedExpiry holds the original expiry.
func (s *Service) withEffectiveExpiry(t NamedToken) NamedToken {
	if expiry := s.expiryOf(&t); expiry < t.Expires {
		t.Expires, t.RequestedExpiry = expiry, t.Expires
	}
	return t
}

// checkLifetime rejects a lifetime that exceeds the configured limit, if that limit is below the
// built-in maxNamedTokenTTL.
func (s *Service) checkLifetime(lifetime time.Duration) error {
	limit := s.MaxTokenLifetime()
	if lifetime <= limit || limit == maxNamedTokenTTL { // NamedToken.check reports the built-in limit
		return nil
	}
	return service.Errorf(service.BadParam, "token lifetime %s exceeds the limit of %s; request a shorter lifetime or raise pharos.auth.token.max-lifetime",
		formatLifetime(lifetime), formatLifetime(limit)).Because("token_too_long", "limit", formatLifetime(limit)).At("duration")
}

func formatLifetime(d time.Duration) string {
	const day = 24 * time.Hour
	if d%day == 0 {
		return strconv.FormatInt(int64(d/day), 10) + "d"
	}
	return d.String()
}
