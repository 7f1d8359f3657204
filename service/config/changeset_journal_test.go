package config_test

import (
	"context"
	"log/slog"
	"path/filepath"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/persistence/seal"
	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/base/store/storetest"
	"github.com/pharos-registry/pharos/service/config"
	"github.com/pharos-registry/pharos/service/servicetest"
)

// journalFixture has two nodes on one database. The first node's writes fail once writesLeft
// reaches zero.
type journalFixture struct {
	db                     *persistence.DB
	failing, s             *config.Service
	failingApplier, leader *config.Applier
	writesLeft             atomic.Int64
}

func newJournalFixture(t *testing.T) *journalFixture {
	t.Helper()
	db, err := persistence.Open(filepath.Join(t.TempDir(), "pharos.db"))
	servicetest.Must(t, err)
	t.Cleanup(func() { servicetest.Must(t, db.Close()) })
	keys, err := seal.NewKeyring([]seal.Key{seal.KeyOf(make([]byte, 32))}, false)
	servicetest.Must(t, err)
	node := func(write storetest.Commit) (*config.Service, *config.Applier) {
		s := config.New(config.Options{Store: storetest.New(db, write), Log: slog.New(slog.DiscardHandler), MaxContent: 100})
		return s, config.NewApplier(s, config.Journal{Store: storetest.New(db, write), Keys: keys})
	}
	j := &journalFixture{db: db}
	j.failing, j.failingApplier = node(func(ctx context.Context, op persistence.Op) (persistence.Result, error) {
		if j.writesLeft.Add(-1) < 0 {
			return persistence.Result{}, persistence.ErrClosed
		}
		return db.Apply(context.WithoutCancel(ctx), op)
	})
	j.s, j.leader = node(db.Apply)
	return j
}

func (j *journalFixture) resume(t *testing.T) {
	t.Helper()
	running, stop := context.WithTimeout(t.Context(), time.Minute)
	defer stop()
	servicetest.Must(t, j.leader.Run(running))
}

// An undo of several changes writes one config several times.
func TestJournalCompletesTheWritesOfOneConfig(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		j := newJournalFixture(t)
		for made := range int64(4) {
			k, set := config.Key{Group: "G", DataID: strconv.FormatInt(made, 10)}, j.failing.NewSet("undo", "", config.Author{})
			for _, content := range []string{"c", "b", "a"} {
				servicetest.Must(t, j.failing.Publish(set.Plan(t.Context()), config.Publish{Key: k, Content: content}))
			}
			j.writesLeft.Store(1 + made)
			_, err := set.Apply(t.Context())
			servicetest.Equal(t, "interrupted", config.Transient(err), true)
			j.resume(t)
			history, err := j.s.History(t.Context(), k, 1, 1)
			servicetest.Must(t, err)
			servicetest.Equal(t, "after "+k.DataID+" writes", []any{j.s.MD5(k, ""), int(history.Total)}, []any{config.Digest("a"), 3})
		}
	})
}

// TestJournal lets a node fail after each of the five writes of a change set, and another resume.
func TestJournal(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx := t.Context()
		j := newJournalFixture(t)
		db, s, dying, leader, left := j.db, j.s, j.failingApplier, j.leader, &j.writesLeft
		all := func(config.Key) error { return nil }
		for i, x := range []struct {
			writes    int64
			meanwhile string
			want      string
		}{
			{0, "", "- old old"},
			{1, "", "new! new! -"},
			{2, "", "new! new! -"},
			{3, "", "new! new! -"},
			{4, "", "new! new! -"},
			{5, "", "new! new! -"},
			{1, "theirs", "new! theirs -"},
			{1, "old", "new! old -"}, // a rollback, before the write
			{4, "old", "new! old -"}, // and after it
		} {
			group := strconv.Itoa(i)
			put := func(name, content string) string {
				k := config.Key{Group: group, DataID: name}
				servicetest.Must(t, s.Publish(ctx, config.Publish{Key: k, Content: content}))
				return s.MD5(k, "")
			}
			set := &config.ChangeSet{Steps: []config.Step{
				{Group: group, DataID: "a", Expect: config.ExpectAbsent, Content: "new!"},
				{Group: group, DataID: "b", Expect: put("b", "old"), Content: "new!"},
				{Group: group, DataID: "c", Expect: put("c", "old"), Remove: true},
			}}
			left.Store(x.writes)
			_, err := dying.Apply(ctx, set, all)
			servicetest.Equal(t, "succeeded", err == nil, x.writes == 5)
			if x.meanwhile != "" {
				_, err = leader.Apply(ctx, set, all)
				servicetest.Refused(t, "a second set", err, service.Conflict)
				open, _ := db.Documents(ctx, "change set")
				servicetest.Equal(t, "in clear text", strings.Contains(open[0].Body, "new!"), false)
				time.Sleep(time.Second)
				put("b", x.meanwhile)
			}
			j.resume(t)
			got := []string{"-", "-", "-"}
			for i, step := range set.Steps {
				if row, _ := s.Detail(ctx, config.Key{Group: group, DataID: step.DataID}); row != nil {
					got[i] = row.Content
				}
			}
			servicetest.Equal(t, "case "+group, strings.Join(got, " "), x.want)
			open, err := db.Documents(ctx, "change set")
			servicetest.Must(t, err)
			servicetest.Equal(t, "left in the journal", len(open), 0)
		}
	})
}
