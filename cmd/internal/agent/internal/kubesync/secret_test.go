package kubesync

import (
	"encoding/json"
	"encoding/pem"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"testing"
)

// fakeSecret is an API server that has only the Secret shop/pharos.
type fakeSecret struct {
	mu         sync.Mutex
	data       map[string][]byte
	version    int
	concurrent map[string][]byte // another client writes these values after the next read
}

func (s *fakeSecret) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	s.mu.Lock()
	defer s.mu.Unlock()
	var patch struct {
		Metadata map[string]string
		Data     map[string][]byte
	}
	switch {
	case r.URL.Path != "/api/v1/namespaces/shop/secrets/pharos" || r.Header.Get("Authorization") != "Bearer account":
		http.Error(w, `{"message":"access denied"}`, http.StatusForbidden)
	case r.Method == http.MethodGet:
		_ = json.NewEncoder(w).Encode(map[string]any{"metadata": map[string]string{"resourceVersion": strconv.Itoa(s.version)}, "data": s.data})
		if s.concurrent != nil {
			s.write(s.concurrent)
			s.concurrent = nil
		}
	case r.Method != http.MethodPatch || r.Header.Get("Content-Type") != "application/merge-patch+json" || json.NewDecoder(r.Body).Decode(&patch) != nil:
		w.WriteHeader(http.StatusBadRequest)
	case patch.Metadata["resourceVersion"] != "" && patch.Metadata["resourceVersion"] != strconv.Itoa(s.version):
		w.WriteHeader(http.StatusConflict)
	default:
		s.write(patch.Data)
	}
}

func (s *fakeSecret) write(values map[string][]byte) {
	if s.data == nil {
		s.data = map[string][]byte{}
	}
	maps.Copy(s.data, values)
	s.version++
}

func (s *fakeSecret) value(key string) string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return string(s.data[key])
}

func (s *fakeSecret) start(t *testing.T) API {
	t.Helper()
	server, dir := httptest.NewTLSServer(s), t.TempDir()
	t.Cleanup(server.Close)
	api := API{Server: server.URL, TokenFile: filepath.Join(dir, "token"), CAFile: filepath.Join(dir, "ca.crt")}
	ca := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw})
	for file, content := range map[string][]byte{api.TokenFile: []byte("account\n"), api.CAFile: ca} {
		if err := os.WriteFile(file, content, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return api
}

func checkFill(t *testing.T, api API, want string) {
	t.Helper()
	if added, err := api.FillSecret(t.Context(), "shop", "pharos"); err != nil || strings.Join(added, " ") != want {
		t.Fatalf("FillSecret() = %q, %v; want %q", added, err, want)
	}
}

func TestFillSecretAddsOnlyMissingValues(t *testing.T) {
	generated := map[string]bool{}
	for _, tt := range []struct {
		data map[string][]byte
		want string
	}{
		{nil, "admin-password cluster-secret"},
		{map[string][]byte{"admin-password": []byte("own"), "other": []byte("own")}, "cluster-secret"},
		{map[string][]byte{"admin-password": {}, "cluster-secret": []byte("own")}, "admin-password"},
		{map[string][]byte{"admin-password": []byte("own"), "cluster-secret": []byte("own")}, ""},
	} {
		secret := &fakeSecret{data: maps.Clone(tt.data)}
		api := secret.start(t)
		checkFill(t, api, tt.want)
		checkFill(t, api, "")
		for key, old := range tt.data {
			if got := secret.value(key); len(old) > 0 && got != string(old) {
				t.Errorf("%s changed from %q to %q", key, old, got)
			}
		}
		for key := range strings.FieldsSeq(tt.want) {
			got := secret.value(key)
			if len(got) < map[string]int{"admin-password": 24, "cluster-secret": 43}[key] || generated[got] {
				t.Errorf("%s is %q, which is too short or was generated before", key, got)
			}
			generated[got] = true
		}
	}
}

func TestFillSecretKeepsAConcurrentWrite(t *testing.T) {
	secret := &fakeSecret{concurrent: map[string][]byte{"admin-password": []byte("first")}}
	api := secret.start(t)
	if _, err := api.FillSecret(t.Context(), "shop", "pharos"); err == nil || !strings.Contains(err.Error(), "409") {
		t.Fatalf("got %v, want a conflict", err)
	}
	checkFill(t, api, "cluster-secret")
	if got := secret.value("admin-password"); got != "first" {
		t.Errorf("admin-password is %q, want the other client's value", got)
	}
}

func TestFillSecretReportsADeniedRequest(t *testing.T) {
	_, err := new(fakeSecret).start(t).FillSecret(t.Context(), "shop", "other")
	if want := "failed to read the Secret shop/other: the API server responded with 403 Forbidden: access denied"; err == nil || err.Error() != want {
		t.Errorf("got %v, want %s", err, want)
	}
}
