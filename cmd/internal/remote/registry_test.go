package remote

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pharos-registry/pharos/cmd/client"
	st "github.com/pharos-registry/pharos/service/servicetest"
)

// oneInstance is the v1 catalog of a server that has one instance.
type oneInstance struct {
	ephemeral bool
	lists     int // number of requests for the instance list
}

func (s *oneInstance) RoundTrip(r *http.Request) (*http.Response, error) {
	w := httptest.NewRecorder()
	if r.URL.Path == "/nacos/v1/ns/catalog/instances" {
		s.lists++
		_, _ = fmt.Fprintf(w, `{"list":[{"ip":"10.0.0.1","port":80,"clusterName":"DEFAULT","ephemeral":%t}]}`, s.ephemeral)
	} else {
		_, _ = w.WriteString(`[{"serviceName":"orders","groupName":"G","clusterMap":{"DEFAULT":{"hosts":[{"ip":"10.0.0.1","port":80}]}}}]`)
	}
	return w.Result(), nil
}

func TestInstanceThatBecomesPersistentIsNoticed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		nacos := &oneInstance{ephemeral: true}
		c, err := client.New(client.Options{Server: "http://127.0.0.1:8848/nacos", HTTP: &http.Client{Transport: nacos}})
		st.Must(t, err)
		r := &registryClient{apiClient: &apiClient{c: c}}
		var kinds []bool
		for range 3 {
			services, err := r.fetchCatalog(t.Context(), "")
			st.Must(t, err)
			for _, hosts := range services {
				kinds = append(kinds, hosts[0].Ephemeral)
			}
			nacos.ephemeral = false
			time.Sleep(hostKindsTTL * 2 / 3)
		}
		st.Equal(t, "ephemeral", kinds, []bool{true, true, false})
		st.Equal(t, "list requests", nacos.lists, 2)
	})
}
