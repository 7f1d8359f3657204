// Package bucket is a mock of S3 on loopback. It has the one bucket "backups", lists one object to
// a page, and checks no signatures.
package bucket

import (
	"crypto/sha256"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
)

// The credentials of its one account.
const (
	AccessKey = "the-access-key"
	SecretKey = "the-secret-key"
)

// Server is a running mock.
type Server struct {
	URL    string
	Denies atomic.Bool // it refuses all requests, with an answer that repeats the access key

	mu      sync.Mutex // guards the following field
	objects map[string][]byte
}

// Start returns a mock that runs until the test ends.
func Start(tb testing.TB) *Server {
	tb.Helper()
	b := &Server{objects: map[string][]byte{}}
	s := httptest.NewServer(http.HandlerFunc(b.serve))
	tb.Cleanup(s.Close)
	b.URL = s.URL
	return b
}

func (b *Server) serve(w http.ResponseWriter, r *http.Request) {
	body, _ := io.ReadAll(r.Body)
	b.mu.Lock()
	defer b.mu.Unlock()
	switch key := strings.TrimPrefix(r.URL.Path, "/backups/"); {
	case b.Denies.Load(), !strings.Contains(r.Header.Get("Authorization"), AccessKey), r.Header.Get("X-Amz-Content-Sha256") != fmt.Sprintf("%x", sha256.Sum256(body)):
		http.Error(w, "<Error><Code>AccessDenied</Code><Message>"+AccessKey+"</Message></Error>", http.StatusForbidden)
	case r.Method == http.MethodPut:
		b.objects[key] = body
	case r.Method == http.MethodDelete:
		delete(b.objects, key)
	case key == "":
		page := ""
		for _, key := range slices.Sorted(maps.Keys(b.objects)) {
			if page == "" && key > r.URL.Query().Get("continuation-token") {
				page = "<IsTruncated>true</IsTruncated><NextContinuationToken>" + key + "</NextContinuationToken><Contents><Key>" + key + "</Key></Contents>"
			}
		}
		_, _ = io.WriteString(w, "<ListBucketResult>"+page+"</ListBucketResult>")
	case b.objects[key] == nil:
		http.Error(w, "<Error><Code>NoSuchKey</Code></Error>", http.StatusNotFound)
	default:
		_, _ = w.Write(b.objects[key])
	}
}
