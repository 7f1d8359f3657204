package cli

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/pharos-registry/pharos/cmd/client"
	"github.com/pharos-registry/pharos/service/auth"
)

// The exit statuses. Scripts rely on their numbers.
const (
	ExitFailure     = 1 // any other failure
	ExitUsage       = 2 // wrong arguments or flags
	ExitNotFound    = 3
	ExitConflict    = 4 // modified concurrently, or already exists
	ExitDenied      = 5 // not logged in, or permission denied
	ExitUnavailable = 6 // no response or no leader; a retry may succeed
	ExitFindings    = 7 // the command succeeded and reported differences or problems
)

// ErrFindings makes a command exit with [ExitFindings] and no error message.
var ErrFindings = errors.New("differences or problems were found")

type exitError struct {
	error

	code int
}

func (e exitError) Unwrap() error { return e.error }

// Exitf returns an error with an exit status.
func Exitf(code int, format string, args ...any) error {
	return exitError{fmt.Errorf(format, args...), code}
}

// Usagef returns an error about the arguments or flags.
func Usagef(format string, args ...any) error { return Exitf(ExitUsage, format, args...) }

// ExitCode returns the exit status for an error.
func ExitCode(err error) int {
	if e, ok := errors.AsType[exitError](err); ok {
		return e.code
	}
	request, noResponse := errors.AsType[*url.Error](err)
	switch {
	case err == nil:
		return 0
	case errors.Is(err, ErrFindings):
		return ExitFindings
	case errors.Is(err, client.ErrNotFound):
		return ExitNotFound
	case errors.Is(err, client.ErrConflict):
		return ExitConflict
	case errors.Is(err, client.ErrDenied):
		return ExitDenied
	case errors.Is(err, client.ErrUnavailable), noResponse && request.Op != "parse" && !errors.Is(err, context.Canceled):
		return ExitUnavailable
	}
	return ExitFailure
}

// hintedError is an error that needs no further hint.
type hintedError struct{ error }

func (e hintedError) Unwrap() error { return e.error }

// msgUserNotFound is the Nacos message for any failed authentication, including a missing login and
// a wrong password.
const msgUserNotFound = "user not found!"

// msgResourceConflict is the Nacos message for a failed compare-and-set.
const msgResourceConflict = "resource conflict"

// rewordedError replaces a misleading Nacos message in the text of an error.
type rewordedError struct {
	error

	old, replacement string
}

func (e rewordedError) Error() string {
	return strings.Replace(e.error.Error(), e.old, e.replacement, 1)
}
func (e rewordedError) Unwrap() error { return e.error }

func rewordUnknownUser(err error) error {
	return rewordedError{err, msgUserNotFound, "not logged in, or wrong user name or password"}
}

func needsApproval(e *client.Error) bool { return e.Key == "review_required" }

// isNotLoggedIn reports whether the server rejected a request because the request has no valid
// credentials. Nacos endpoints return no error key, so it also matches their messages, which are
// part of the Nacos API and never change.
func isNotLoggedIn(e *client.Error) bool {
	return e.Key == "login" || e.Status == http.StatusUnauthorized || e.Msg == msgUserNotFound ||
		(e.Status == http.StatusForbidden && (strings.HasPrefix(e.Msg, "token invalid!") || strings.HasPrefix(e.Msg, "token expired!")))
}

// isNoEndpoint reports whether a response is a 404 for the path itself, not for a config or
// service.
func isNoEndpoint(e *client.Error) bool { return e.Status == http.StatusNotFound && e.Code == 0 }

// overrideFlag returns the name of the flag that overrides a rejection, and a hint that mentions
// it. Both are empty if there is no such flag.
func overrideFlag(e *client.Error) (name, hint string) {
	switch {
	case e == nil: // the error is not a server response
	case e.Key == "unconfirmed":
		return "confirm", "add --confirm with the namespace ID"
	case e.Key == "plan_unsafe", e.Key == "split_needed", e.Key == "rolled_back_gets_traffic", e.Key == "rolled_back_unknown", e.Key == auth.KeyAccessInUse:
		return "force", "add --force"
	case e.Key == "tokens_in_use":
		return "force", "add --transfer-tokens to take the tokens over, or --force to revoke them"
	case e.Key == "secret_discarded":
		return "force", "add --secret-stdin, or --force to discard the secret"
	case e.Key == "policy_undecided":
		return "applications", "add --applications or --people"
	case e.Key == "policy_last_admin":
		return "new-admin", "add --new-admin USER"
	case e.Key == "earlier_secrets":
		return "keep-secrets", earlierSecretsHint
	case e.Key == "note_required":
		return "note", "add --note"
	}
	return "", ""
}

// explainNoEndpoint adds a hint to err, a 404 response, saying that the server lacks the endpoint.
// If the readiness probe also returns 404, the context path is wrong, and err is left for withHint
// to explain.
func explainNoEndpoint(ctx context.Context, c *Call, err error) error {
	_, probe := client.Raw(ctx, c.Client, http.MethodGet, "/v1/console/health/readiness", nil, nil)
	switch e, failed := errors.AsType[*client.Error](probe); {
	case failed && e.Status == http.StatusNotFound:
		return err
	case c.command.Name == "api":
		return hintedError{fmt.Errorf("%w (PATH is relative to the context path)", err)}
	}
	return hintedError{Exitf(ExitFailure, "%w (the server does not support this command; it may run an older version, so upgrade it or use another node)", err)}
}

