package backup

import (
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/minio/minio-go/v7"
)

type panickingTransport struct{}

func (panickingTransport) RoundTrip(*http.Request) (*http.Response, error) { panic("malformed") }

// Some calls of the S3 library handle the response in a goroutine of their own, where a panic would end the process.
func TestPanicInAnS3RequestIsAnError(t *testing.T) {
	client, err := minio.New(placeholderHost, &minio.Options{Transport: panickingTransport{}, Region: placeholderHost})
	if err != nil {
		t.Fatal(err)
	}
	s, ctx := &s3Store{s3: minio.Core{Client: client}, name: "bucket"}, t.Context()
	errs := map[string]error{
		"Put":    s.Put(ctx, "a", io.NewSectionReader(strings.NewReader("a"), 0, 1), nil),
		"Delete": s.Delete(ctx, "a"),
	}
	_, errs["Get"] = s.Get(ctx, "a")
	_, errs["List"] = s.List(ctx)
	for call, err := range errs {
		if err == nil || !strings.Contains(err.Error(), "malformed") {
			t.Errorf("%s: got %v, want the panic as an error", call, err)
		}
	}
}
