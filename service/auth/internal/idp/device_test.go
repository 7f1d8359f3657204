package idp

import (
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"slices"
	"testing"
	"time"
)

func TestBeginDeviceClientAuthentication(t *testing.T) {
	t.Parallel()
	const basic, post = "client_secret_basic", "client_secret_post"
	for name, c := range map[string]struct {
		published, accepted, want []string
	}{
		"Dex ignores the header":     {[]string{basic, post}, []string{basic, post}, []string{post}},
		"client is limited to basic": {[]string{basic, post}, []string{basic}, []string{post, basic}},
		"no published methods":       {nil, []string{basic}, []string{basic}},
		"only post is published":     {[]string{post}, []string{post}, []string{post}},
		"wrong secret":               {[]string{basic, post}, nil, []string{post, basic}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			requests := make(chan string, 10)
			server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				method := ""
				if _, secret, _ := r.BasicAuth(); secret == "s3cret" {
					method += basic
				}
				if r.PostFormValue("client_secret") == "s3cret" {
					method += post
				}
				requests <- method
				if !slices.Contains(c.accepted, method) {
					http.Error(w, `{"error":"invalid_client"}`, http.StatusUnauthorized)
					return
				}
				_, _ = fmt.Fprint(w, `{"device_code":"device","user_code":"user","verification_uri":"http://127.0.0.1/confirm"}`)
			}))
			defer server.Close()
			p := New(Options{ClientID: "pharos", ClientSecret: "s3cret", KeysKept: time.Hour, HTTP: server.Client()}, slog.New(slog.DiscardHandler))
			p.discovery.Store(&discovery{Device: server.URL, Methods: c.published, fetchedAt: time.Now()})

			if _, _, err := p.BeginDevice(t.Context()); (err != nil) != (c.accepted == nil) {
				t.Errorf("BeginDevice() error = %v with accepted methods %v", err, c.accepted)
			}
			var got []string
			for len(requests) > 0 {
				got = append(got, <-requests)
			}
			if !slices.Equal(got, c.want) {
				t.Errorf("authentication methods = %v, want %v", got, c.want)
			}
		})
	}
}
