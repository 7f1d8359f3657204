package config_test

import (
	"context"
	"errors"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/pharos-registry/pharos/service/config"
	"github.com/pharos-registry/pharos/service/servicetest"
)

func permitAll(config.Key) error { return nil }

// missingSteps returns a request that creates each of n configs that does not exist yet.
func missingSteps(s *config.Service, n int) *config.ChangeSet {
	c := &config.ChangeSet{}
	for i := range n {
		if k := (config.Key{Group: "G", DataID: strconv.Itoa(i)}); s.MD5(k, "") == "" {
			c.Steps = append(c.Steps, config.Step{Group: k.Group, DataID: k.DataID, Expect: config.ExpectAbsent, Content: "v"})
		}
	}
	return c
}

func TestLargeApplyHoldsTheNamespaceBetweenItsChangeSets(t *testing.T) {
	j := newJournalFixture(t)
	var sizes []int
	j.s.OnApplied(func(ctx context.Context, set *config.Set) {
		sizes = append(sizes, len(set.Writes))
		servicetest.Equal(t, "locked", errors.Is(j.s.Unlocked(ctx, "", config.WholeNamespace), config.ErrBusy), true)
	})
	ctx, job := config.WithJob(t.Context())
	out, err := j.leader.Apply(ctx, missingSteps(j.s, 1002), permitAll)
	servicetest.Must(t, err)
	servicetest.Equal(t, "result", []any{out.Done, sizes, job.Progress()}, []any{1002, []int{1000, 2}, config.Progress{Done: 1002, Of: 1002}})
	servicetest.Must(t, j.s.Unlocked(t.Context(), "", config.WholeNamespace))
}

func TestLargeApplyValidatesEverythingFirst(t *testing.T) {
	j := newJournalFixture(t)
	c := missingSteps(j.s, 1001)
	c.Steps = append(c.Steps, config.Step{Group: "G", DataID: "bad.json", Expect: config.ExpectAbsent, Content: "{"})
	for range 2 { // an invalid text is not remembered as valid
		_, err := j.leader.Apply(t.Context(), c, permitAll)
		servicetest.Equal(t, "rejected, and missing", []any{err != nil, len(missingSteps(j.s, 1001).Steps)}, []any{true, 1001})
	}
}

func TestStoppedApplySaysWhatItWrote(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		j := newJournalFixture(t)
		j.writesLeft.Store(1 + 1002) // the lock, and the first set with its two journal writes
		_, err := j.failingApplier.Apply(t.Context(), missingSteps(j.s, 1005), permitAll)
		if err == nil || !strings.Contains(err.Error(), "the apply stopped after writing 1000 of 1005 changes") {
			t.Fatalf("got %v", err)
		}
		j.resume(t) // the leader releases the lock
		out, err := j.leader.Apply(t.Context(), missingSteps(j.s, 1005), permitAll)
		servicetest.Must(t, err)
		servicetest.Equal(t, "written by the second run", out.Done, 5)
	})
}
