package namespace_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/namespace"
	"github.com/pharos-registry/pharos/service/servicetest"
)

func TestCreateAndRemove(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := servicetest.New(t, 1)
		s, ctx := c.Namespaces, t.Context()
		for _, id := range []string{"configs", "services", " empty "} {
			servicetest.Must(t, s.Create(ctx, id, "name", nil))
		}
		for id, name := range map[string]string{"empty": "exists", "a/b": "slash", strings.Repeat("x", 129): "long", "blank": " ", "star": "a*"} {
			servicetest.Refused(t, id, s.Create(ctx, id, name, nil), service.NamespaceInvalid)
		}
		c.Nodes[0].Publish(servicetest.Config("configs", "app"), "1")
		c.Nodes[0].Register(servicetest.Service("services", "orders"), "10.1.0.1")
		for _, id := range []string{"configs", "services"} {
			servicetest.Refused(t, id, s.Remove(ctx, id), service.Conflict)
		}
		servicetest.Must(t, s.Remove(ctx, "empty"))
		for id, want := range map[string]bool{"configs": true, "services": true, "empty": false, "": false, "public": false} {
			got, err := s.Exists(ctx, id)
			servicetest.Must(t, err)
			servicetest.Equal(t, id+" exists", got, want)
		}
		servicetest.Must(t, s.Update(ctx, "configs", "renamed", nil))
		known, err := s.Known(ctx, c.User("r", "configs:*:*").Knows)
		servicetest.Must(t, err)
		servicetest.Equal(t, "known to a user", servicetest.Join(known, func(n namespace.Namespace) string { return fmt.Sprint(n.Name, " ", n.Configs) }), "public 0, renamed 1")
	})
}

func TestPolicies(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := servicetest.New(t, 1)
		s, ctx, public := c.Namespaces, t.Context(), []string{""}
		servicetest.Refused(t, "unknown namespace", s.SetPolicy(ctx, "dev", namespace.Policy{Note: true}), service.NamespaceMissing)
		for _, p := range []namespace.Policy{{Color: "pink"}, {Label: strings.Repeat("x", namespace.MaxLabel+1)}, {Label: "a\nb"}} {
			servicetest.Refused(t, fmt.Sprint(p), s.SetPolicy(ctx, "", p), service.BadParam)
		}
		servicetest.Must(t, s.SetPolicy(ctx, "", namespace.Policy{Protected: true, Note: true}))
		for name, x := range map[string]struct {
			consent        namespace.Consent
			confirm, noted []string
			want           string
		}{
			"no policy":        {confirm: []string{"dev"}, noted: []string{"dev"}, want: "allowed"},
			"confirmed":        {consent: namespace.Consent{Confirmed: []string{"public"}}, confirm: public, want: "allowed"},
			"others confirmed": {consent: namespace.Consent{Confirmed: []string{"", "dev"}}, confirm: public, want: "unconfirmed"},
			"blank note":       {consent: namespace.Consent{Note: " "}, noted: public, want: "note_required"},
			"longest note":     {consent: namespace.Consent{Note: strings.Repeat("改", 500)}, noted: public, want: "allowed"},
		} {
			got := "allowed"
			if e, ok := errors.AsType[*service.Error](s.Check(ctx, x.consent, x.confirm, x.noted)); ok {
				got = e.Key
			}
			servicetest.Equal(t, name, got, x.want)
		}
		servicetest.Refused(t, "long note", s.Check(ctx, namespace.Consent{Note: strings.Repeat("x", 501)}, nil, nil), service.BadParam)
		servicetest.Must(t, s.SetPolicy(ctx, "", namespace.Policy{}))
		servicetest.Must(t, s.Check(ctx, namespace.Consent{}, public, public))
	})
}
