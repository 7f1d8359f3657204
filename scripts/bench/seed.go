package main

import (
	"context"
	"fmt"
	"net/url"
	"strconv"
	"sync"
	"sync/atomic"
	"time"
)

// The default size of the test data.
const (
	defaultServices     = 1000
	instancesPerService = 10
)

// workers is the number of connections that load test data and send heartbeats.
const workers = 64

// address returns the IP address of instance i.
func address(i int) string {
	return fmt.Sprintf("10.%d.%d.%d", i/62500, i/250%250, i%250+1)
}

// seedConfigs publishes n configs of 1 KB.
func seedConfigs(ctx context.Context, host string, n int) error {
	content := kilobyte()
	return sendAll(ctx, host, n, func(i int) []byte {
		return post(host, "/v1/cs/configs", url.Values{"dataId": {"bench-" + strconv.Itoa(i)}, "group": {"DEFAULT_GROUP"}, "content": {content}})
	})
}

// sendAll sends n requests as fast as possible over several connections. A status other than 200 is
// an error.
func sendAll(ctx context.Context, host string, n int, request func(i int) []byte) error {
	bad, err := sendPaced(ctx, host, n, 0, request)
	if err == nil && bad > 0 {
		err = fmt.Errorf("%d of %d requests were not answered with 200", bad, n)
	}
	return err
}

// sendPaced sends n requests, spread evenly over the given duration unless it is 0. It returns the
// number of responses with a status other than 200.
func sendPaced(ctx context.Context, host string, n int, over time.Duration, request func(i int) []byte) (bad int64, err error) {
	var failed atomic.Int64
	var wg sync.WaitGroup
	errs := make(chan error, workers)
	for worker := range workers {
		wg.Go(func() {
			if err := pacedWorker(ctx, host, worker, n, over, request, &failed); err != nil {
				errs <- err
			}
		})
	}
	wg.Wait()
	close(errs)
	return failed.Load(), <-errs
}

func pacedWorker(ctx context.Context, host string, worker, n int, over time.Duration, request func(i int) []byte, failed *atomic.Int64) error {
	w, err := dial(ctx, host)
	if err != nil {
		return err
	}
	defer w.close()
	start := time.Now()
	for i := worker; i < n; i += workers {
		if over > 0 {
			due := time.Duration(float64(over) * float64(i) / float64(n))
			if ahead := due - time.Since(start); ahead > time.Millisecond && !pause(ctx, ahead) {
				return ctx.Err()
			}
		}
		status, _, err := w.call(request(i), 30*time.Second)
		if err != nil {
			return err
		}
		if status != 200 {
			failed.Add(1)
		}
	}
	return nil
}
