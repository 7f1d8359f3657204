package cli

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"io"
	"strings"

	"github.com/pharos-registry/pharos/cmd/client"
	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/auth"
)

func setupFlags(f *flag.FlagSet) {
	f.Bool("create-admin", false, "create the administrator if the server has none yet; --user sets its name (default nacos, or admin if nacos has the public password)")
	f.Bool("sso", false, "log in with single sign-on (the default if the server has an identity provider and no user is specified)")
	f.String("code", "", "one-time `code` from the server log, required to create the administrator from another machine, or as a user other than the server's user or root")
}

func noAdminMessage(c *Call) string {
	server := ""
	if c.flagGiven("server") {
		server = " --server " + service.ShellWord(c.Server, "SERVER")
	}
	return "the server has no administrator yet; create one with \"pharos login --create-admin" + server + "\""
}

// promptLine prints a prompt and returns the line that the user enters.
func promptLine(ctx context.Context, c *Call, question string) (string, error) {
	_, _ = io.WriteString(c.Stderr, Printable(question)+" ")
	answer, err := readLine(ctx, c)
	return strings.TrimSpace(answer), err
}

// setUpAdmin creates the first administrator if the server has none and the user agrees, and sets
// that administrator as the profile's user. Without --create-admin, it creates nothing if the profile
// has another user than the default one. It returns the login password, or "" if that is not known yet.
func setUpAdmin(ctx context.Context, c *Call, p *profile) (password string, err error) {
	password, wanted := c.Getenv("PHAROS_PASSWORD"), Flag[bool](c, "create-admin")
	if err := createClient(c, *p, ""); err != nil {
		return "", err
	}
	state, err := c.Client.Users().Setup(ctx)
	if err != nil && (wanted || ExitCode(err) == ExitUnavailable) { // the login reports any other failure
		return "", err
	}
	state.User = cmp.Or(state.User, auth.AdminName)
	if state.Needed && !wanted && cmp.Or(p.User, state.User) == state.User {
		if wanted, err = offerAdmin(ctx, c, p, state); err != nil {
			return "", err
		}
	}
	if !wanted {
		return password, nil
	}
	// The user of a saved profile is no choice of a name. It may be nacos, whose public password applications still send.
	named := c.flagGiven("user") || c.Getenv("PHAROS_USER") != ""
	if p.User == "" || (state.Needed && !named) {
		p.User = state.User
	}
	if !state.Needed {
		return password, nil
	}
	return createAdmin(ctx, c, state, p.User, password)
}

func offerAdmin(ctx context.Context, c *Call, p *profile, state client.Setup) (bool, error) {
	if _, interactive := stdinTerminal(c); !interactive {
		if p.User == "" { // otherwise the login error includes this note
			c.Notef("Note: %s", noAdminMessage(c))
		}
		return false, nil
	}
	effect := "Managing the server will then require a login."
	if state.Closes {
		effect = "Every caller, including applications, will then need credentials."
	}
	answer, err := promptLine(ctx, c, c.Server+" has no administrator yet. Create "+state.User+" now? "+effect+" [y/N]")
	return strings.EqualFold(answer, "y") || strings.EqualFold(answer, "yes"), err
}

func createAdmin(ctx context.Context, c *Call, state client.Setup, name, password string) (_ string, err error) {
	code := Flag[string](c, "code")
	if state.Closes && Flag[bool](c, "create-admin") { // otherwise offerAdmin has said so
		c.Notef("Once the administrator exists, every caller needs credentials, including applications.")
	}
	switch {
	case state.Replaces && name == state.User:
		c.Notef("The user %s already exists. This replaces its password, which applications may use; enter its current password to keep it.", name)
	case name == auth.AdminName && name != state.User:
		c.Notef("The user %s already exists. This replaces its password, so applications that still send the old one can no longer log in.", name)
	}
	if !state.Here && code == "" {
		if _, interactive := stdinTerminal(c); !interactive {
			return "", Exitf(ExitDenied, "creating the administrator from another machine requires --code with the one-time code from the server log; "+
				"so does a database with earlier accounts, and a user of the server's machine other than the server's user or root")
		}
		if code, err = promptLine(ctx, c, "One-time code from the server log:"); err != nil {
			return "", err
		}
	}
	if password == "" {
		password, err = c.ReadNewPassword(ctx)
	}
	if strings.TrimSpace(password) == "" || err != nil { // the server would generate a password for an empty one
		return "", cmp.Or(err, Usagef("the password cannot be empty"))
	}
	created, err := c.Client.Users().CreateAdmin(ctx, name, password, code)
	if errors.Is(err, client.ErrSetupCode) && code == "" {
		return "", Exitf(ExitDenied, "making the existing user %s the administrator requires --code with the one-time code from the server log", name)
	}
	if errors.Is(err, client.ErrSetupCode) {
		return "", Exitf(ExitDenied, "incorrect one-time code; copy it from the log of the node at %s", c.Client.Server(ctx))
	}
	if errors.Is(err, client.ErrDenied) {
		return "", Exitf(ExitDenied, "the request to create the administrator was denied (%v); if %s is a proxy, connect to a node directly", err, c.Client.Server(ctx))
	}
	if created {
		c.Notef("Created the administrator %s.", name)
	}
	return password, err
}
