package replace_test

import (
	"encoding/json"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/config"
	"github.com/pharos-registry/pharos/service/config/keypaths"
	"github.com/pharos-registry/pharos/service/console/bulk"
	"github.com/pharos-registry/pharos/service/console/replace"
	"github.com/pharos-registry/pharos/service/governance/usage"
	"github.com/pharos-registry/pharos/service/servicetest"
)

type fixture struct {
	*replace.Service

	t *testing.T
	c *servicetest.Cluster
	n *servicetest.Node
}

func run(t *testing.T, test func(*testing.T, fixture)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		c := servicetest.New(t, 1)
		n := c.Nodes[0]
		use := usage.New(usage.Options{Queries: usage.NewQueries(), Config: n.Config, Peers: n.Peers, File: filepath.Join(t.TempDir(), "usage")})
		test(t, fixture{replace.New(n.Config, use, c.Masker, func(config.Key) error { return nil }), t, c, n})
	})
}

func (f fixture) actor(actor auth.Viewer) *bulk.Actor {
	return &bulk.Actor{Viewer: actor, Secrets: f.c.Masker.Viewer(actor.Allows, false), May: func(r auth.Resource, do auth.Action) error {
		if actor.Allows(r, do) {
			return nil
		}
		return service.Errorf(service.Forbidden, "no")
	}}
}

// chooseAllHits searches for a value and returns a replacement of all its hits.
func (f fixture) chooseAllHits(actor *bulk.Actor, value, with string) (*replace.Found, *replace.Replacement) {
	f.t.Helper()
	r := &replace.Replacement{Query: keypaths.Query{Value: value}, With: with}
	found, err := f.Find(f.t.Context(), actor, replace.Scope{}, r.Query)
	servicetest.Must(f.t, err)
	for _, m := range found.Items {
		c := replace.Chosen{Copy: m.Copy}
		for i := range m.Hits {
			c.Hits = append(c.Hits, i)
		}
		r.Chosen = append(r.Chosen, c)
	}
	return found, r
}

func (f fixture) content(k config.Key) string {
	f.t.Helper()
	text, err := f.n.Config.Text(f.t.Context(), k, "")
	servicetest.Must(f.t, err)
	return string(text.Content)
}

func asJSON(v ...any) string {
	b, _ := json.Marshal(v) //nolint:errchkjson // plain values
	return string(b)
}

func TestRolloutStaysPromotable(t *testing.T) {
	t.Parallel()
	run(t, func(t *testing.T, s fixture) {
		t.Helper()
		k, actor := servicetest.Config("dev", "a.yaml"), s.actor(auth.Viewer{})
		s.n.Publish(k, "password: hunter2\nurl: db://u:hunter2@one\n")
		servicetest.Must(t, s.n.Config.Publish(t.Context(), config.Publish{Key: k, BetaIPs: "10.0.0.1", Content: "password: hunter2\nurl: db://u:hunter2@two\n"}))
		found, r := s.chooseAllHits(actor, "hunter2", "fresh #1")
		plan, err := s.Preview(t.Context(), actor, r)
		servicetest.Must(t, err)
		if shown := asJSON(found, plan); len(found.Items) != 2 || len(plan.Changes[0].Outdates) > 0 || strings.Contains(shown, "hunter2") || strings.Contains(shown, "fresh") {
			t.Fatal(shown)
		}
		alone, err := s.Preview(t.Context(), actor, &replace.Replacement{Query: r.Query, With: r.With, Chosen: r.Chosen[:1]})
		servicetest.Must(t, err)
		servicetest.Equal(t, "without the gray copy", alone.Changes[0].Outdates, []string{"beta"})

		actor.By.Note = "hunter2 has leaked"
		_, err = s.Replace(t.Context(), actor, "dev", r)
		servicetest.Refused(t, "a note with the secret", err, service.BadParam)
		actor.By.Note = ""
		_, err = s.Replace(t.Context(), actor, "dev", r)
		servicetest.Must(t, err)
		_, err = s.n.Config.Promote(t.Context(), k, "beta", "", config.ExpectAny, config.Author{})
		servicetest.Must(t, err)
		servicetest.Equal(t, "promoted", s.content(k), "password: \"fresh #1\"\nurl: db://u:fresh%20%231@two\n")
	})
}

