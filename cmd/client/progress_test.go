package client_test

import (
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"

	"github.com/pharos-registry/pharos/cmd/client"
)

func TestRejectionByAProxyNamesItsLimit(t *testing.T) {
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "text/html")
		w.WriteHeader(http.StatusRequestEntityTooLarge)
		_, _ = io.WriteString(w, "<html>\r\n<head><title>413 Request Entity Too Large</title></head>\r\n</html>\r\n")
	}))
	defer proxy.Close()
	api, err := client.New(client.Options{Server: proxy.URL})
	if err != nil {
		t.Fatal(err)
	}
	if _, err = api.Apply(t.Context(), "", nil, client.Consent{}); err == nil || !strings.Contains(err.Error(), "client_max_body_size") {
		t.Errorf("got %v", err)
	}
}

func TestProgressStream(t *testing.T) {
	const lines = `{"done":0,"of":9,"checked":4}` + "\n" + `{"done":3,"of":9}` + "\n"
	for _, c := range []struct {
		name, end string
		want      error
		message   string
	}{
		{"success", `{"status":200}` + "\n" + `{"code":0,"data":{}}`, nil, ""},
		{"server without a status line", `{"code":0,"data":{}}`, nil, ""},
		{"failure", `{"status":503}` + "\n" + `{"code":30000,"data":"no leader"}`, client.ErrUnavailable, "no leader"},
		{"interruption", `{"code":0,"da`, client.ErrUnavailable, "at least 3 of 9 changes"},
	} {
		t.Run(c.name, func(t *testing.T) {
			server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
				w.Header().Set("Content-Type", "application/x-ndjson")
				_, _ = io.WriteString(w, lines+c.end)
			}))
			defer server.Close()
			api, err := client.New(client.Options{Server: server.URL})
			if err != nil {
				t.Fatal(err)
			}
			var got []client.Progress
			ctx := client.WithProgress(t.Context(), func(p client.Progress) { got = append(got, p) })
			_, err = api.Apply(ctx, "", nil, client.Consent{})
			if !errors.Is(err, c.want) || (err != nil && !strings.Contains(err.Error(), c.message)) {
				t.Errorf("got %v, want %v with %q", err, c.want, c.message)
			}
			if want := []client.Progress{{Of: 9, Checked: 4}, {Done: 3, Of: 9}}; !slices.Equal(got, want) {
				t.Errorf("got the progress %v, want %v", got, want)
			}
		})
	}
}
