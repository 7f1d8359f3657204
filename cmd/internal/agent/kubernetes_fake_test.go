package agent

import (
	"encoding/pem"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/pharos-registry/pharos/cmd/nodetest"
	st "github.com/pharos-registry/pharos/service/servicetest"
)

// fakeKubernetes is an API server on the lab's in-memory network. Its namespace "shop" has the
// objects, "denied" denies access, and all others are empty.
// test/kube covers the real API server.
type fakeKubernetes struct {
	t            *testing.T
	address, dir string

	mu           sync.Mutex
	token, fault string
	events       []kubeEvent   // a resource version is an index into events
	changed      chan struct{} // closed and replaced on each change
}

type kubeEvent struct{ resource, name, kind, object string }

// matches reports whether r selects the event's object. Only Services have the sync's label, as is
// the case with hand-written Endpoints.
func (e kubeEvent) matches(r *http.Request) bool {
	return strings.HasSuffix(r.URL.Path, "/shop/"+e.resource) && (e.resource == "services" || r.FormValue("labelSelector") == "")
}

func newFakeKubernetes(t *testing.T, lab *nodetest.Lab, port int) *fakeKubernetes {
	t.Helper()
	k := &fakeKubernetes{t: t, address: fmt.Sprint("127.0.0.1:", port), dir: t.TempDir(), changed: make(chan struct{})}
	listener, err := lab.Net.Host(k.address).Listen(t.Context(), k.address)
	st.Must(t, err)
	server := &httptest.Server{Listener: listener, Config: &http.Server{Handler: k}}
	server.StartTLS()
	t.Cleanup(server.Close)
	st.Must(t, os.WriteFile(filepath.Join(k.dir, "ca.crt"), pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw}), 0o600))
	k.rotateToken()
	return k
}

func (k *fakeKubernetes) update(change func()) {
	k.mu.Lock()
	defer k.mu.Unlock()
	change()
	close(k.changed)
	k.changed = make(chan struct{})
}

func (k *fakeKubernetes) rotateToken() {
	k.update(func() {
		k.token += "x"
		st.Must(k.t, os.WriteFile(filepath.Join(k.dir, "account"), []byte(k.token), 0o600))
	})
}

func (k *fakeKubernetes) setFault(fault string) { k.update(func() { k.fault = fault }) }

func (k *fakeKubernetes) emit(kind, resource, name, fields string) {
	k.update(func() {
		k.events = append(k.events, kubeEvent{resource, name, kind, fmt.Sprintf(
			`{"metadata": {"namespace": "shop", "name": %q, "resourceVersion": "%d", "labels": {"kubernetes.io/service-name": %[1]q}}, %[3]s}`, name, len(k.events)+1, fields)})
	})
}

// set creates or updates a Service whose endpoints are 192.0.2.HOST:80.
func (k *fakeKubernetes) set(name string, hosts ...int) {
	var endpoints []string
	for _, host := range hosts {
		endpoints = append(endpoints, fmt.Sprintf(`{"addresses": ["192.0.2.%d"]}`, host))
	}
	k.setEndpoints(name, endpoints...)
}

// podEndpoint returns the endpoint of a pod at 192.0.2.HOST.
func podEndpoint(host int, uid string, ready bool) string {
	return fmt.Sprintf(`{"addresses": ["192.0.2.%d"], "targetRef": {"kind": "Pod", "name": "web-%[1]d", "uid": %q}, "conditions": {"ready": %t}}`, host, uid, ready)
}

func (k *fakeKubernetes) setEndpoints(name string, endpoints ...string) {
	k.emit("MODIFIED", "services", name, `"spec": {"ports": [{"port": 80, "protocol": "TCP"}]}`)
	k.emit("MODIFIED", "endpointslices", name, `"ports": [{"port": 80}], "endpoints": [`+strings.Join(endpoints, ",")+`]`)
}

// remove deletes a Service, and then its EndpointSlice, as the garbage collector does.
func (k *fakeKubernetes) remove(name string) {
	k.emit("DELETED", "services", name, `"spec": {}`)
	k.emit("DELETED", "endpointslices", name, `"endpoints": []`)
}

func (k *fakeKubernetes) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	k.mu.Lock()
	token, fault, events := k.token, k.fault, k.events
	k.mu.Unlock()
	switch page, _ := strconv.Atoi(r.FormValue("continue")); {
	case r.Header.Get("Authorization") != "Bearer "+token || strings.Contains(r.URL.Path, "/denied/"):
		w.WriteHeader(http.StatusForbidden)
	case fault == "down", fault == "partial list" && page > 0:
		w.WriteHeader(http.StatusServiceUnavailable)
	case fault == "proxy page":
		_, _ = io.WriteString(w, "{}")
	case r.FormValue("watch") != "":
		k.watch(w, r)
	default: // the first page is empty, and the second has all objects
		objects := map[string]string{}
		for _, e := range events {
			if page > 0 && e.matches(r) {
				objects[e.name] = e.object
				if e.kind == "DELETED" {
					delete(objects, e.name)
				}
			}
		}
		_, _ = fmt.Fprintf(w, `{"metadata": {"resourceVersion": "%d", "continue": %q}, "items": [%s]}`,
			len(events), []string{"1", ""}[page], strings.Join(slices.Collect(maps.Values(objects)), ","))
	}
}

func (k *fakeKubernetes) watch(w http.ResponseWriter, r *http.Request) {
	version, _ := strconv.Atoi(r.FormValue("resourceVersion"))
	period, _ := time.ParseDuration(r.FormValue("timeoutSeconds") + "s")
	for end := time.After(period); ; {
		k.mu.Lock()
		fault, events, changed := k.fault, k.events, k.changed
		k.mu.Unlock()
		if fault == "silent" {
			<-r.Context().Done()
		}
		if fault != "" {
			_, _ = io.WriteString(w, `{"type": "ERROR", "object": {"code": 410}}`+"\n")
			return
		}
		for ; version < len(events); version++ {
			if e := events[version]; e.matches(r) {
				_, _ = fmt.Fprintf(w, `{"type": %q, "object": %s}`+"\n", e.kind, e.object)
			}
		}
		_ = http.NewResponseController(w).Flush()
		select {
		case <-changed:
		case <-end:
			return
		case <-r.Context().Done():
			return
		}
	}
}