func TestOneOccurrenceIsReplacedAndSecretsStayHidden(t *testing.T) {
	t.Parallel()
	run(t, func(t *testing.T, s fixture) {
		t.Helper()
		k, actor := servicetest.Config("dev", "a.yaml"), s.actor(auth.Viewer{})
		s.n.Publish(k, "nodes: db,db2,db\npassword: hunter2\nnote: hunter2 hunter2x\n")
		secret, err := s.Find(t.Context(), actor, replace.Scope{}, keypaths.Query{Value: "hunter2", Match: keypaths.MatchWord})
		servicetest.Must(t, err)
		if strings.Contains(asJSON(secret), "hunter2") {
			t.Error(asJSON(secret))
		}

		r := &replace.Replacement{Query: keypaths.Query{Value: "db", Match: keypaths.MatchWord}, With: "new"}
		found, err := s.Find(t.Context(), actor, replace.Scope{}, r.Query)
		servicetest.Must(t, err)
		servicetest.Equal(t, "second hit", *found.Items[0].Hits[1].Parts, [3]string{"nodes: db,db2,", "db", ""})
		r.Chosen = []replace.Chosen{{Copy: found.Items[0].Copy, Hits: []int{1}}}
		_, err = s.Replace(t.Context(), actor, "dev", r)
		servicetest.Refused(t, "hits instead of occurrences", err, service.BadParam)
		r.Chosen[0].Occurrences = []int{1}
		_, err = s.Replace(t.Context(), actor, "dev", r)
		servicetest.Must(t, err)
		servicetest.Equal(t, "content", s.content(k), "nodes: db,db2,new\npassword: hunter2\nnote: hunter2 hunter2x\n")
	})
}

func TestConflictWritesNothing(t *testing.T) {
	t.Parallel()
	run(t, func(t *testing.T, s fixture) {
		t.Helper()
		a, b, actor := servicetest.Config("dev", "a"), servicetest.Config("dev", "b"), s.actor(auth.Viewer{})
		s.n.Publish(a, "old")
		s.n.Publish(b, "old")
		_, r := s.chooseAllHits(actor, "old", "new")
		s.n.Publish(b, "old, and more")
		_, err := s.Replace(t.Context(), actor, "dev", r)
		servicetest.Refused(t, "overtaken", err, service.Conflict)
		servicetest.Equal(t, "the other one", s.content(a), "old")
	})
}

func TestMaskedSecretsCannotBeGuessed(t *testing.T) {
	t.Parallel()
	run(t, func(t *testing.T, s fixture) {
		t.Helper()
		k, actor := servicetest.Config("dev", "a.yaml"), s.actor(s.c.User("rw", "dev:*:config/*", "test:*:config/*"))
		s.n.Publish(k, "host: one\npassword: hunter2\n")
		s.n.Publish(servicetest.Config("test", "a.yaml"), "host: two\n")
		s.n.Publish(servicetest.Config("prod", "a.yaml"), "host: hunter2\n")
		servicetest.Must(t, s.n.Config.Publish(t.Context(), config.Publish{Key: servicetest.Config("dev", "sealed"), Content: "hunter2", EncryptedKey: "k"}))
		right, _ := s.chooseAllHits(actor, "hunter2", "")
		wrong, _ := s.chooseAllHits(actor, "hunter3", "")
		servicetest.Equal(t, "a right guess", asJSON(right), asJSON(wrong))
		servicetest.Equal(t, "searched, masked, unread", []int{right.Searched, right.Masked, right.Unread}, []int{2, 1, 1})

		found, r := s.chooseAllHits(actor, "one", "three")
		servicetest.Equal(t, "locked", found.Items[0].Locked, "secrets")
		_, err := s.Replace(t.Context(), actor, "dev", r)
		servicetest.Refused(t, "beside a secret", err, service.Forbidden)

		transfer := &replace.Transfer{Source: found.Items[0].Copy, Target: found.Items[0].Copy, Paths: []string{"password"}}
		transfer.Target.Namespace, transfer.Target.MD5 = "test", config.Digest("host: two\n")
		_, err = s.Copy(t.Context(), actor, transfer)
		servicetest.Refused(t, "a copy of a secret", err, service.Forbidden)
		compared, err := s.Compare(t.Context(), s.actor(auth.Viewer{}), transfer)
		servicetest.Must(t, err)
		if len(compared.Keys) != 2 || strings.Contains(asJSON(compared), "hunter2") {
			t.Error(asJSON(compared))
		}
	})
}
