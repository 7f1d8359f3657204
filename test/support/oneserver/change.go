package oneserver

import (
	"context"
	"errors"
	"net/http"
)

const changeName = "changed" // of the config, the namespace and the token of a Change

// Change is a publish and two revocations that can be checked for as long as the test wants. Unlike the
// activities, it needs no further write, so it also works while the database is down.
type Change struct {
	c       *Checker
	session string // a login token of the user who loses the permission
	token   namedToken
}

// PrepareChange publishes a config, and creates a permission and a token. It requires a Checker from Start,
// and can be called once.
func (c *Checker) PrepareChange(ctx context.Context) (*Change, error) {
	session, loginErr := c.login(ctx, reader)
	token, tokenErr := c.newToken(ctx, prefix+changeName)
	x := &Change{c, session, token}
	return x, errors.Join(loginErr, tokenErr,
		c.publish(ctx, changeName, 1),
		c.write(ctx, http.MethodPost, permissionPath, permission(prefix+changeName)),
		x.expect(ctx, 1, http.StatusNotFound))
}

// Apply publishes the config again, and revokes the permission and the token.
func (x *Change) Apply(ctx context.Context) error {
	return errors.Join(
		x.c.publish(ctx, changeName, 2),
		x.c.write(ctx, http.MethodDelete, permissionPath, permission(prefix+changeName)),
		x.c.write(ctx, http.MethodDelete, tokenPath, values("name", x.token.name)))
}

// Check records an anomaly for each response that does not reflect Apply.
func (x *Change) Check(ctx context.Context) error { return x.expect(ctx, 2, http.StatusForbidden) }

func (x *Change) expect(ctx context.Context, version, status int) error {
	return errors.Join(
		x.c.expectVersion(ctx, changeName, version),
		x.c.expectAccess(ctx, "permission", x.session, prefix+changeName, status),
		x.c.expectAccess(ctx, "token", x.token.secret, "", status))
}
