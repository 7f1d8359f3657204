package explain

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/monitoring/clients"
)

// checkAccess reports whether the client may read r, and adds the steps that say why. It checks the
// account if the query names one, and the denials recorded for the client's address. It replaces a
// token's name in c with the token's principal.
func (s *Service) checkAccess(ctx context.Context, e *builder, c *Client, r auth.Resource, viewer auth.Viewer) (bool, error) {
	if err := s.resolveToken(e, c, viewer); err != nil {
		return false, err
	}
	allowed := s.checkAccount(e, c.User, r)
	if allowed && c.IP != "" && s.o.Denials != nil {
		denials, nodes := s.o.Denials(ctx, c.IP, viewer)
		e.addMissingNodes(nodes)
		allowed = e.addDenialSteps(denials, c.User, r)
	}
	switch {
	case !allowed:
		e.Summary = e.sprintf("The client is denied access.")
	case c.User == "" && s.o.Enforced:
		e.add(outcomeNote, "login", e.sprintf("permission"), "not checked; specify the user or token that the client logs in with")
	}
	return allowed, nil
}

// resolveToken replaces the name of a token in c.User with its principal. A user of the same name
// takes precedence.
func (s *Service) resolveToken(e *builder, c *Client, viewer auth.Viewer) error {
	if c.User == "" || !viewer.Sees(auth.Resource{Fixed: "console/permissions"}) {
		return nil
	}
	switch tokens := s.o.Auth.TokenPrincipals(c.User); {
	case len(tokens) == 0:
	case s.o.Auth.Exists(c.User):
		e.add(outcomeNote, "token_name", e.sprintf("permission"), "checks the user %s; for the token of that name, specify %q", c.User, tokens[0])
	case len(tokens) > 1:
		return service.Errorf(service.BadParam, `several users have a token named %s; specify one of "%s"`, c.User, strings.Join(tokens, `", "`)).
			Because("token_ambiguous", "values", strings.Join(tokens, ", ")).At("user")
	default:
		c.User = tokens[0]
	}
	return nil
}

// checkAccount reports whether user may read r, and adds a step with the result. An empty user is not
// checked. If authentication is not enforced, a missing permission is only a note.
func (s *Service) checkAccount(e *builder, user string, r auth.Resource) bool {
	if user == "" {
		return true
	}
	switch d := s.o.Auth.Explain(user, r, auth.Read); {
	case d.Allowed && !s.o.Enforced:
	case d.Allowed && auth.Person(user) != user:
		e.add(outcomeYes, "permitted", e.sprintf("permission"), "%s has read permission", user)
	case d.Allowed:
		e.add(outcomeYes, "permitted", e.sprintf("permission"), "%s has read permission through the role %s", user, d.Role)
	case s.o.Enforced:
		e.add(outcomeNo, "forbidden", e.sprintf("permission"), "%s has no read permission: %s", user, d.Reason)
		return false
	default:
		e.add(outcomeNote, "would_be_denied", e.sprintf("permission"), "%s would be denied if authentication were enforced: %s", user, d.Reason)
	}
	return true
}

// addDenialSteps adds a step for each account that was denied read access to r, or would have been.
// It reports false if a request was really denied. If user is not empty, it ignores the other senders.
func (b *builder) addDenialSteps(denials []clients.Denial, user string, r auth.Resource) (allowed bool) {
	allowed = true
	var steps []Step
	for i := range denials {
		d := &denials[i]
		switch {
		case !deniesRead(d, r), user != "" && user != cmp.Or(d.User, d.Login):
		case !d.Observed:
			allowed = false
			steps = append(steps, Step{outcomeNo, "denied", b.sprintf("permission"), b.sprintf("a recent request from this address was denied: %s", b.describeDenial(d))})
		case d.User != "": // on an open server, a client without credentials is not worth a note
			steps = append(steps, Step{outcomeNote, "would_be_denied", b.sprintf("permission"), b.sprintf("would be denied if authentication were enforced: %s", b.describeDenial(d))})
		}
	}
	steps = slices.Compact(steps)
	b.Steps = append(b.Steps, steps[:min(len(steps), maxClients)]...)
	return allowed
}

// deniesRead reports whether d applies to a read of r. A long poll that fails authentication is
// recorded before its configs are known, so it applies to every config.
func deniesRead(d *clients.Denial, r auth.Resource) bool {
	if d.Action != string(auth.Read) || d.Endpoint != "" {
		return false
	}
	if r.Kind == auth.Config && d.User == "" && strings.HasSuffix(d.Resource, ":"+auth.Config+"/*") {
		return true
	}
	return d.Resource == clients.PermissionName(r)
}

func (b *builder) describeDenial(d *clients.Denial) string {
	switch d.Reason {
	case clients.NoCredentials:
		return b.sprintf("the client sends no credentials")
	case clients.RejectedToken:
		return b.sprintf("the client's token is invalid, expired or revoked")
	case clients.RejectedPassword:
		return b.sprintf("the client's username or password is rejected")
	case clients.PublicPassword:
		return b.sprintf("the client uses the public default password")
	default:
		return b.sprintf("%s lacks read permission on %s", d.User, d.Resource)
	}
}
