package nodetest_test

import (
	"encoding/json"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pharos-registry/pharos/cmd/nodetest"
	"github.com/pharos-registry/pharos/cmd/settings"
	st "github.com/pharos-registry/pharos/service/servicetest"
	"github.com/pharos-registry/pharos/test/support/faketime"
)

// strictCache holds an instance list as the Go SDK does: it discards a list that is not dated after
// the previous one.
type strictCache struct {
	LastRefTime int64
	Hosts       []struct{ IP string }
}

func (c *strictCache) receive(t *testing.T, body []byte) {
	t.Helper()
	var message struct{ ServiceInfo strictCache }
	st.Must(t, json.Unmarshal(body, &message))
	if message.ServiceInfo.LastRefTime > c.LastRefTime {
		*c = message.ServiceInfo
	}
}

// Fake time stands still here, so all changes, responses and pushes fall into one millisecond.
func TestChangedListIsDatedAfterThePreviousList(t *testing.T) {
	for _, by := range []string{"push", "query"} {
		synctest.Test(t, func(t *testing.T) {
			l := nodetest.New(t, 1)
			m := l.Nodes[0]
			m.Tune(func(s *settings.Settings) { s.Naming.PushTaskDelay = 0 })
			m.Start()
			l.Ready()
			faketime.Pass(time.Second)
			caller := dial(t, l, m, "naming")
			defer caller.close()
			var cache strictCache
			cache.receive(t, caller.request("SubscribeServiceRequest", serviceRequest("web", `"subscribe":true`)).Body)
			for n := 1; n <= 5; n++ {
				sendAs(t, m, "", fmt.Sprint("POST /v1/ns/instance?serviceName=web&port=80&ip=10.2.0.", n))
				if by == "push" {
					cache.receive(t, caller.nextPush().Body)
				} else {
					cache.receive(t, caller.request("ServiceQueryRequest", serviceRequest("web", `"cluster":""`)).Body)
				}
				st.Equal(t, "instances after a "+by, len(cache.Hosts), n)
			}
		})
	}
}
