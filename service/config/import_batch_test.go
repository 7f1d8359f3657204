package config_test

import (
	"context"
	"fmt"
	"strconv"
	"strings"
	"sync"
	"testing"
	"testing/synctest"

	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/base/store/storetest"
	"github.com/pharos-registry/pharos/service/config"
	"github.com/pharos-registry/pharos/service/servicetest"
)

func TestOverwriteNamesAConfigThatChangedMeanwhile(t *testing.T) {
	edited := config.Key{Group: "g", DataID: "b"}
	var edit sync.Once
	s := newService(t, func(o *config.Options) {
		db := o.Store.DB
		o.Store = storetest.New(db, func(ctx context.Context, op persistence.Op) (_ persistence.Result, err error) {
			if p, ok := op.(persistence.PublishConfig); ok && p.ConfigKey == edited && p.Content == "new" {
				edit.Do(func() {
					_, err = db.Apply(ctx, persistence.PublishConfig{ConfigKey: edited, Writer: p.Writer, Content: "edit", MD5: config.Digest("edit")})
				})
				if err != nil {
					t.Error(err)
				}
			}
			return db.Apply(ctx, op)
		})
	})
	publish(t, s, config.Publish{Key: edited, Content: "old"})
	got, err := importArchive(t.Context(), s, archive(t, entry{"g/a", "new"}, entry{"g/b", "new"}, entry{"g/c", "new"}), config.Overwrite, allowAll)
	servicetest.Must(t, err)
	servicetest.Equal(t, "result", got, &config.Imported{Succeeded: 2, Skipped: 1, SkippedData: []config.Named{{DataID: "b", Group: "g"}}})
	servicetest.Equal(t, "the edit remains", s.MD5(edited, ""), config.Digest("edit"))
}

// The context has no Job, as for a Nacos client.
func TestStoppedImportPromisesOnlyWhatTheJournalCompletes(t *testing.T) {
	const retries = "the server will retry %d more as soon as it can write again"
	for _, c := range []struct {
		policy          config.Policy
		total, accepted int
		end             string
	}{
		{config.Overwrite, 5, 5, retries},
		{config.Overwrite, 1005, 1000, retries + "; run it again to write the rest"},
		{config.Abort, 1005, 1000, retries + "; run it again with the policy SKIP to write the rest"},
	} {
		synctest.Test(t, func(t *testing.T) {
			const written = 3
			j, entries := newJournalFixture(t), make([]entry, c.total)
			for i := range entries {
				entries[i] = entry{"G/" + strconv.Itoa(i), "v"}
			}
			j.writesLeft.Store(1 + written) // the first write adds the set to the journal
			_, err := importArchive(t.Context(), j.failing, archive(t, entries...), c.policy, allowAll)
			text, start := service.Text(err), fmt.Sprintf("the import stopped after writing %d of %d changes: ", written, c.total)
			if !strings.HasPrefix(text, start) || !strings.HasSuffix(text, fmt.Sprintf(c.end, c.accepted-written)) {
				t.Errorf("got %q", text)
			}
			j.resume(t)
			servicetest.Equal(t, "missing", len(missingSteps(j.s, c.total).Steps), c.total-c.accepted)
		})
	}
}

func TestStoppedDeletionSaysHowFarItGot(t *testing.T) {
	j := newJournalFixture(t)
	_, err := j.leader.Apply(t.Context(), missingSteps(j.s, 1005), permitAll)
	servicetest.Must(t, err)
	ids := make([]int64, 1005)
	for i := range ids {
		ids[i] = int64(i + 1)
	}
	j.writesLeft.Store(1 + 3)
	text := service.Text(j.failing.RemoveAll(t.Context(), ids, config.Author{}, permitAll))
	if !strings.HasPrefix(text, "the deletion stopped after writing 3 of 1005 changes") || !strings.Contains(text, "will retry 997 more") {
		t.Errorf("got %q", text)
	}
}
