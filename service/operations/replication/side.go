package replication

import (
	"cmp"
	"context"
	"errors"
	"sync"
	"sync/atomic"

	"github.com/pharos-registry/pharos/service/operations/transfer"
)

// Batches reads and writes several configs of one namespace in one request.
type Batches interface {
	// ReadConfigs returns the record or the history of each of the first keys, and of at least one.
	ReadConfigs(ctx context.Context, keys []transfer.Key, history bool) ([]transfer.Item, error)
	// PutConfigs returns the reason why each change was rejected, or "" for a change that was applied.
	PutConfigs(ctx context.Context, changes []transfer.Change) ([]string, error)
}

// read returns the record or the history of each of the first keys, and of at least one. It stops at about
// transfer.MaxBatchBytes. An error affects all keys.
func (s *Side) read(ctx context.Context, keys []transfer.Key, history bool) ([]transfer.Item, error) {
	if s.Batches != nil && len(keys) > 1 {
		return s.Batches.ReadConfigs(ctx, keys, history)
	}
	items := make([]transfer.Item, len(keys))
	var size atomic.Int64
	n, err := runInOrder(ctx, len(keys), func(i int) (more bool, err error) {
		if history {
			items[i].History, err = s.History(ctx, keys[i])
		} else {
			items[i].Record, err = s.Get(ctx, keys[i])
		}
		if err != nil {
			items[i] = transfer.Item{Error: err.Error()}
		}
		return size.Add(int64(transfer.Size(items[i].Record, items[i].History))) < transfer.MaxBatchBytes, err
	})
	return items[:n], err
}

// write applies changes, and returns the reason why each was rejected, or "". After an error, any of the
// changes may have been applied.
func (s *Side) write(ctx context.Context, changes []transfer.Change) ([]string, error) {
	if s.Batches != nil && len(changes) > 1 {
		return s.Batches.PutConfigs(ctx, changes)
	}
	reasons := make([]string, len(changes))
	_, err := runInOrder(ctx, len(changes), func(i int) (bool, error) {
		err := s.Put(ctx, changes[i])
		if err != nil {
			reasons[i] = err.Error()
		}
		return true, err
	})
	return reasons, err
}

// runInOrder starts fn for the indexes from 0 to n-1, at most maxParallel at a time, and returns the number of
// calls. It starts no further call once fn has returned false or ErrDown, and ignores other errors.
func runInOrder(ctx context.Context, n int, fn func(i int) (more bool, err error)) (started int, down error) {
	var mu sync.Mutex // guards started, down and n
	var wg sync.WaitGroup
	for range min(n, maxParallel) {
		wg.Go(func() {
			mu.Lock()
			defer mu.Unlock()
			for started < n && down == nil && ctx.Err() == nil {
				i := started
				started++
				mu.Unlock()
				more, err := fn(i)
				mu.Lock()
				if !more {
					n = started
				}
				if errors.Is(err, ErrDown) {
					down = err
				}
			}
		})
	}
	wg.Wait()
	return started, cmp.Or(down, ctx.Err())
}
