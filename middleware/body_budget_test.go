package middleware

import (
	"io"
	"net/http"
	"net/http/httptest"
	"runtime"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"
	"weak"

	"github.com/gin-gonic/gin"

	"github.com/pharos-registry/pharos/middleware/conn"
	"github.com/pharos-registry/pharos/service"
)

// stallingBody is a body that blocks before it returns EOF.
type stallingBody struct {
	io.Reader

	reached chan struct{} // signaled when all data has been read
	finish  chan struct{} // closed to release the EOF
}

func (s *stallingBody) Read(p []byte) (int, error) {
	n, err := s.Reader.Read(p)
	if err == io.EOF {
		s.reached <- struct{}{}
		<-s.finish
	}
	return n, err
}

// serveBodies returns a handler that parses bodies with room for three of maxTestBody bytes.
func serveBodies(do Handler) http.Handler {
	route := &Route{Dialect: func(q *Request, _ any, err error) {
		if service.Is(err, service.TooMany) {
			q.Gin.Status(http.StatusTooManyRequests)
		} else if err != nil {
			q.Gin.Status(http.StatusBadRequest)
		}
	}}
	limits := BodyLimits{MaxForm: maxTestBody, MaxUpload: maxTestBody, Timeout: time.Minute, Memory: conn.NewMemory(64*maxTestBody, maxTestBody)}
	gin.SetMode(gin.ReleaseMode)
	e := gin.New()
	e.POST("/", Serve(route, Chain(route, do, limits.Parse()), nil))
	return e
}

const maxTestBody = 1 << 20

func ignoreBody(*Request) (any, error) { return "", nil }

func formOfSize(n int) *strings.Reader { return strings.NewReader("a=" + strings.Repeat("x", n-2)) }

// Stalled bodies make other large bodies wait until their timeout, but do not affect smaller ones.
func TestBodyMemoryBudget(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h, start := serveBodies(ignoreBody), time.Now()
		expect := func(body io.Reader, contentType string, status int, at time.Duration) {
			r, w := httptest.NewRequestWithContext(t.Context(), http.MethodPost, "/", body), httptest.NewRecorder()
			r.Header.Set("Content-Type", contentType)
			h.ServeHTTP(w, r)
			if w.Code != status || time.Since(start) != at {
				t.Errorf("got status %d after %v, want %d after %v", w.Code, time.Since(start), status, at)
			}
		}
		const freed = 90 * time.Second
		reached, finish := make(chan struct{}), make(chan struct{})
		time.AfterFunc(freed, func() { close(finish) })
		var posts sync.WaitGroup
		for range 3 {
			posts.Go(func() { expect(&stallingBody{formOfSize(maxTestBody), reached, finish}, testFormType, 200, freed) })
			<-reached
		}
		expect(formOfSize(60<<10), testFormType, 200, 0)
		expect(formOfSize(200<<10), testFormType, 200, 0)
		expect(formOfSize(maxTestBody), testFormType, 429, time.Minute)
		file := filePart(strings.Repeat("x", maxTestBody-1000)) + closingBoundary
		for range 20 {
			posts.Go(func() { expect(formOfSize(maxTestBody), testFormType, 200, freed) })
			posts.Go(func() { expect(strings.NewReader(file), testMultipartType, 200, freed) })
		}
		posts.Wait()
	})
}

// Waiting requests must not block the admitted requests on the same HTTP/2 connection.
func TestWaitingBodiesOverHTTP2(t *testing.T) {
	s := httptest.NewUnstartedServer(serveBodies(ignoreBody))
	s.EnableHTTP2, s.Config.HTTP2 = true, conn.HTTP2()
	s.StartTLS()
	defer s.Close()
	post := func() {
		r, err := s.Client().Post(s.URL, testFormType, formOfSize(maxTestBody))
		if err != nil {
			t.Error(err)
			return
		}
		_ = r.Body.Close()
		if r.StatusCode != http.StatusOK || r.ProtoMajor != 2 {
			t.Errorf("got %s over %s", r.Status, r.Proto)
		}
	}
	post() // opens the connection
	var posts sync.WaitGroup
	for range 25 {
		posts.Go(post)
	}
	posts.Wait()
}

func TestStoredParameterDoesNotRetainBody(t *testing.T) {
	var stored string
	var body weak.Pointer[byte]
	err := postBody(t, "", testFormType, io.MultiReader(strings.NewReader("name=kept&"), formOfSize(50<<10)), -1, func(q *Request) (any, error) {
		stored, body = q.Params.Get("name"), weak.Make(&q.Params.Body[0])
		return "", nil
	})
	runtime.GC()
	if retained := body.Value() != nil; err != nil || retained || stored != "kept" {
		t.Errorf("got %q, %v; body retained: %t", stored, err, retained)
	}
}

func TestSmallFilesAreLimitedTogether(t *testing.T) {
	var p Params
	for i := range 5 {
		if err := p.addFile("f", formOfSize(maxInMemoryUpload-1), ""); service.Is(err, service.TooLarge) != (i == 4) {
			t.Errorf("file %d: %v", i, err)
		}
	}
}
