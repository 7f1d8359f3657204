package client_test

import (
	"errors"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/pharos-registry/pharos/cmd/client"
)

func TestDenialDoesNotDependOnTheMessage(t *testing.T) {
	for _, c := range []struct {
		key, denied, body, wantMsg string
		want                       client.Denial
	}{
		{"setup", "", "reworded", "reworded", client.DenialSetupCode},
		{"", "", "a proxy wants a one-time code", "a proxy wants a one-time code", ""},
		{"", "ann lacks x.", "denied.", "denied. ann lacks x.", ""},
		// For 0.9.0: its servers send no key.
		{"", "Login required. POST", "user not found!", "user not found!", ""},
		{"", "", "x; pass it in the code parameter", "x; pass it in the code parameter", client.DenialSetupCode},
	} {
		s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Pharos-Denial-Key", c.key)
			w.Header().Set("Pharos-Denied", c.denied)
			http.Error(w, c.body, http.StatusForbidden)
		}))
		t.Cleanup(s.Close)
		api, err := client.New(client.Options{Server: s.URL})
		if err != nil {
			t.Fatal(err)
		}
		_, err = api.Users().CreateAdmin(t.Context(), "admin", "password", "")
		e, ok := errors.AsType[*client.Error](err)
		if !ok || e.Denial != c.want || e.Msg != c.wantMsg || errors.Is(err, client.ErrSetupCode) != (c.want == client.DenialSetupCode) {
			t.Errorf("%+v: got %#v (%v)", c, e, err)
		}
	}
}
