package client_test

import (
	"context"
	"errors"
	"net/http"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pharos-registry/pharos/cmd/client"
)

type unresponsiveTransport struct{}

func (unresponsiveTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	<-r.Context().Done()
	return nil, r.Context().Err()
}

func TestCallsShareALoginAtAnUnresponsiveServer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, err := client.New(client.Options{Server: "http://127.0.0.1:1", User: "ann", Password: "secret", HTTP: &http.Client{Transport: unresponsiveTransport{}, Timeout: time.Minute}})
		if err != nil {
			t.Fatal(err)
		}
		start := time.Now()
		var wg sync.WaitGroup
		for range 8 {
			wg.Go(func() {
				if _, _, err := c.Token(t.Context()); err == nil || time.Since(start) != time.Minute {
					t.Errorf("got %v after %s, want an error after one timeout", err, time.Since(start))
				}
			})
		}
		synctest.Wait()
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if _, _, err := c.Token(ctx); !errors.Is(err, context.DeadlineExceeded) || time.Since(start) != time.Second {
			t.Errorf("a call with a deadline of 1s: %v after %s", err, time.Since(start))
		}
		wg.Wait()
	})
}
