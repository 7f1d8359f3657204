package auth

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"strconv"
	"strings"
	"time"

	"github.com/pharos-registry/pharos/service"
)

const day = 24 * time.Hour

// DefaultLifetime lets the server choose the lifetime of a named token. The token then ends after
// defaultTokenLifetime without use, or after that time in any case if it cannot have an idle expiry.
const DefaultLifetime = time.Duration(math.MinInt64)

const (
	defaultTokenLifetime = 90 * day

	// expiryNotice is how long before its end a token in use is reported.
	expiryNotice = 14 * day
)

// MaxTokenLifetime returns the longest time for which a named token is valid after its creation.
func (s *Service) MaxTokenLifetime() time.Duration {
	return min(cmp.Or(s.o.MaxTokenLifetime, maxNamedTokenTTL), maxNamedTokenTTL)
}

// latestExpiryOf returns the time beyond which neither use nor an extension keeps a token valid.
func (s *Service) latestExpiryOf(t *NamedToken) int64 {
	return t.Created + s.MaxTokenLifetime().Milliseconds()
}

// expiryOf returns when a token that was last used at the given time expires, in Unix milliseconds.
// MaxTokenLifetime is applied on each use, so it also covers the tokens that were created before that
// limit was set.
func (s *Service) expiryOf(t *NamedToken, used int64) int64 {
	expiry := t.Expires
	if t.IdleSeconds > 0 {
		expiry = max(expiry, used+t.IdleSeconds*time.Second.Milliseconds())
	}
	return min(expiry, s.latestExpiryOf(t))
}

// describeToken returns a stored token with its effective expiry, and with the fields that are not stored.
func (s *Service) describeToken(d *snapshot, r *tokenRecord) NamedToken {
	t := r.NamedToken
	if p := d.tokens[r.hash()]; p != nil {
		t.Used = max(t.Used, p.lastUsed.Load())
	}
	t.Expires, t.LatestExpiry = s.expiryOf(&t, t.Used), s.latestExpiryOf(&t)
	if t.Expires < r.Expires {
		t.RequestedExpiry = r.Expires
	}
	t.Expiring = t.endsWhileInUse(time.Now()) && s.canLogIn(d, t.Maker)
	return t
}

// endsWhileInUse reports whether t is in use, and ends soon or has ended. A token that was issued for
// no longer than expiryNotice is meant to be temporary, so it counts only in the second half of its
// lifetime, and one that was issued for a day or less never does.
func (t *NamedToken) endsWhileInUse(now time.Time) bool {
	notice, recent := expiryNotice, inUseWindow
	switch lifetime := time.Duration(t.Expires-t.Created) * time.Millisecond; {
	case t.Used == 0, lifetime <= day:
		return false
	case lifetime <= expiryNotice:
		notice, recent = lifetime/2, lifetime/2
	}
	return time.UnixMilli(t.Expires).Sub(now) <= notice && now.Sub(time.UnixMilli(t.Used)) < recent
}

// setLifetime makes t valid for the given time from now. DefaultLifetime never moves the expiry back.
func (s *Service) setLifetime(t *NamedToken, lifetime time.Duration, now time.Time) error {
	latest := s.latestExpiryOf(t)
	if lifetime == DefaultLifetime {
		t.Expires = max(t.Expires, min(now.Add(defaultTokenLifetime).UnixMilli(), latest))
		// For 0.9.0: its nodes would ignore the idle expiry, and drop it from the record.
		if t.Expires < latest && s.isUpgraded() && s.mayHaveIdleExpiry(t.Maker) {
			t.IdleSeconds = int64(defaultTokenLifetime / time.Second)
		}
		return nil
	}
	switch limit := s.MaxTokenLifetime(); {
	case lifetime > limit && limit < maxNamedTokenTTL:
		return service.Errorf(service.BadParam, "token lifetime %s exceeds the limit of %s; request a shorter lifetime or raise pharos.auth.token.max-lifetime",
			formatLifetime(lifetime), formatLifetime(limit)).Because("token_too_long", "limit", formatLifetime(limit)).At("duration")
	case lifetime < time.Second || lifetime > maxNamedTokenTTL:
		return service.Errorf(service.BadParam, "the token lifetime must be between 1 second and %.0f days", maxNamedTokenTTL.Hours()/24).
			Because("token_lifetime", "days", maxNamedTokenTTL.Hours()/24).At("duration")
	}
	t.Expires, t.IdleSeconds = now.Add(lifetime).UnixMilli(), 0
	return nil
}

