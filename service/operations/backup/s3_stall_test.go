package backup

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pharos-registry/pharos/service/base/egress"
	st "github.com/pharos-registry/pharos/service/servicetest"
)

const objectSize = 8 << 20

// pipedStore returns an S3 store with in-memory connections, which work in fake time. After serve
// returns, a connection stays open until the test ends.
func pipedStore(t *testing.T, serve func(*http.Request, net.Conn)) Store {
	t.Helper()
	store, err := NewStore("s3://backups", S3Options{Endpoint: "http://127.0.0.1", AccessKey: "key", SecretKey: "secret"}, egress.Rule{})
	st.Must(t, err)
	store.(*s3Store).transport.next = &http.Transport{DisableKeepAlives: true, DialContext: func(context.Context, string, string) (net.Conn, error) {
		near, far := net.Pipe()
		t.Cleanup(func() { _ = far.Close() })
		go func() {
			if r, err := http.ReadRequest(bufio.NewReader(far)); err == nil {
				serve(r, far)
			}
		}()
		return near, nil
	}}
	return store
}

func respond(c net.Conn, size int) {
	_, _ = fmt.Fprintf(c, "HTTP/1.1 200 OK\r\nContent-Length: %d\r\nLast-Modified: %s\r\n\r\n", size, time.Now().UTC().Format(http.TimeFormat))
}

func object() *io.SectionReader {
	return io.NewSectionReader(strings.NewReader(strings.Repeat("x", objectSize)), 0, objectSize)
}

func TestUnresponsiveStore(t *testing.T) {
	calls := map[string]func(context.Context, Store) error{
		"upload":   func(ctx context.Context, s Store) error { return s.Put(ctx, "a.zip", object(), nil) },
		"delete":   func(ctx context.Context, s Store) error { return s.Delete(ctx, "a.zip") },
		"list":     func(ctx context.Context, s Store) error { _, err := s.List(ctx); return err },
		"download": func(ctx context.Context, s Store) error { _, err := download(ctx, io.Discard, s, "a.zip"); return err },
	}
	for name, call := range calls {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				store := pipedStore(t, func(r *http.Request, c net.Conn) {
					if r.Method == http.MethodGet { // stall in the middle of the body
						respond(c, objectSize)
						_, _ = io.WriteString(c, "<")
					}
				})
				ctx, cancel := context.WithTimeout(t.Context(), (maxAttempts+1)*stallTimeout)
				defer cancel()
				if err := call(ctx, store); err == nil || !strings.Contains(err.Error(), "no progress for 1m0s") {
					t.Errorf("got %v, want an error about the lack of progress", err)
				}
			})
		})
	}
}

func TestSlowStoreMayTakeHours(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		slowly := func(w io.Writer, r io.Reader) {
			for err := error(nil); err == nil; _, err = io.CopyN(w, r, 32<<10) {
				time.Sleep(stallTimeout / 3)
			}
		}
		store := pipedStore(t, func(r *http.Request, c net.Conn) {
			if r.Method == http.MethodPut {
				slowly(io.Discard, r.Body)
				respond(c, 0)
				return
			}
			respond(c, objectSize)
			slowly(c, object())
		})
		start := time.Now()
		st.Must(t, store.Put(t.Context(), "a.zip", object(), nil))
		st.Must(t, New(Options{Store: store}).Download(t.Context(), io.Discard, "a.zip"))
		st.Equal(t, "each transfer took over an hour", time.Since(start) > 2*time.Hour, true)
		time.Sleep(stallTimeout) // let the store finish its last sleep
	})
}
