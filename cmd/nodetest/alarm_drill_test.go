package nodetest_test

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/pharos-registry/pharos/cmd/nodetest"
	"github.com/pharos-registry/pharos/cmd/settings"
	"github.com/pharos-registry/pharos/service/monitoring/alarm"
	st "github.com/pharos-registry/pharos/service/servicetest"
)

const drillPassword = "the-first-one"

// drill is a server or cluster on which a test raises one alarm and follows its advice.
type drill struct {
	t     *testing.T
	lab   *nodetest.Lab
	m     *nodetest.Member         // the first node
	tune  func(*settings.Settings) // applies at the next start
	hooks *webhooks

	condition, admin string
	raised           bool
}

func newDrill(t *testing.T, size int) *drill {
	t.Helper()
	l := nodetest.New(t, size)
	d := &drill{t: t, lab: l, m: l.Nodes[0], tune: func(*settings.Settings) {}}
	for _, m := range l.Nodes {
		m.Tune(func(s *settings.Settings) {
			s.Cluster.Standalone, s.Auth.AdminPassword, s.Doctor.MinFree = size == 1, drillPassword, 0
			d.tune(s)
		})
	}
	return d
}

// run stores a config and two instances, and runs the steps. The alarm must then clear, and every
// node must still serve that data.
func (d *drill) run(condition string, steps func(*drill)) {
	d.condition = condition
	d.start(d.lab.Nodes...)
	d.send("PUT /v1/ns/operator/switches?entry=check&value=false", "POST"+payInstance+"1", "POST"+payInstance+"2")
	publish(d.t, d.m, "kept", "1")
	time.Sleep(10 * time.Second) // a service must serve before it can fail
	steps(d)
	st.Equal(d.t, "the steps waited for the alarm", d.raised, true)
	awaitAlarm(d.t, d.m, d.admin, condition, false)
	for _, m := range d.lab.Nodes {
		expectConfig(d.t, m, "kept", "1")
		expectPhrases(d.t, sendAs(d.t, m, d.admin, "GET /v1/ns/instance/list?serviceName=pay&healthyOnly=true"), `"ip":"127.0.2.1"`, `"ip":"127.0.2.2"`)
	}
}

// advises waits until the alarm fires, and checks that its advice names the next steps of the test.
func (d *drill) advises(phrases ...string) alarm.View {
	d.t.Helper()
	a := awaitAlarm(d.t, d.m, d.admin, d.condition, true)
	expectPhrases(d.t, a.Advice, phrases...)
	d.raised = true
	return a
}

func (d *drill) send(lines ...string) string {
	d.t.Helper()
	return sendAs(d.t, d.m, d.admin, lines...)
}

func (d *drill) start(nodes ...*nodetest.Member) {
	startEach(nodes...)
	d.lab.Ready()
	d.admin = login(d.t, d.m, "nacos", drillPassword)
}

func (d *drill) restartWith(tune func(*settings.Settings)) {
	d.m.Stop()
	d.tune = tune
	d.start(d.m)
}

// awaitAlarm waits until an alarm fires or has ended.
func awaitAlarm(t *testing.T, m *nodetest.Member, token, condition string, firing bool) alarm.View {
	t.Helper()
	var body string
	for end := time.Now().Add(alarm.Lookup(condition).For + 20*time.Minute); time.Now().Before(end); time.Sleep(5 * time.Second) {
		var list struct {
			Data struct{ PageItems []alarm.View }
		}
		body = sendAs(t, m, token, "GET /v3/admin/governance/alarm/list")
		st.Must(t, json.Unmarshal([]byte(body), &list))
		i := slices.IndexFunc(list.Data.PageItems, func(a alarm.View) bool { return a.Condition == condition })
		if firing && i >= 0 {
			return list.Data.PageItems[i]
		}
		if !firing && i < 0 {
			return alarm.View{}
		}
	}
	t.Fatalf("%s: want firing = %t, got %s", condition, firing, strings.TrimSpace(body))
	return alarm.View{}
}

// issueCertificate writes a key and a one-year certificate that expires in the given number of days.
func issueCertificate(t *testing.T, file string, days int) {
	t.Helper()
	public, private, err := ed25519.GenerateKey(nil)
	st.Must(t, err)
	c := &x509.Certificate{NotBefore: time.Now().AddDate(-1, 0, days), NotAfter: time.Now().AddDate(0, 0, days)}
	der, err := x509.CreateCertificate(rand.Reader, c, c, public, private)
	st.Must(t, err)
	key, err := x509.MarshalPKCS8PrivateKey(private)
	st.Must(t, err)
	st.Must(t, os.WriteFile(file, append(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}), pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key})...), 0o600))
	st.Must(t, os.Chtimes(file, time.Now(), time.Now())) // the file system does not use fake time
}
