package auth

import (
	"errors"

	"github.com/pharos-registry/pharos/service"
)

// loginError adds a reason to the error of a failed login, without changing the error's text.
type loginError struct {
	error

	reason string
}

func (e loginError) Unwrap() error { return e.error }

// FailureReason returns why the password check that returned err failed, or "". The reason is for
// the audit log. It must not reach the caller, because it reveals which accounts exist.
func FailureReason(err error) string {
	e, _ := errors.AsType[loginError](err)
	return e.reason
}

// explainFailure adds a reason to a result of verifyPassword that rejects the credentials. Call it
// before the failure is counted.
func (s *Service) explainFailure(err error, user string) error {
	switch {
	case !service.Is(err, service.Unauthorized), FailureReason(err) != "":
		return err
	case s.policy.LockedUntil(policyName(user)) != 0:
		return loginError{err, "account locked"}
	case s.hashOf(user) == "":
		return loginError{err, "unknown user"}
	}
	return loginError{err, "wrong password"}
}