// mayHaveIdleExpiry reports whether use may keep the tokens of a creator valid. It may not for a single
// sign-on user, because nothing checks that the provider still has that user.
func (s *Service) mayHaveIdleExpiry(creator string) bool {
	return !strings.HasPrefix(creator, oidcPrefix) || s.snapshots.Load().isLocalUser(creator)
}

// ExtendToken makes a named token valid for the given time from now, even if it has expired. caller
// must be its creator or an administrator, and cannot be a token: two tokens could extend each other.
func (s *Service) ExtendToken(ctx context.Context, caller Viewer, creator, name string, lifetime time.Duration) (NamedToken, error) {
	switch {
	case s.snapshots.namedTokens == nil:
		return NamedToken{}, errNoRecords
	case caller.User != nil && Person(*caller.User) != *caller.User:
		return NamedToken{}, errNotAllowedWithToken
	case !caller.Admin() && !caller.SamePerson(creator):
		return NamedToken{}, service.Errorf(service.Forbidden, "only the token's creator or an administrator can extend it").Because("token_not_yours")
	}
	if err := s.requireUpgraded(); err != nil {
		return NamedToken{}, err
	}
	var next tokenRecord
	err := s.snapshots.namedTokens.Update(ctx, principalName(creator, name), func(old *tokenRecord) (*tokenRecord, error) {
		if old == nil || old.Maker != creator || old.Password != 0 {
			return old, errNoToken(creator, name)
		}
		next = *old
		if err := s.setLifetime(&next.NamedToken, lifetime, time.Now()); err != nil {
			return old, err
		}
		return &next, checkExtension(s.describeToken(s.snapshots.Load(), old), &next.NamedToken, lifetime)
	})
	if err != nil {
		return NamedToken{}, err
	}
	return s.describeToken(s.snapshots.Load(), &next), nil
}

// checkExtension rejects an extension that exceeds the maximum lifetime, or would end the token sooner.
func checkExtension(old NamedToken, next *NamedToken, lifetime time.Duration) error {
	switch {
	case old.Expires == old.LatestExpiry, next.Expires > old.LatestExpiry:
		until := formatExpiry(old.LatestExpiry)
		return service.Errorf(service.BadParam, "the maximum token lifetime ends this token at %s; request an earlier expiry, create a new token, or raise pharos.auth.token.max-lifetime", until).
			Because("token_limit_reached", "until", until).At("duration")
	case lifetime != DefaultLifetime && next.Expires < old.Expires:
		until := formatExpiry(old.Expires)
		return service.Errorf(service.BadParam, "the token is already valid until %s; the new lifetime counts from now, so request a longer one", until).
			Because("token_not_later", "until", until).At("duration")
	}
	return nil
}

// errTokenEnded is the cause of the errors that expiryError returns.
var errTokenEnded = fmt.Errorf("named token ended: %w", ErrExpired)

// IsTokenEnded reports whether err rejects a named token that exists but has expired.
func IsTokenEnded(err error) bool { return errors.Is(err, errTokenEnded) }

// expiryError tells the holder of an expired token what to do, because a new login does not help.
// SDKs see the message of Nacos first.
func (s *Service) expiryError(t *NamedToken, expiry int64) error {
	advice := `its creator or an administrator can revive it with "pharos token extend ` + t.CommandArgs() + `"`
	if expiry == s.latestExpiryOf(t) {
		advice = `it has reached the maximum lifetime, so replace it with "pharos token create"`
	}
	return service.Wrap(service.Unauthorized, errTokenEnded, fmt.Sprintf("%s The named token %s of %s expired at %s; %s", msgTokenExpired, t.Name, t.Maker, formatExpiry(expiry), advice))
}

// CommandArgs returns the command line arguments that select the token.
func (t *NamedToken) CommandArgs() string {
	return service.ShellWord(t.Name, "NAME") + " --of " + service.ShellWord(t.Maker, "USER")
}

func formatExpiry(at int64) string { return time.UnixMilli(at).UTC().Format(time.RFC3339) }

func formatLifetime(d time.Duration) string {
	if d%day == 0 {
		return strconv.FormatInt(int64(d/day), 10) + "d"
	}
	return d.String()
}
