package accounts

import (
	"context"
	"encoding/json"

	"github.com/pharos-registry/pharos/controller/form"
	"github.com/pharos-registry/pharos/middleware"
	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/auth"
)

func (h *sessionHandlers) getLoginPolicy(q *middleware.Request) (any, error) {
	h.warnOfOpenAPIs(q)
	return h.Auth.LoginPolicy(q.Context()), nil
}

// setLoginPolicy changes the rules and accounts that the request names.
func (h *sessionHandlers) setLoginPolicy(q *middleware.Request) (any, error) {
	f := form.Of(q)
	c := auth.LoginPolicyChange{NewAdmin: f.Text("newAdmin")}
	if json.Unmarshal([]byte(f.Optional("applications", "[]")), &c.Applications) != nil || json.Unmarshal([]byte(f.Optional("people", "[]")), &c.People) != nil {
		return nil, service.Errorf(service.BadParam, `applications and people must be JSON arrays of usernames, such as ["orders"]`).Because("not_json")
	}
	length, classes := f.IntegerOrNil("minLength"), f.IntegerOrNil("minClasses")
	failures, lockout := f.IntegerOrNil("maxFailures"), f.IntegerOrNil("lockoutSeconds")
	expiry, idle, ssoOnly := f.IntegerOrNil("expirySeconds"), f.IntegerOrNil("idleSeconds"), f.FlagOrNil("ssoOnly")
	rejectPasswords := f.FlagOrNil("rejectPasswords")
	if f.Err != nil {
		return nil, f.Err
	}
	var before, after auth.LoginRules
	c.Edit = func(r *auth.LoginRules) error {
		before = *r
		for rule, value := range map[*int]*int64{
			&r.MinLength: length, &r.MinClasses: classes, &r.MaxFailures: failures, &r.LockoutSeconds: lockout, &r.ExpirySeconds: expiry, &r.IdleSeconds: idle,
		} {
			if value != nil {
				*rule = int(*value)
			}
		}
		if ssoOnly != nil {
			r.SSOOnly = *ssoOnly
		}
		if rejectPasswords != nil {
			r.RejectPasswords = *rejectPasswords
		}
		after = *r
		return nil
	}
	session := h.currentSession(q)
	err := h.Auth.ChangeLoginPolicy(q.Context(), c)
	if err == nil { // the audit log would otherwise show the first marked account
		q.Before, q.After = describeRules(before), describeRules(after)
		h.warnOfOpenAPIs(q)
	}
	if err == nil && session.ID != "" { // a new idle timeout must not end the session that set it
		_, err = h.renewSession(q, session)
	}
	return h.Auth.LoginRules(), err
}

// warnOfOpenAPIs warns if callers can avoid the login policy by not logging in.
func (h *sessionHandlers) warnOfOpenAPIs(q *middleware.Request) {
	rules := h.Auth.LoginRules()
	if rules == (auth.LoginRules{}) {
		return
	}
	if !h.Guard.EnforcesConsole() {
		q.Warn("the console requires no login, so the login policy does not protect it; set nacos.core.auth.console.enabled=true")
	}
	if !h.Guard.EnforcesAdminAPI() {
		q.Warn("the admin API requires no login, so the login policy does not protect it; set nacos.core.auth.admin.enabled=true")
	}
	if rules.RejectPasswords && !h.Guard.EnforcesClients() {
		q.Warn("the client API requires no login, so it still serves requests with a rejected password; set nacos.core.auth.enabled=true, and remove pharos.auth.mode")
	}
}

func describeRules(r auth.LoginRules) string {
	text, _ := json.Marshal(r) // numbers and flags always encode
	return string(text)
}

func (h *sessionHandlers) unlock(q *middleware.Request) (any, error) {
	f := form.Of(q)
	user := f.FullText("username")
	if f.Err != nil {
		return nil, f.Err
	}
	return true, h.Auth.Unlock(q.Context(), user)
}

// replacePassword changes a password without a login, which an expired password does not allow.
func (h *sessionHandlers) replacePassword(q *middleware.Request) (any, error) {
	f := form.Of(q)
	user, old, password := f.FullText("username"), f.FullText("old"), f.FullText("new")
	if f.Err != nil {
		return nil, f.Err
	}
	if err := h.Auth.ReplacePassword(loginContext(q), user, old, password, q.Address()); err != nil {
		return nil, passwordChangeError(err)
	}
	q.User = user // for the audit log
	q.Warn(h.Auth.ValidTokensWarning(user))
	return true, nil
}

// loginContext returns the context for checking a password that q presents.
func loginContext(q *middleware.Request) context.Context {
	return auth.WithClient(q.Context(), form.Agent(q))
}

// isBrowserLogin reports whether a login request comes from a web page. Browsers send Origin with
// every POST. The User-Agent is unreliable, because some HTTP libraries identify as browsers.
func isBrowserLogin(q *middleware.Request) bool { return q.Header("Origin") != "" }
