package node

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/pharos-registry/pharos/cmd/internal/pendingreset"
	"github.com/pharos-registry/pharos/cmd/settings"
	"github.com/pharos-registry/pharos/middleware"
	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/persistence/sleep"
	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/auth"
)

// bootstrapAdmin creates the first administrator with the configured password, unless an
// administrator exists. Without a password, it generates the one-time code that lets a remote
// caller create the administrator. It also falls back to the code if creation fails while client
// authorization is off, or on a database with earlier accounts. It runs even if authorization is
// off, because issuing credentials requires an administrator.
func (p *authPart) bootstrapAdmin(ctx context.Context) error {
	if p.service.HasAdmin() {
		p.logIgnoredPassword()
		return nil
	}
	if err := p.checkPublicAdmin(); err != nil {
		return err
	}
	if password := p.env.settings.Auth.AdminPassword; password != "" {
		switch admin, err := p.service.CreateAdmin(ctx, password); {
		case err == nil:
			p.env.log.Info("created the first administrator from pharos.auth.admin.password", "user", admin.User)
			return nil
		case errors.Is(err, auth.ErrAdminExists):
			p.logIgnoredPassword() // another node created the administrator first
			return nil
		case errors.Is(err, auth.ErrPublicPasswordChosen):
			p.env.log.Warn("pharos.auth.admin.password is ignored because it is the public default password of Nacos; choose another password")
		case errors.Is(err, persistence.ErrUnavailable) && p.env.settings.Storage.External() && p.env.settings.Auth.Client() == settings.AuthEnforce:
			// The local copy may lack an administrator that another node has just created.
			p.env.log.Warn("failed to check for an administrator, because the database is unavailable", "error", err)
		case p.env.settings.Auth.Client() != settings.AuthOff && !p.service.SetupState().NeedsCode:
			return fmt.Errorf("pharos.auth.admin.password: %w", err)
		default: // clients need no administrator, or can use the existing accounts
			p.env.log.Warn("failed to create the administrator from pharos.auth.admin.password", "error", err)
		}
	}
	p.setupCode = p.service.IssueSetupCode()
	return nil
}

// bootstrapClusterAdmin repeats bootstrapAdmin while the cluster cannot confirm the write, for example
// because the leader has just changed.
func (p *authPart) bootstrapClusterAdmin(ctx context.Context) error {
	for {
		err := p.bootstrapAdmin(ctx)
		if !service.Is(err, service.Unavailable) || p.env.settings.Storage.External() || ctx.Err() != nil {
			return err
		}
		p.env.log.Warn("failed to create the administrator; will retry", "error", err)
		sleep.For(ctx, time.Second)
	}
}

// checkPublicAdmin fails if the server would enforce authentication on an external database whose
// administrators all have the public password. Applications probably log in with it, and would all be denied.
func (p *authPart) checkPublicAdmin() error {
	set := &p.env.settings
	hasProvider := set.Auth.SystemType == "oidc" || (set.Auth.SystemType == "ldap" && set.Auth.LDAP.AdminGroup != "")
	admins := p.service.OnlyPublicAdmins()
	if set.Auth.Client() != settings.AuthEnforce || !set.Storage.External() || hasProvider || len(admins) == 0 {
		return nil
	}
	return fmt.Errorf("authentication is enforced, but every administrator in the database has the public default password, which grants no access (%s); "+
		"start with pharos.auth.mode=observe (PHAROS_AUTH_MODE), create an administrator with `pharos login --create-admin` or pharos.auth.admin.password, "+
		"issue credentials to the applications, and then set pharos.auth.mode=enforce", strings.Join(admins, ", "))
}

// logIgnoredPassword logs that pharos.auth.admin.password has no effect once an administrator
// exists, in case an operator set it to regain access.
func (p *authPart) logIgnoredPassword() {
	if p.env.settings.Auth.AdminPassword != "" {
		p.env.log.Info("pharos.auth.admin.password is ignored because an administrator exists", "hint", "to reset a lost password, stop the server and run "+pendingreset.Command)
	}
}

// logSetupCode logs the one-time setup code, if any. Call it when the server is ready to accept the
// code.
func (p *authPart) logSetupCode() {
	call := "POST " + p.env.settings.Server.ContextPath + "/v1/auth/users/admin"
	switch state := p.service.SetupState(); {
	case p.setupCode == "":
	case state.Replaces:
		p.env.log.Warn("no administrator can log in; create one with this one-time code, which replaces the password of an existing user that applications may use",
			"call", call, "code", p.setupCode, "user", state.User)
	case state.NeedsCode:
		p.env.log.Warn("no administrator can log in; create one with this one-time code", "call", call, "code", p.setupCode, "user", state.User)
	default:
		p.env.log.Info("no administrator exists yet; create one on this machine as the server's user or root, or from anywhere with this one-time code", "call", call, "code", p.setupCode, "user", state.User)
	}
}

// hasSetupCode reports whether the request presents this node's setup code.
func (p *authPart) hasSetupCode(q *middleware.Request) bool {
	return p.service.IsSetupCode(q.Params.Get("code"))
}

// canCreateAdmin reports whether the caller may create the first administrator. The caller must
// present the setup code. On a new server, it is enough that the caller is [middleware.Request.Local].
func (p *authPart) canCreateAdmin(q *middleware.Request) bool {
	return p.hasSetupCode(q) || (q.Local() && !p.service.SetupState().NeedsCode)
}
