package idp

import (
	"log/slog"
	"net/http"
	"strings"
	"testing"
)

type panickingTransport struct{}

func (panickingTransport) RoundTrip(*http.Request) (*http.Response, error) { panic("malformed") }

// Discovery runs in the background, where no request handler recovers.
func TestPanicInDiscoveryIsAnError(t *testing.T) {
	p := New(Options{Issuer: "https://idp.test", HTTP: &http.Client{Transport: panickingTransport{}}}, slog.New(slog.DiscardHandler))
	if err := p.fetchDiscovery(t.Context()); err == nil || !strings.Contains(err.Error(), "malformed") {
		t.Errorf("got %v, want the panic as an error", err)
	}
}
