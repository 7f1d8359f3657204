package persistence_test

import (
	"context"
	"fmt"
	"slices"
	"testing"

	"github.com/pharos-registry/pharos/persistence"
)

func TestHooksSeeEachEntryOfABatch(t *testing.T) {
	db, log := openLog(t)
	var seen []string
	db.ObserveAnnotated(func(_ persistence.Op, annotation []byte) persistence.Hooks {
		var before, after string
		content := func(ctx context.Context) string {
			c, err := db.Config(ctx, key("a"))
			if c == nil {
				return fmt.Sprint(err)
			}
			return c.Content
		}
		return persistence.Hooks{
			Write: func(ctx context.Context) func(context.Context, persistence.Result) {
				before = content(ctx)
				return func(ctx context.Context, _ persistence.Result) { after = content(ctx) }
			},
			Notify: func(context.Context) func(context.Context, persistence.Result) {
				return func(context.Context, persistence.Result) {
					seen = append(seen, fmt.Sprintf("%s: %s to %s", annotation, before, after))
				}
			},
		}
	})
	rejected := publish("a", "never")
	rejected.CAS = "another digest"
	batch := logEntries(t, 1, publish("a", "1"), publish("a", "2"), rejected, publish("a", "3"), publish("a", "4"))
	for i, author := range map[int]string{1: "ann", 2: "bob", 3: "carl"} {
		batch[i].Data = (&persistence.Annotation{Data: []byte(author)}).Wrap(batch[i].Data)
	}
	if v := must(db.SinceSealed(batch[1].Data))(t); v != persistence.FenceVersion {
		t.Errorf("an annotated entry needs version %d, want %d", v, persistence.FenceVersion)
	}
	log.ApplyBatch(batch)
	log.ApplyBatch(batch) // a replay
	if want := []string{"ann: 1 to 2", "carl: 2 to 3"}; !slices.Equal(seen, want) {
		t.Errorf("got %q, want %q", seen, want)
	}
}
