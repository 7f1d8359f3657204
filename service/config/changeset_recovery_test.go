package config_test

import (
	"context"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/persistence/seal"
	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/config"
	st "github.com/pharos-registry/pharos/service/servicetest"
)

// An entry that a node cannot read stays in the journal, blocks only its own namespace, and is
// reported to the operator.
func TestUnreadableJournalEntry(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, j := t.Context(), newJournalFixture(t)
		sealWith := func(key, purpose string) string {
			keys, err := seal.NewKeyring([]seal.Key{seal.KeyOf([]byte(strings.Repeat(key, 32)))}, false)
			st.Must(t, err)
			body, err := keys.Seal([]byte(purpose), []byte("{}"))
			st.Must(t, err)
			return body
		}
		cases := map[string]struct{ body, reason string }{
			"unknown-key":    {sealWith("x", "change set"), "pharos.config.encryption.old-keys"},
			"damaged":        {sealWith("\x00", "another purpose"), "damaged"},
			"not-base64":     {"!!!", ""},
			"not-gzip":       {"AAAAAAAAAAAAAAAA", ""},
			"truncated-json": {`{"Writes":[`, ""},
			"unknown-op":     {`{"Writes":[{"Stored":"////"}]}`, ""},
			"unknown-extra":  {`{"Extras":[{"Kind":"future"}]}`, "upgrade the server"},
		}
		for tenant, c := range cases {
			_, err := j.db.Apply(ctx, persistence.PutDocument{
				Rows: 100,
				Kind: "change set", Key: tenant + "\n" + config.WholeNamespace, Modified: time.Now().UnixMilli(), Body: c.body,
			})
			st.Must(t, err)
		}
		st.RunFor(t, 2*time.Second, j.leader.Run)

		unfinished, err := j.leader.Unfinished(ctx)
		st.Must(t, err)
		for tenant, c := range cases {
			set, ok := unfinished[tenant]
			if !ok || !strings.Contains(set.Reason, c.reason) || strings.Contains(set.Reason, "still applying") {
				t.Errorf("%s: in the journal = %t, reason = %q, want %q", tenant, ok, set.Reason, c.reason)
			}
			st.Refused(t, tenant, j.s.Unlocked(ctx, tenant, config.WholeNamespace), service.Conflict)
		}
		st.Must(t, j.s.Unlocked(ctx, "other", config.WholeNamespace))
	})
}

func TestFinisherErrors(t *testing.T) {
	rejected, transient := service.Errorf(service.BadParam, "rejected"), service.Errorf(service.Unavailable, "no leader")
	type state struct {
		Failed, Written, Journaled bool
		Skipped                    int
	}
	synctest.Test(t, func(t *testing.T) {
		ctx, j := t.Context(), newJournalFixture(t)
		failOnce := func(err error) func(context.Context, []byte, *config.Applied) error {
			return func(context.Context, []byte, *config.Applied) (first error) {
				first, err = err, nil
				return first
			}
		}
		for name, c := range map[string]struct {
			before, after error
			want          state
		}{
			"before-rejects":   {before: rejected, want: state{Failed: true}},
			"before-transient": {before: transient, want: state{Failed: true, Journaled: true}},
			"after-rejects":    {after: rejected, want: state{Written: true, Skipped: 1}},
			"after-transient":  {after: transient, want: state{Failed: true, Written: true, Journaled: true}},
		} {
			j.s.Finish(name, config.Finisher{Before: failOnce(c.before), After: failOnce(c.after)})
			k, set := config.Key{Group: "G", DataID: name}, j.s.NewSet("test", "", config.Author{})
			st.Must(t, j.s.Publish(set.Plan(ctx), config.Publish{Key: k, Content: "new"}))
			st.Must(t, set.Add(name, nil))
			current := func() state {
				open, err := j.leader.Unfinished(ctx)
				st.Must(t, err)
				return state{Written: j.s.MD5(k, "") != "", Journaled: len(open) > 0}
			}

			out, err := set.Apply(ctx)
			got := current()
			got.Failed = err != nil
			if out != nil {
				got.Skipped = len(out.Skipped)
			}
			st.Equal(t, name, got, c.want)
			st.RunFor(t, 2*time.Second, j.leader.Run)
			st.Equal(t, name+" after recovery", current(), state{Written: c.want.Written || c.want.Journaled})
		}
	})
}

func TestChangeSetSkipsWritesAfterAConflict(t *testing.T) {
	ctx, s := t.Context(), newService(t)
	contested, free := config.Key{Group: "G", DataID: "contested"}, config.Key{Group: "G", DataID: "free"}
	publish(t, s, config.Publish{Key: contested, Content: "old"})
	set := s.NewSet("test", "", config.Author{})
	set.Halts = true // a conflict does not halt the set
	for _, p := range []config.Publish{{Key: contested, Content: "planned"}, {Key: contested, Content: "canary", Tag: "blue"}, {Key: free, Content: "planned"}} {
		st.Must(t, s.Publish(set.Plan(ctx), p))
	}
	st.Refused(t, "another namespace", s.Publish(set.Plan(ctx), config.Publish{Key: app, Content: "planned"}), service.BadParam)
	publish(t, s, config.Publish{Key: contested, Content: "later"})

	out, err := set.Apply(ctx)
	st.Must(t, err)
	st.Equal(t, "result", out, &config.Applied{Done: 1, Skipped: []string{
		"G/contested: modified or deleted by another request", "G/contested tag_blue: skipped because an earlier change was rejected",
	}})
	st.Equal(t, "contested config", servedContent(t, s, contested), "later later")
	st.Equal(t, "other config", servedContent(t, s, free), "planned planned")
}
