// Package policy stores and evaluates the login policy: password rules, password expiry, lockout,
// and the restrictions on console sessions. It does not know which accounts exist, so callers must
// pass only the names of existing accounts to the methods that store state.
package policy

import (
	"math/bits"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/pharos-registry/pharos/service"
)

// Rules are the settings of the login policy. A zero field turns its rule off.
type Rules struct {
	MinLength      int  `json:"minLength"`      // characters in a new password
	MinClasses     int  `json:"minClasses"`     // of lowercase letters, uppercase letters, digits and other characters
	ExpirySeconds  int  `json:"expirySeconds"`  // the lifetime of a password
	MaxFailures    int  `json:"maxFailures"`    // consecutive failed logins that lock an account
	LockoutSeconds int  `json:"lockoutSeconds"` // the duration of a lockout; required with MaxFailures
	IdleSeconds    int  `json:"idleSeconds"`    // the idle timeout of console sessions
	SSOOnly        bool `json:"ssoOnly"`        // single sign-on is the only console login

	RejectPasswords bool `json:"rejectPasswords"` // only applications may use a password, on any route
}

func seconds(n int) time.Duration { return time.Duration(n) * time.Second }

// Validate returns an error if a rule is out of range.
func Validate(r Rules) error {
	const minute, day = 60, 24 * 60 * 60
	for _, f := range []struct {
		value, low, high int
		name, text       string
	}{
		{r.MinLength, 1, 72, "minLength", "the minimum password length must be from 1 to 72"},
		{r.MinClasses, 1, 4, "minClasses", "the number of character classes must be from 1 to 4"},
		{r.ExpirySeconds, minute, 3650 * day, "expirySeconds", "password expiry must be from 1 minute to 3650 days"},
		{r.MaxFailures, 1, 100, "maxFailures", "the number of failed logins must be from 1 to 100"},
		{r.LockoutSeconds, minute, day, "lockoutSeconds", "the lockout duration must be from 1 minute to 24 hours"},
		{r.IdleSeconds, minute, day, "idleSeconds", "the idle timeout must be from 1 minute to 24 hours"},
	} {
		if f.value != 0 && (f.value < f.low || f.value > f.high) {
			return service.Errorf(service.BadParam, "%s, or 0 to turn the rule off", f.text).
				Because("rule_out_of_range", "min", f.low, "max", f.high).At(f.name)
		}
	}
	if r.MaxFailures > 0 && r.LockoutSeconds == 0 {
		return service.Errorf(service.BadParam, "a limit on failed logins requires a lockout duration; set both, or set the limit to 0").
			Because("lockout_required").At("lockoutSeconds")
	}
	return nil
}

// CheckPassword returns an error if a new password is too short or too simple.
func (s *Store) CheckPassword(password string) error {
	switch r := s.Rules(); {
	case r.MinLength > 0 && r.MinClasses > 1 && (utf8.RuneCountInString(password) < r.MinLength || countClasses(password) < r.MinClasses):
		return service.Errorf(service.BadParam, "the login policy requires a password of at least %d characters, with at least %d of these: "+
			"lowercase letters, uppercase letters, digits, other characters", r.MinLength, r.MinClasses).
			Because("password_rules", "limit", r.MinLength, "classes", r.MinClasses).At("password")
	case utf8.RuneCountInString(password) < r.MinLength:
		return service.Errorf(service.BadParam, "the login policy requires a password of at least %d characters", r.MinLength).
			Because("password_length", "limit", r.MinLength).At("password")
	case countClasses(password) < r.MinClasses:
		return service.Errorf(service.BadParam, "the login policy requires a password with at least %d of these: lowercase letters, uppercase letters, digits, other characters", r.MinClasses).
			Because("password_classes", "limit", r.MinClasses).At("password")
	}
	return nil
}

func countClasses(password string) int {
	const lower, upper, digit, other = 1, 2, 4, 8
	var found uint
	for _, c := range password {
		switch {
		case unicode.IsLower(c):
			found |= lower
		case unicode.IsUpper(c):
			found |= upper
		case unicode.IsDigit(c):
			found |= digit
		default:
			found |= other
		}
	}
	return bits.OnesCount(found)
}
