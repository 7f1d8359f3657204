package integrations

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	st "github.com/pharos-registry/pharos/service/servicetest"
	"github.com/pharos-registry/pharos/test/support/grpctap"
	"github.com/pharos-registry/pharos/test/support/need"
	"github.com/pharos-registry/pharos/test/support/server"
	"github.com/pharos-registry/pharos/test/support/wait"
)

// The types of gRPC messages.
const (
	listPush          = "NotifySubscriberRequest"
	configPush        = "ConfigChangeNotifyRequest"
	subscribeResponse = "SubscribeServiceResponse"
	queryResponse     = "QueryServiceResponse"
)

const (
	largeListInstances = 300
	firstListedPort    = 7000
)

// Each gRPC product decodes a large instance list in pushes and in a response, and acknowledges every
// push. Each HTTP SDK follows such a list. The short form runs only the gRPC SDKs. The long form also
// runs the SDKs through the manual's nginx.
func TestLargeLists(t *testing.T) {
	short := os.Getenv("PHAROS_PRODUCTS") == "ci" && need.Size(true, false)
	for _, p := range selectedProducts(t) {
		check, usesGRPC := checkLargeLists, strings.Contains(p.Speaks, "gRPC")
		if !p.supports("discover") || p.Replay || (short && (p.Kind != "SDK" || !usesGRPC)) {
			continue
		}
		if !usesGRPC {
			if p.Kind != "SDK" {
				continue
			}
			check = checkLargeHTTPLists
		}
		t.Run(p.ID, func(t *testing.T) { check(t, p, false) })
		if p.Kind == "SDK" {
			t.Run(p.ID+" through nginx", func(t *testing.T) {
				need.Long(t)
				check(t, p, true)
			})
		}
	}
}

func checkLargeLists(t *testing.T, p *product, proxied bool) {
	t.Helper()
	s := startDeployment(t, 1)
	d, tap := startTappedDriver(t, s, p, proxied)
	d.mustRun(t, d.awaitReady, d.checkFollowsChange)
	t.Log(d.last("version"))
	if p.supports("config") {
		// An SDK fetches the changes that precede its listen request without a notification.
		for n := 100; len(tap.Messages(configPush)) < 2 && n < 110; n++ {
			d.mustRun(t, func(ctx context.Context) error { return d.publishConfigs(ctx, strconv.Itoa(n)) }, d.reports("config", strconv.Itoa(n)))
		}
		awaitAcknowledgments(t, tap, configPush)
	}

	want := followGrowingList(t, d)
	awaitAcknowledgments(t, tap, listPush)
	checkCompression(t, tap, listPush)
	d.kill()
	d.stop()

	// Without pushes, a new process can get the list only from a response.
	st.Must(t, s.write(t.Context(), http.MethodPut, "/v1/ns/operator/switches", "entry", "pushEnabled", "value", "false"))
	d, tap = startTappedDriver(t, s, p, proxied)
	d.mustRun(t, d.reports("instances", want))
	st.Equal(t, "pushes while they are disabled", len(tap.Messages(listPush)), 0)
	checkCompression(t, tap, subscribeResponse, queryResponse)
}

// checkLargeHTTPLists relies on the list being too large for a datagram, so that it arrives in a response.
func checkLargeHTTPLists(t *testing.T, p *product, proxied bool) {
	t.Helper()
	s := startDeployment(t, 1)
	d := startDriverAt(t, s, p, s.nodes[0].Port, proxied)
	d.mustRun(t, d.awaitReady, d.checkFollowsChange)
	followGrowingList(t, d)
}

// followGrowingList registers the large list, waits until the product reports it, and returns that report.
func followGrowingList(t *testing.T, d *driver) (want string) {
	t.Helper()
	ports, _ := d.expectedState()
	for i := range largeListInstances {
		registerLargePeer(t, d, firstListedPort+i)
		ports = slices.Insert(slices.Clone(ports), i, firstListedPort+i)
		if i >= largeListInstances-3 { // each of the last instances gets its own push
			want = strings.ReplaceAll(strings.Trim(fmt.Sprint(ports), "[]"), " ", ",")
			d.mustRun(t, d.reports("instances", want))
		}
	}
	return want
}