// unusedLoginProfile returns the name of the selected profile if the profile's token was not sent,
// because the command was directed at a server that the profile does not list. It returns ""
// otherwise, and also for "pharos login" or if PHAROS_PASSWORD is set.
func unusedLoginProfile(c *Call) string {
	all, err := loadProfiles(c.Process)
	if err != nil || c.Getenv("PHAROS_PASSWORD") != "" || c.command.Name == "login" {
		return ""
	}
	name := cmp.Or(Flag[string](c, "profile"), all.Current)
	p := all.Profiles[name]
	if p == nil || p.Token == "" {
		return ""
	}
	isUnlisted := func(node string) bool { return !slices.Contains(p.nodes(), node) }
	if !slices.ContainsFunc(strings.Split(c.Server, ","), isUnlisted) {
		return ""
	}
	return name
}

// withCommandHint adds the hints that depend on the command or on the server's state.
func withCommandHint(ctx context.Context, c *Call, err error) error {
	e, ok := errors.AsType[*client.Error](err)
	if !ok {
		return err
	}
	has := func(name string) bool { return c.flags.Lookup(name) != nil }
	switch name, _ := overrideFlag(e); {
	case name != "" && !has(name): // stop withHint from suggesting a flag that this command lacks
		return hintedError{err}
	case needsApproval(e) && has("propose"):
		return hintedError{fmt.Errorf("%w (add --propose)", err)}
	case e.Status == http.StatusBadRequest && isUnknownPreset(ctx, c):
		return fmt.Errorf(`preset %q not found; run "pharos rule presets" to list them`, Flag[string](c, "preset"))
	case isNoEndpoint(e) && c.Client != nil:
		return explainNoEndpoint(ctx, c, err)
	case e.Denial == client.DenialPublicPassword, e.Denial == client.DenialTokenEnded: // the message names the fix
		return hintedError{err}
	case needsApproval(e), !errors.Is(e, client.ErrDenied), c.Client == nil:
		return err
	}
	// The remaining hints explain a denied request. state.Needed means that the server has no administrator
	// yet. That does not explain the denial if users can log in through an identity provider.
	state, _ := c.Client.Users().Setup(ctx) // on failure, the original error is reported
	state.Needed = state.Needed && !state.Provider()
	switch {
	case state.Needed && (e.Msg == msgUserNotFound || e.Key == "login" || e.Status == http.StatusUnauthorized || e.Denial == client.DenialAlwaysLogin):
		return Exitf(ExitDenied, "%s", noAdminMessage(c))
	case state.Needed:
		return hintedError{fmt.Errorf("%w (%s)", err, noAdminMessage(c))}
	case has("by") && c.flagGiven("user"):
		return hintedError{fmt.Errorf("%w (--user sets the login user; to filter changes by author, use --by)", rewordUnknownUser(err))}
	case isNotLoggedIn(e) && unusedLoginProfile(c) != "":
		return hintedError{Exitf(ExitDenied, `not logged in to %s: the token of profile %q is sent only to the nodes that it lists; `+
			`if this is the same cluster, run "pharos login %[2]s --server" with all node addresses, separated by commas`, c.Server, unusedLoginProfile(c))}
	case state.Lockout && e.Msg == msgUserNotFound && (c.command.Name == "login" || c.Getenv("PHAROS_PASSWORD") != ""):
		return hintedError{fmt.Errorf(`%w (the account may also be locked after failed logins; wait, or have an administrator run "pharos user unlock")`, rewordUnknownUser(err))}
	case e.Msg == msgUserNotFound && c.command.Name == "login":
		return hintedError{rewordedError{err, msgUserNotFound, `wrong user name or password (an administrator can set a new one with "pharos user password")`}}
	}
	return err
}

// withHint adds a suggested fix to errors whose messages are unclear.
func withHint(err error) error {
	e, ok := errors.AsType[*client.Error](err)
	untrusted, _ := errors.AsType[*tls.CertificateVerificationError](err)
	_, hinted := errors.AsType[hintedError](err)
	switch _, hint := overrideFlag(e); {
	case hinted: // withCommandHint has already handled the error
	case untrusted != nil:
		return Exitf(ExitFailure, "%w (use --ca to trust the certificate)", err)
	case hint != "":
		return fmt.Errorf("%w (%s)", err, hint)
	case ok && needsApproval(e):
		return fmt.Errorf(`%w (use "pharos change-request submit")`, err)
	case ok && e.Msg == msgUserNotFound:
		return fmt.Errorf(`%w (run "pharos login", or check PHAROS_USER and PHAROS_PASSWORD)`, rewordUnknownUser(err))
	case ok && isNotLoggedIn(e):
		return fmt.Errorf(`%w (run "pharos login")`, err)
	case ok && strings.HasPrefix(e.Msg, "caused: "): // the Nacos endpoints wrap their errors
		return rewordedError{err, e.Msg, strings.TrimSuffix(strings.TrimPrefix(e.Msg, "caused: "), ";")}
	case ok && e.Msg == msgResourceConflict:
		return rewordedError{err, msgResourceConflict, "conflict: another user modified the item after it was read"}
	case ok && isNoEndpoint(e):
		return Exitf(ExitFailure, "%w (check the context path in the server address; the default is /nacos)", err)
	}
	return err
}
