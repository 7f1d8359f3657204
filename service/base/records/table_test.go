package records_test

import (
	"context"
	"errors"
	"log/slog"
	"path/filepath"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/base/records"
	"github.com/pharos-registry/pharos/service/base/store"
	st "github.com/pharos-registry/pharos/service/servicetest"
)

func TestEachNamespaceHasItsOwnLimit(t *testing.T) {
	db, err := persistence.Open(filepath.Join(t.TempDir(), "pharos.db"))
	st.Must(t, err)
	defer func() { st.Must(t, db.Close()) }()
	open := func(limit int) *records.Table[int] {
		table, err := records.Open(t.Context(), records.Store{Store: store.Plain(db), Log: slog.New(slog.DiscardHandler)},
			records.Kind{Name: "number", Plural: "numbers", Of: records.OfService, Limit: limit, Total: 8}, records.Hooks[int]{})
		st.Must(t, err)
		return table
	}
	put := func(table *records.Table[int], namespace string, n int) error {
		_, err := table.Change(t.Context(), records.Ref{Key: records.Key{Namespace: namespace, Name: strconv.Itoa(n)}},
			func(records.Record[int]) (*int, error) { return &n, nil })
		return err
	}
	table := open(5)
	var flood sync.WaitGroup
	for n := range 30 {
		flood.Go(func() { _ = put(table, "attic", n) })
	}
	flood.Wait()
	if table.Len() > 5 {
		t.Errorf("parallel writers have stored %d records", table.Len())
	}
	for n := range 30 {
		_ = put(table, "attic", n)
	}
	st.Equal(t, "records of a full namespace", table.Len(), 5)
	st.Must(t, put(table, "hall", 1))

	lower := open(2)
	st.Equal(t, "records after the limit was lowered", lower.Len(), 6)
	for k, r := range lower.Records {
		st.Must(t, put(lower, k.Namespace, *r.Value))
	}
	st.Refused(t, "one more above the limit", put(lower, "attic", 99), service.TooLarge)
	st.Must(t, errors.Join(put(lower, "a", 1), put(lower, "b", 1)))
	st.Refused(t, "one more than the server takes", put(lower, "c", 1), service.TooLarge)
}

func TestWaitForAnotherWriterHasADeadline(t *testing.T) {
	db, err := persistence.Open(filepath.Join(t.TempDir(), "pharos.db"))
	st.Must(t, err)
	defer func() { st.Must(t, db.Close()) }()
	table, err := records.Open(t.Context(), records.Store{Store: store.Plain(db), Log: slog.New(slog.DiscardHandler)},
		records.Kind{Name: "number", Plural: "numbers", Total: 8}, records.Hooks[int]{})
	st.Must(t, err)

	ref := records.Ref{Key: records.Key{Name: "a"}}
	_, err = table.Change(t.Context(), ref, func(records.Record[int]) (*int, error) {
		ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
		defer cancel()
		_, err := table.Change(ctx, ref, func(records.Record[int]) (*int, error) { return new(2), nil })
		st.Refused(t, "a write during another write", err, service.Unavailable)
		return new(1), nil
	})
	st.Must(t, err)
}
