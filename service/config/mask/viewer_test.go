package mask_test

import (
	"testing"
	"testing/synctest"

	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/config/mask"
	"github.com/pharos-registry/pharos/service/servicetest"
)

func TestViewer(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := servicetest.New(t, 1)
		const text, hidden = "password: hunter", "password: " + mask.Token
		n, secret, plain := c.Nodes[0], servicetest.Config("dev", "secret"), servicetest.Config("dev", "plain")
		n.Publish(secret, text)
		n.Publish(plain, "port: 80")
		reader, revealer := c.User("r", "dev:*:*"), c.User("r", "dev:*:*", "dev:*:reveal/*")
		for name, x := range map[string]struct {
			masker         *mask.Masker
			who            auth.Viewer
			hide           bool
			shown          string
			secrets, plain bool // whether the user may search or copy secrets, and copy a plain config
		}{
			"no masker":       {nil, reader, true, text, true, true},
			"reader":          {c.Masker, reader, false, hidden, false, true},
			"may reveal":      {c.Masker, revealer, false, text, true, true},
			"asks to hide":    {c.Masker, revealer, true, hidden, true, true},
			"other namespace": {c.Masker, c.User("r", "prod:*:*", "prod:*:reveal/*"), false, hidden, false, false},
		} {
			v := x.masker.Viewer(x.who.Allows, x.hide)
			ask := func(r auth.Resource, do auth.Action) error { return c.Auth.Authorize(*x.who.User, r, do) }
			servicetest.Equal(t, name, v.ShowAny(secret, new(text)), &x.shown)
			servicetest.Equal(t, name+": finds the key", v.Finds(secret, []byte(text), []byte("password")), true)
			servicetest.Equal(t, name+": finds the secret", v.Finds(secret, []byte(text), []byte("hunt")), x.secrets)
			servicetest.Equal(t, name+": copies a secret", v.MayCopy(t.Context(), n.Config, secret, ask) == nil, x.secrets)
			servicetest.Equal(t, name+": copies a plain text", v.MayCopy(t.Context(), n.Config, plain, ask) == nil, x.plain)
		}
	})
}
