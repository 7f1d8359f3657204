package cli

import (
	"cmp"
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"math"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/pharos-registry/pharos/cmd/client"
	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/auth"
)

const loginPolicyPath = "/v3/console/ext/login-policy"

func loginPolicyCommands() []*Command {
	return []*Command{
		{Name: "login-policy get", Summary: "Show the login policy, and the accounts that are marked, locked or used by SDKs", Run: getLoginPolicy},
		{Name: "login-policy set", Summary: "Change the given rules, or mark accounts; 0 turns a rule off", Run: setLoginPolicy, Flags: func(f *flag.FlagSet) {
			f.Int("min-length", 0, "minimum `number` of characters in a new password")
			f.Int("min-classes", 0, "minimum `number` of character classes in a new password: lowercase, uppercase, digits, other")
			f.Duration("expiry", 0, "password `lifetime`, such as 90d")
			f.Int("max-failures", 0, "`number` of consecutive failed logins that lock an account; a repeated password counts once")
			f.Duration("lockout", 0, "`duration` of a lockout")
			f.Duration("idle-timeout", 0, "`duration` without input after which a console session ends")
			f.Bool("sso-only", false, "allow only single sign-on in the console; turn off with --sso-only=false")
			f.Bool("reject-passwords", false, "reject the passwords of all accounts except applications, in every API; turn off with --reject-passwords=false")
			f.String("applications", "", "comma-separated `users` to mark as applications, which never expire or lock, and cannot use the console")
			f.String("people", "", "comma-separated `users` to mark as people")
			f.String("new-admin", "", "local `user` who becomes an administrator when the last one is marked as an application")
		}},
	}
}

func getLoginPolicy(ctx context.Context, c *Call) error {
	var warnings []string
	p, err := client.Do[auth.LoginPolicy](ctx, c.Client, http.MethodGet, loginPolicyPath, nil, client.Warnings(&warnings))
	if err != nil {
		return err
	}
	printWarnings(c, warnings)
	if len(p.Unreachable) > 0 {
		c.Notef("Warning: SDKs may use more accounts, because these nodes did not respond: %s", strings.Join(p.Unreachable, ", "))
	}
	return c.Print(p, func() error {
		r := p.Rules
		err := c.Printf("min-length: %d\nmin-classes: %d\nexpiry: %s\nmax-failures: %d\nlockout: %s\nidle-timeout: %s\nsso-only: %t\nreject-passwords: %t\n",
			r.MinLength, r.MinClasses, ruleDuration(r.ExpirySeconds), r.MaxFailures, ruleDuration(r.LockoutSeconds), ruleDuration(r.IdleSeconds), r.SSOOnly, r.RejectPasswords)
		if err != nil || len(p.Accounts) == 0 {
			return err
		}
		return cmp.Or(c.Printf("\n"), Table(c, p.Accounts, "USER\tTYPE\tUSED BY SDKS\tLOCKED UNTIL\tPASSWORD EXPIRES\tLOCKED BY", func(a auth.LoginAccount) []any {
			lockedBy := cmp.Or(strings.TrimSpace(a.LockedByAddress+" "+a.LockedByClient), "-")
			return []any{a.User, cmp.Or(a.Type, "unmarked"), a.UsedBySDK, timeOrDash(a.LockedUntil), timeOrDash(a.PasswordExpires), lockedBy}
		}))
	})
}

// ruleDuration formats a number of seconds as the flags accept it.
func ruleDuration(seconds int) string {
	const minute, day = 60, 24 * 60 * 60
	switch {
	case seconds == 0:
		return "0"
	case seconds%day == 0:
		return strconv.Itoa(seconds/day) + "d"
	case seconds%minute == 0:
		return strconv.Itoa(seconds/minute) + "m"
	}
	return strconv.Itoa(seconds) + "s"
}

func timeOrDash(millis int64) string {
	if millis == 0 {
		return "-"
	}
	return time.UnixMilli(millis).Format(time.RFC3339)
}

func setLoginPolicy(ctx context.Context, c *Call) error {
	params := url.Values{}
	for name, param := range map[string]string{
		"min-length": "minLength", "min-classes": "minClasses", "expiry": "expirySeconds", "max-failures": "maxFailures",
		"lockout": "lockoutSeconds", "idle-timeout": "idleSeconds", "sso-only": "ssoOnly", "reject-passwords": "rejectPasswords", "new-admin": "newAdmin",
	} {
		value := Flag[any](c, name)
		if d, ok := value.(time.Duration); ok {
			value = int64(math.Ceil(d.Seconds())) // rounding down could turn the rule off
		}
		if c.flagGiven(name) {
			params.Set(param, fmt.Sprint(value))
		}
	}
	for _, name := range []string{"applications", "people"} {
		if users := service.Items(Flag[string](c, name)); len(users) > 0 {
			list, _ := json.Marshal(users) // cannot fail for strings
			params.Set(name, string(list))
		}
	}
	if len(params) == 0 {
		return Usagef("nothing to change; run %q to list the flags", c.command.helpCommand())
	}
	var warnings []string
	_, err := client.Do[auth.LoginRules](ctx, c.Client, http.MethodPut, loginPolicyPath, params, client.Warnings(&warnings))
	printWarnings(c, warnings)
	return c.reportSuccess(err, "login policy updated")
}

// rulesIn returns the rules in a state of the change history. Without a state, all rules are off.
func rulesIn(state json.RawMessage) json.RawMessage {
	var rules auth.LoginRules
	_ = json.Unmarshal(state, &rules)
	text, _ := json.Marshal(rules) // numbers and flags always encode
	return text
}

// describeMark describes an event that changed the type of an account.
func describeMark(e *client.Event) string {
	var after struct{ Type string }
	_ = json.Unmarshal(e.After, &after) // a missing state has no type
	return "set the account type of " + e.Subject.Name + " to " + cmp.Or(after.Type, "unmarked")
}

func unlockUser(ctx context.Context, c *Call) error {
	_, err := client.Do[bool](ctx, c.Client, http.MethodPost, "/v3/console/ext/user/unlock", url.Values{"username": {c.Args[0]}})
	return c.reportSuccess(err, "user %q unlocked", c.Args[0])
}

// changePassword sets a password. With --expired, the current password authorizes the change instead
// of a login.
func changePassword(ctx context.Context, c *Call) error {
	const confirmation = "password of user %q set"
	if !Flag[bool](c, "expired") {
		if err := warnOfOwnClients(ctx, c); err != nil {
			return err
		}
		return withNewPassword(func(u client.Users, ctx context.Context, name, password string) error {
			return withAppHint(c, changeAccess(c, func(o ...client.Option) error { return u.SetPassword(ctx, name, password, o...) }))
		}, confirmation)(ctx, c)
	}
	p, err := c.selectedProfile()
	if err != nil {
		return err
	}
	p.Token = ""
	if err := createClient(c, p, ""); err != nil {
		return err
	}
	old, err := readPassword(ctx, c, "Current password")
	if err != nil {
		return err
	}
	password, err := c.ReadNewPassword(ctx)
	if err != nil {
		return err
	}
	var warnings []string
	defer func() { printWarnings(c, warnings) }()
	_, err = client.Do[bool](ctx, c.Client, http.MethodPut, "/v3/console/ext/password", url.Values{"username": {c.Args[0]}, "old": {old}, "new": {password}}, client.Warnings(&warnings))
	return c.reportSuccess(err, confirmation, c.Args[0])
}
