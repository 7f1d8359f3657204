package middleware

import (
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/iotest"
	"time"

	"github.com/gin-gonic/gin"

	"github.com/pharos-registry/pharos/service"
)

const (
	testFormType      = "application/x-www-form-urlencoded"
	testMultipartType = "multipart/form-data; boundary=b"
	testFormLimit     = 100 << 10
	testUploadLimit   = 2 << 20
	closingBoundary   = "--b--\r\n"
)

func fieldPart(value string) string {
	return "--b\r\nContent-Disposition: form-data; name=a\r\n\r\n" + value + "\r\n"
}

func filePart(content string) string {
	return "--b\r\nContent-Disposition: form-data; name=f; filename=f\r\n\r\n" + content + "\r\n"
}

// postBody sends a body through Parse to do, and returns the resulting error. length is the
// Content-Length, or -1 for a chunked body. Large uploads are stored in dir.
func postBody(t *testing.T, dir, contentType string, body io.Reader, length int64, do Handler) (err error) {
	t.Helper()
	route := &Route{Dialect: func(_ *Request, _ any, result error) { err = result }}
	gin.SetMode(gin.ReleaseMode)
	e := gin.New()
	e.POST("/", Serve(route, Chain(route, do, BodyLimits{MaxForm: testFormLimit, MaxUpload: testUploadLimit, Timeout: time.Minute, Dir: dir}.Parse()), nil))
	r := httptest.NewRequestWithContext(t.Context(), http.MethodPost, "/", body)
	r.ContentLength = length
	r.Header.Set("Content-Type", contentType)
	e.ServeHTTP(httptest.NewRecorder(), r)
	return err
}

// A handler never sees part of a body, and a rejected upload leaves no file behind.
func TestParseRejectsBadBodies(t *testing.T) {
	text := func(s string) io.Reader { return strings.NewReader(s) }
	interrupted := func(s string) io.Reader { return io.MultiReader(text(s), iotest.ErrReader(io.ErrUnexpectedEOF)) }
	filler := strings.Repeat("x", testUploadLimit)
	halfForm, onDisk := fieldPart(filler[:testFormLimit/2+1]), filePart(filler[:maxInMemoryUpload+1000])
	for _, tt := range []struct {
		name, contentType string
		body              io.Reader
		length            int64
		code              service.Code
		message           string
	}{
		{"form shorter than its Content-Length", testFormType, text("a=1"), 10, service.BadParam, "failed to read the request body"},
		{"interrupted chunked form", testFormType, interrupted("a=1"), -1, service.BadParam, "failed to read the request body"},
		{"oversized chunked form", testFormType, text(filler[:testFormLimit+1]), -1, service.TooLarge, "larger than 102400 bytes"},
		{"too many form parameters", testFormType, text(strings.Repeat("a&", MaxParams+1)), -1, service.BadParam, "10000 parameters"},
		{"no boundary", "multipart/form-data", text(fieldPart("1") + closingBoundary), -1, service.BadParam, "multipart form"},
		{"truncated field", testMultipartType, text(fieldPart("1")), -1, service.BadParam, "multipart form"},
		{"truncated file in memory", testMultipartType, text(filePart("1")), -1, service.BadParam, "multipart form"},
		{"interrupted file on disk", testMultipartType, interrupted(onDisk), -1, service.BadParam, "multipart form"},
		{"bad field after a file on disk", testMultipartType, text(onDisk + fieldPart("1")), -1, service.BadParam, "multipart form"},
		{"oversized Content-Length", testMultipartType, text(""), testUploadLimit + 1, service.TooLarge, "pharos.limits.upload"},
		{"oversized chunked upload", testMultipartType, text(filePart(filler) + closingBoundary), -1, service.TooLarge, "pharos.limits.upload"},
		{"fields exceed the form limit together", testMultipartType, text(halfForm + halfForm + closingBoundary), -1, service.TooLarge, "pharos.limits.body"},
		{"too many parts", testMultipartType, text(strings.Repeat(fieldPart(""), MaxParams) + filePart("") + closingBoundary), -1, service.BadParam, "10000 parameters"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			dir := t.TempDir()
			err := postBody(t, dir, tt.contentType, tt.body, tt.length, func(*Request) (any, error) {
				t.Error("the handler was called")
				return "ok", nil
			})
			if !service.Is(err, tt.code) || !strings.Contains(err.Error(), tt.message) {
				t.Errorf("got error %v, want code %d and %q", err, tt.code, tt.message)
			}
			if files, err := os.ReadDir(dir); err != nil || len(files) != 0 {
				t.Errorf("the upload directory contains %v, error %v", files, err)
			}
		})
	}
}

// Only large uploads need the disk, and a disk failure is reported as the server's fault.
func TestUploadStorage(t *testing.T) {
	for _, tt := range []struct {
		name     string
		size     int
		dir      string
		accepted bool
	}{
		{"small file without a directory", maxInMemoryUpload, "missing", true},
		{"large file", maxInMemoryUpload + 1000, ".", true},
		{"large file without a directory", maxInMemoryUpload + 1, "missing", false},
	} {
		t.Run(tt.name, func(t *testing.T) {
			content, got := "<"+strings.Repeat("x", tt.size-2)+">", []byte(nil)
			body := strings.NewReader(filePart(content) + closingBoundary)
			err := postBody(t, filepath.Join(t.TempDir(), tt.dir), testMultipartType, body, body.Size(), func(q *Request) (_ any, err error) {
				if u, ok := q.Params.File("f"); ok {
					got, err = io.ReadAll(io.NewSectionReader(u, 0, u.Size()))
				}
				return "ok", err
			})
			if tt.accepted && (err != nil || string(got) != content) {
				t.Errorf("the handler read %d of %d bytes, error %v", len(got), tt.size, err)
			}
			if !tt.accepted && (!service.Is(err, service.Unavailable) || !strings.Contains(err.Error(), "disk space")) {
				t.Errorf("got error %v, want a storage error", err)
			}
		})
	}
}