// startTappedDriver starts a product with an empty cache, and records its gRPC messages.
func startTappedDriver(t *testing.T, s *deployment, p *product, proxied bool) (*driver, *grpctap.Tap) {
	t.Helper()
	tap := grpctap.Start(t, s.nodes[0])
	return startDriverAt(t, s, p, tap.Port, proxied), tap
}

// startDriverAt starts a product that connects to the port upstream, directly or through nginx.
func startDriverAt(t *testing.T, s *deployment, p *product, upstream int, proxied bool) *driver {
	t.Helper()
	port, work := upstream, filepath.Join(t.TempDir(), p.ID)
	if proxied {
		port = server.FreePort(t)
		startNginx(t, port, []int{upstream, upstream, upstream}, "")
	}
	d := newDriver(s, p, loopback(port), findFreePortBlock(t, 17000), work)
	st.Must(t, d.launch(t.Context()))
	t.Cleanup(d.stop)
	return d
}

// mustRun runs steps in order, and ends the test with the driver's log at the first failure.
func (d *driver) mustRun(t *testing.T, steps ...func(context.Context) error) {
	t.Helper()
	for _, step := range steps {
		if err := d.whileRunning(t.Context(), step); err != nil {
			out, readErr := os.ReadFile(d.logPath())
			t.Fatalf("%v\nthe end of the driver's log:\n%s", errors.Join(err, readErr), tail(out))
		}
	}
}

// reports returns a step that waits for the protocol line "@ word want".
func (d *driver) reports(word, want string) func(context.Context) error {
	return func(ctx context.Context) error {
		return wait.Poll(ctx, func() error {
			if got := d.last(word); got != want {
				return fmt.Errorf("the product reports the %s %q, want %q", word, got, want)
			}
			return nil
		})
	}
}

// registerLargePeer adds an instance that needs no heartbeats to the watched service. Its metadata is
// partly random, so that even the compressed list exceeds the initial HTTP/2 window of 64 KiB.
func registerLargePeer(t *testing.T, d *driver, port int) {
	t.Helper()
	group, name, required := splitLine(d.last("watching"))
	metadata := map[string]string{"preserved.heart.beat.timeout": "3600000", "preserved.ip.delete.timeout": "3600000", "city": "北京"}
	st.Must(t, json.Unmarshal([]byte(cmp.Or(required, "{}")), &metadata))
	for range 14 {
		metadata["random"] += rand.Text()
	}
	encoded, err := json.Marshal(metadata)
	st.Must(t, err)
	st.Must(t, d.deployment.write(t.Context(), http.MethodPost, "/v1/ns/instance", peer{service{group, name}, port}.form("metadata", string(encoded))...))
}

// awaitAcknowledgments waits until the client has accepted every push of a type.
func awaitAcknowledgments(t *testing.T, tap *grpctap.Tap, kind string) {
	t.Helper()
	pushes := tap.Messages(kind)
	if len(pushes) == 0 {
		t.Fatalf("the server sent no %s", kind)
	}
	wait.Equal(t, fmt.Sprintf("unacknowledged pushes among %d of type %s", len(pushes), kind), 0, func() int {
		return len(slices.DeleteFunc(slices.Clone(pushes), tap.Acknowledged))
	})
	t.Logf("%s: all %d acknowledged", kind, len(pushes))
}

// checkCompression checks that large messages of these types were sent, and that they were compressed
// exactly if the client announced gzip.
func checkCompression(t *testing.T, tap *grpctap.Tap, types ...string) {
	t.Helper()
	large := slices.DeleteFunc(tap.Messages(types...), func(m grpctap.Message) bool { return len(m.Body) < 100<<10 })
	if len(large) == 0 {
		t.Fatalf("the server sent no large message of the types %v", types)
	}
	for i, m := range large {
		summary := fmt.Sprintf("%s: %d bytes of JSON sent as %d bytes; gzip announced: %t", m.Type, len(m.Body), m.WireSize, m.AcceptsGzip)
		if shrunk := m.WireSize < len(m.Body)/2; shrunk != m.AcceptsGzip {
			t.Error(summary)
		} else if i == len(large)-1 {
			t.Log(summary)
		}
	}
}
