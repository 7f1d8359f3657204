package reliability

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pharos-registry/pharos/cmd/nodetest"
	"github.com/pharos-registry/pharos/cmd/settings"
	st "github.com/pharos-registry/pharos/service/servicetest"
	"github.com/pharos-registry/pharos/test/support/manual"
	"github.com/pharos-registry/pharos/test/support/need"
	"github.com/pharos-registry/pharos/test/support/server"
	"github.com/pharos-registry/pharos/test/support/wait"
)

// awaitMatch waits until the result of get matches want, in which … matches any text within a
// line.
func awaitMatch(t *testing.T, what, want string, get func() string) {
	t.Helper()
	wait.Equal(t, what, want, func() string {
		if got := get(); !manual.Matches(want, got) {
			return got
		}
		return want
	})
}

func TestDocumentedExamples(t *testing.T) {
	t.Parallel()
	const alarms = "monitoring.md#Alarms" // continues from the outage in the previous section
	need.Program(t, "curl")
	b, hook := startWebhook(t)
	s := server.Start(t, server.Options{DefaultAuth: true})
	sh := manual.AfterQuickStart(t, s)
	commands := manual.Code(t, "monitoring.md#Availability objectives", "console") + manual.Code(t, alarms, "console")
	const list = "$ pharos alarm list"
	before, after, _ := strings.Cut(strings.ReplaceAll(commands, "http://localhost:9000", hook), list)
	sh.Await(before)
	// Wait here, because the alarm takes seconds to fire and each retry starts a process.
	var sent []message
	wait.True(t, "a message", func() bool { sent = b.drain(); return len(sent) > 0 })
	call := func(args, want string) {
		t.Helper()
		sh.Await("$ pharos api " + args + "\n" + want)
	}
	call(api+"/alarm/list", `…"state":"firing","condition":"service_down",…"notified":…`)
	sh.Await(list + after)
	got := st.Join(append(sent, b.drain()...), func(m message) string { return m.Title + "\n" + m.Text })
	awaitMatch(t, "the message", strings.TrimSpace(manual.Code(t, alarms, "text")), func() string { return got })

	call(api+"/alarm/list", `…"silenced":true…`)
	for _, path := range []string{api + "/alarm/receiver/list", "/v3/console/ext/audit"} {
		call(path+` | grep '"ops"' | grep -vc -e s3cret -e /hook`, "1")
	}
	if strings.Contains(s.Log(), "s3cret") || strings.Contains(s.Log(), "/hook") {
		t.Error(s.Log())
	}
}

func TestInvalidParametersAreRejected(t *testing.T) {
	t.Parallel()
	need.Program(t, "curl")
	sh := manual.NewShell(t, server.Start(t, server.Options{}))
	for _, bad := range []string{
		"/sla", "/sla -G -d serviceName=G@@a@@b", "/sla/list -G -d namespaceId=a/b", "/sla/objective -X PUT -d serviceName=a -d target=high",
		"/alarm/list -G -d language=fr", "/alarm/receiver -X PUT -d name=x -d type=slack", "/alarm/silence -d name=a -d duration=1s",
	} {
		sh.Run("$ curl -s localhost:8848/nacos" + api + bad + " -o /dev/null -w '%{http_code}'\n400")
	}
}

// The availability report must include the time to detect a failed health check and the time until
// a subscriber acknowledges a push.
func TestDetectAndNotifyTimes(t *testing.T) {
	t.Parallel()
	app, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	st.Must(t, err)
	subscriber, err := net.ListenPacket("udp", "127.0.0.1:0")
	st.Must(t, err)
	t.Cleanup(func() { _, _ = app.Close(), subscriber.Close() })
	go func() {
		for b := make([]byte, 64<<10); ; {
			n, from, err := subscriber.ReadFrom(b)
			if err != nil {
				return
			}
			var push struct{ LastRefTime int64 }
			_ = json.Unmarshal(b[:n], &push)
			_, _ = subscriber.WriteTo(fmt.Appendf(nil, `{"type":"push-ack","lastRefTime":"%d"}`, push.LastRefTime), from)
		}
	}()
	port := func(a net.Addr) string { return strings.TrimPrefix(a.String(), "127.0.0.1:") }
	s := server.Start(t, server.Options{})
	send := func(method, target string) string {
		req, err := http.NewRequestWithContext(t.Context(), method, s.URL(target), http.NoBody)
		st.Must(t, err)
		req.Header.Set("User-Agent", "Nacos-Java-Client:v1.4.6")
		resp, err := http.DefaultClient.Do(req)
		st.Must(t, err)
		defer func() { _ = resp.Body.Close() }()
		body, err := io.ReadAll(resp.Body)
		st.Must(t, err)
		return strings.TrimSpace(string(body))
	}
	report := func() string { return send(http.MethodGet, api+"/sla?serviceName=db") }
	db := "/v1/ns/instance?serviceName=db&ephemeral=false&ip=127.0.0.1&port=" + port(app.Addr())
	st.Equal(t, "registered", send(http.MethodPost, db), "ok")
	awaitMatch(t, "the service", `…"serviceName":"db","state":"up"…`, report)
	changes := 0
	awaitMatch(t, "a push", `ok…"timeToNotify":{"count":…`, func() string {
		send(http.MethodGet, "/v1/ns/instance/list?serviceName=db&clientIP=127.0.0.1&udpPort="+port(subscriber.LocalAddr()))
		changes++
		return send(http.MethodPut, fmt.Sprint(db, "&metadata=change=", changes)) + report()
	})
	st.Must(t, app.Close())
	awaitMatch(t, "the outage", `…"state":"down"…"timeToDetect":{"count":…`, report)
}

func TestCertificateInConfigMode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		public, private, err := ed25519.GenerateKey(nil)
		st.Must(t, err)
		template := &x509.Certificate{DNSNames: []string{"pharos.test"}, NotBefore: time.Now().AddDate(-1, 0, 0), NotAfter: time.Now().AddDate(0, 0, 3)}
		cert, err := x509.CreateCertificate(rand.Reader, template, template, public, private)
		st.Must(t, err)
		der, err := x509.MarshalPKCS8PrivateKey(private)
		st.Must(t, err)
		file := filepath.Join(t.TempDir(), "tls.pem")
		st.Must(t, os.WriteFile(file, append(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: cert}), pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: der})...), 0o600))
		m := nodetest.New(t, 1).Nodes[0]
		m.Tune(func(s *settings.Settings) {
			s.Cluster.Standalone, s.Server.Function, s.TLS.Enabled, s.TLS.CertFile, s.TLS.KeyFile = true, settings.FunctionConfig, true, file, file
		})
		m.Start()
		awaitMatch(t, "alarms", `…The certificate \"pharos.test\" expires on 2000-01-04 00:00 UTC (node 10.0.0.1:8848)…`, func() string {
			return strings.TrimSpace(call(t, m, "GET", api+"/alarm/list", ""))
		})
	})
}
