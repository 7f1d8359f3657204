package persistence

import (
	"context"
	"database/sql"
	"errors"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"
)

// slowScanner sleeps inside database/sql, as SQLite does while the file is locked.
type slowScanner struct{}

func (slowScanner) Scan(any) error {
	time.Sleep(time.Second)
	return nil
}

// A goroutine that waited for the query on a mutex would stop the fake clock, and hang this test.
func TestCancelAndCloseDuringSleepingQuery(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		db, err := OpenFile(filepath.Join(t.TempDir(), "pharos.db"), Options{})
		if err != nil {
			t.Fatal(err)
		}
		ctx, cancel := context.WithCancel(t.Context())
		result := make(chan error, 1)
		go func() {
			result <- db.file.query(ctx, "VALUES (1), (2)", nil, func(r *sql.Rows) error { return r.Scan(slowScanner{}) })
		}()
		synctest.Wait()
		cancel()
		if err := db.Close(); err != nil {
			t.Error(err)
		}
		if err := <-result; !errors.Is(err, context.Canceled) {
			t.Errorf("the query returned %v, want it to be canceled", err)
		}
	})
}
