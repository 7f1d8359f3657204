package doctor_test

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"maps"
	"net"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/pharos-registry/pharos/cmd/cli"
	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/service/monitoring/doctor"
	st "github.com/pharos-registry/pharos/service/servicetest"
	"github.com/pharos-registry/pharos/test/support/database"
	"github.com/pharos-registry/pharos/test/support/need"
	"github.com/pharos-registry/pharos/test/support/server"
	"github.com/pharos-registry/pharos/test/support/wait"
)

const (
	password       = "A-long-pass-42"
	minFreeDiskKey = "pharos.doctor.min-free-disk"

	// productionChecks lists the checks that report on any server that is not set up for
	// production.
	productionChecks = "single_node,no_backups,backups_beside_data,no_receiver"
)

// unresolvableHost has a label that is too long, so resolving it fails without a DNS query.
var unresolvableHost = strings.Repeat("x", 64) + ".invalid"

type settingMap = map[string]string

// baseSettings adds more to settings that disable the doctor checks for authentication, free disk
// space and production readiness.
func baseSettings(more settingMap) settingMap {
	set := settingMap{minFreeDiskKey: "0", "pharos.doctor.skip": "auth_open,no_admin," + productionChecks}
	maps.Copy(set, more)
	return set
}

// awaitFindings runs "pharos doctor" until exactly the given checks have findings, and returns the
// exit status.
func awaitFindings(t *testing.T, address, checks, fix string, env ...string) (code int) {
	t.Helper()
	var r doctor.Report
	wait.Eventually(t, func() error {
		var out string
		code, out = server.Run(t, env, "doctor", "--server", address, "--timeout", "20s", "-o", "json")
		r = doctor.Report{}
		if err := json.NewDecoder(strings.NewReader(out[max(strings.Index(out, "{\n"), 0):])).Decode(&r); err != nil { // skip any net/http log lines
			t.Fatalf("%v: %s", err, out)
		}
		if checksOf(r.Findings) != checks {
			return fmt.Errorf("found %+v, want %q", r.Findings, checks)
		}
		return nil
	})
	checkFindings(t, r.Findings, checks, fix)
	return code
}

func writeFile(t *testing.T, path, content string) string {
	t.Helper()
	st.Must(t, os.WriteFile(path, []byte(content), 0o700))
	return path
}

func loopback(port int) string { return "127.0.0.1:" + strconv.Itoa(port) }

func listen(t *testing.T, port int) net.Listener {
	t.Helper()
	l, err := net.Listen("tcp", loopback(port))
	st.Must(t, err)
	t.Cleanup(func() { _ = l.Close() })
	return l
}

func TestConnectivityFindings(t *testing.T) {
	t.Parallel()
	server.OneNode(t, "kills the server")
	s := server.Start(t, server.Options{Settings: baseSettings(settingMap{
		"pharos.auth.mode": "off", "pharos.doctor.skip": "auth_open,no_admin,management_open," + productionChecks, // the proxy below is not local
	})})
	st.Equal(t, "exit status", awaitFindings(t, s.URL(""), "", ""), 0)
	st.Equal(t, "exit status", awaitFindings(t, s.Base()+"/other", "wrong_path", "context path"), 7)
	awaitFindings(t, "https://"+s.Addr()+"/nacos", "wrong_scheme", "http://")
	awaitFindings(t, "http://"+loopback(s.Port+1000)+"/nacos", "wrong_port", "1000 above")
	awaitFindings(t, "http://"+unresolvableHost+"/nacos", "server_name", "DNS", "NO_PROXY=*")

	port := server.FreePort(t)
	forward := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: s.Addr()})
	forward.ModifyResponse = func(r *http.Response) error {
		r.Header.Set("Date", time.Now().Add(time.Hour).UTC().Format(http.TimeFormat))
		return nil
	}
	proxy := &httptest.Server{Listener: listen(t, port), Config: &http.Server{Handler: forward}}
	proxy.Start()
	defer proxy.Close()
	awaitFindings(t, proxy.URL+"/nacos", "grpc_unreachable client_clock", "forward TCP port "+strconv.Itoa(port+1000))

	s.Kill()
	awaitFindings(t, s.URL(""), "server_down", "pharos preflight")
}

// writeCertificate writes a one-year certificate that expires in the given number of days, and its
// key, to a single file. It returns the path.
func writeCertificate(t *testing.T, days int) string {
	t.Helper()
	public, private, err := ed25519.GenerateKey(nil)
	st.Must(t, err)
	c := &x509.Certificate{NotBefore: time.Now().AddDate(-1, 0, days), NotAfter: time.Now().AddDate(0, 0, days), IPAddresses: []net.IP{{127, 0, 0, 1}}}
	der, err := x509.CreateCertificate(rand.Reader, c, c, public, private)
	st.Must(t, err)
	key, err := x509.MarshalPKCS8PrivateKey(private)
	st.Must(t, err)
	return writeFile(t, filepath.Join(t.TempDir(), "tls.pem"),
		string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}))+string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key})))
}

const allowPlaintext = "nacos.remote.server.rpc.tls.compatibility"

func TestPlaintextGRPC(t *testing.T) {
	t.Parallel()
	s := server.Start(t, server.Options{Settings: baseSettings(settingMap{"nacos.remote.server.rpc.tls.enableTls": "true"})})
	st.Equal(t, "exit status", awaitFindings(t, s.URL(""), "grpc_plaintext", allowPlaintext+"=false"), 7)
}

func TestCertificates(t *testing.T) {
	t.Parallel()
	file := writeCertificate(t, 5)
	s := server.New(t, server.Options{Settings: baseSettings(settingMap{"pharos.tls.enabled": "true", "pharos.tls.cert": file, "pharos.tls.key": file})})
	s.Launch()
	awaitFindings(t, s.URL(""), "wrong_scheme", "https://")
	awaitFindings(t, "https://"+s.Addr()+"/nacos", "tls_refused", "--ca", "SSL_CERT_FILE="+writeCertificate(t, 5), "SSL_CERT_DIR="+t.TempDir())
	awaitFindings(t, "https://"+s.Addr()+"/nacos", "certificate_expiring", "Renew", "SSL_CERT_FILE="+file, "SSL_CERT_DIR="+t.TempDir())

	file = writeCertificate(t, -1)
	s = server.Start(t, server.Options{Settings: baseSettings(settingMap{"nacos.remote.server.rpc.tls.enableTls": "true", "pharos.tls.cert": file, "pharos.tls.key": file, allowPlaintext: "false"})})
	awaitFindings(t, s.URL(""), "certificate_invalid", "Renew")
	writeFile(t, file, "half a renewal")
	awaitFindings(t, s.URL(""), "certificate_invalid certificate_files", "Renew")
}

// writeWrapper writes a script that starts the server through a shell command. Callers must not be
// parallel tests: a concurrent fork would inherit the open file, and running the script would fail
// with ETXTBSY.
func writeWrapper(t *testing.T, command string) string {
	t.Helper()
	return writeFile(t, filepath.Join(t.TempDir(), "pharos"), fmt.Sprintf("#!/bin/sh\n%s %q \"$@\"\n", command, server.Binary(t)))
}

func TestSmallDisk(t *testing.T) {
	need.Program(t, "unshare")
	server.OneNode(t, "limits the resources of the process")
	dir := t.TempDir()
	mount := `exec unshare -rm sh -c 'mount -t tmpfs -o size=32m none "$0" && exec "$@"' ` + dir
	if out, err := exec.Command("sh", "-c", mount+" true").CombinedOutput(); err != nil {
		t.Logf("%v: %s", err, out)
		need.Missing(t, "root's right to mount a file system")
	}
	set := baseSettings(nil)
	delete(set, minFreeDiskKey)
	awaitFindings(t, server.Start(t, server.Options{Binary: writeWrapper(t, mount), Dir: dir, Settings: set}).URL(""), "disk_low", "Enlarge")
}

func TestLimits(t *testing.T) {
	server.OneNode(t, "limits the resources of the process")
	s := server.Start(t, server.Options{Binary: writeWrapper(t, "ulimit -n 612 && exec"), Settings: baseSettings(nil)}) // allows 100 connections
	awaitFindings(t, s.URL(""), "open_files", "LimitNOFILE")
	occupy := func(n int) {
		for range n {
			c, err := net.Dial("tcp", s.Addr())
			st.Must(t, err)
			t.Cleanup(func() { _ = c.Close() })
			_, _ = c.Write([]byte("GET /nacos/actuator/health HTTP/1.1\r\nHost: x\r\n\r\n")) // the last connections are rejected
		}
	}
	occupy(75)
	awaitFindings(t, s.URL(""), "open_files connections_high", "LimitNOFILE")
	wait.Equal(t, "connections_refused with its cure", true, func() bool {
		occupy(25) // the previous doctor run may have freed a connection
		_, out := server.Run(t, nil, "doctor", "--server", s.URL(""))
		return strings.Contains(out, "ERROR connections_refused") && strings.Contains(out, "Raise pharos.limits.connections")
	})
}

func TestRiskySettings(t *testing.T) {
	t.Parallel()
	server.OneNode(t, "restarts the server")
	s := server.Start(t, server.Options{Env: []string{"PHAROS_LOG_LEVL=info", "GOMEMLIMIT=4MiB"}, Settings: baseSettings(settingMap{"pharos.log.level": "debug", "nacos.functionMode": "naming"})})
	awaitFindings(t, s.URL(""), "memory_high settings_ignored debug_log", "GOMEMLIMIT")
	s.Change(func(o *server.Options) { o.Env = []string{"GOMEMLIMIT=4GiB"} })
	s.Restart()
	awaitFindings(t, s.URL(""), "debug_log", "pharos.log.level")
}

func TestReportShowsOnlyWhatNeedsAction(t *testing.T) {
	t.Parallel()
	server.OneNode(t, "prepares the data directory of one node")
	dir := t.TempDir()
	st.Must(t, os.Mkdir(filepath.Join(dir, "conf"), 0o700))
	writeFile(t, filepath.Join(dir, "conf", "application.properties"), `server.tomcat.basedir=file:.
nacos.istio.mcp.server.enabled=false
nacos.naming.data.warmup=true
nacos.core.auth.enabeld=true
nacos.core.auth.enable.userAgentAuthWhite=true
`)
	s := server.Start(t, server.Options{Dir: dir})
	for flag, complete := range map[string]bool{"--all=false": false, "--all": true, "--output=json": true} {
		_, out := server.Run(t, nil, "doctor", "--server", s.URL(""), flag)
		checkContains(t, out, "auth.enabeld", "userAgentAuthWhite", "without authentication", "no_backups")
		for _, text := range []string{"tomcat", "istio", "warmup", "No backups are scheduled"} {
			st.Equal(t, flag+" shows "+text, strings.Contains(out, text), complete)
		}
	}
}

func TestEqualFindingsArePrintedOnce(t *testing.T) {
	var found doctor.Findings
	found.Add("open_files", "a:1", "limit", "100")
	found.Add("open_files", "b:1", "limit", "200")
	found.Add("open_files", "c:1", "limit", "100")
	var out strings.Builder
	st.Must(t, cli.PrintFindings(&out, found))
	checkContains(t, out.String(), "WARNING open_files a:1 c:1\n", "WARNING open_files b:1\n")
	st.Equal(t, "entries", strings.Count(out.String(), "Fix:"), 2)
}

func TestOldClient(t *testing.T) {
	t.Parallel()
	s := server.Start(t, server.Options{Settings: baseSettings(settingMap{"nacos.functionMode": "config"})})
	c, err := net.Dial("tcp", s.Addr())
	st.Must(t, err)
	defer func() { _ = c.Close() }()
	_, err = c.Write([]byte("POST /nacos/v1/cs/configs/listener?Listening-Configs=d%02G%02%01 HTTP/1.1\r\nHost: x\r\n" +
		"Long-Pulling-Timeout: 120000\r\nClient-Version: 1.4.1\r\nUser-Agent: Java/1.8.0\r\nContent-Length: 0\r\n\r\n"))
	st.Must(t, err)
	st.Equal(t, "exit status for a note", awaitFindings(t, s.URL(""), "old_clients", "Upgrade"), 0)
}

func TestDatabase(t *testing.T) {
	t.Parallel()
	server.OneNode(t, "restarts the server")
	database.EachLong(t, testDatabase)
}

func testDatabase(t *testing.T, db database.Server) {
	t.Helper()
	dir := t.TempDir()
	embedded, err := persistence.Open(filepath.Join(dir, "pharos.db"))
	st.Must(t, err)
	_, err = embedded.Apply(t.Context(), persistence.CreateUser{Name: "nacos", Password: "$2a$10$EuWPZHzz32dJN7jexM34MOeYirDdFAZm2kuWj7VEOJhhZkDrxfvUu"})
	st.Must(t, err)
	_, err = embedded.Apply(t.Context(), persistence.CreateUser{Name: "app", Password: "$2a$10$EuWPZHzz32dJN7jexM34MOeYirDdFAZm2kuWj7VEOJhhZkDrxfvUu"})
	st.Must(t, err)
	st.Must(t, embedded.Close())
	s := server.Start(t, server.Options{Dir: dir, Settings: baseSettings(nil)})
	awaitFindings(t, s.URL(""), "default_password public_password", "pharos user password NAME")

	set := baseSettings(db.Settings(db.Create("doctor")))
	checkContains(t, preflight(t, set), "No findings.")
	s.Change(func(o *server.Options) { o.Settings = set })
	s.Restart()
	awaitFindings(t, s.URL(""), "rows_left_behind", "pharos storage migrate")
	set["db.password.0"] = "wrong"
	checkContains(t, preflight(t, set), "ERROR database_down", map[database.Kind]string{database.MariaDB: "Access denied", database.PostgreSQL: "password authentication failed"}[database.Of(db)])
	db.Kill()
	awaitFindings(t, s.URL(""), "database_down rows_left_behind", "Start the primary database")
}

func TestClusterThatNeverForms(t *testing.T) {
	t.Parallel()
	port, frozen := server.FreePort(t), server.FreePort(t)
	listen(t, frozen) // simulates a stopped process, for which the kernel still accepts
	listen(t, frozen-1000)
	s := server.New(t, server.Options{Port: port, Settings: baseSettings(settingMap{
		"nacos.member.list": loopback(port) + "," + loopback(frozen) + "," + unresolvableHost, "pharos.cluster.secret": password,
	})})
	s.Launch()
	awaitFindings(t, s.URL(""), "member_name node_hangs no_quorum not_ready address_loopback", "/etc/hosts")
	awaitFindings(t, s.URL(""), "not_ready not_examined", "log", "PHAROS_USER=nacos", "PHAROS_PASSWORD="+password)
}

func preflight(t *testing.T, more settingMap) string {
	t.Helper()
	set := baseSettings(settingMap{"server.port": strconv.Itoa(server.FreePort(t)), "pharos.server.bind": "127.0.0.1", "pharos.auth.mode": "observe"})
	maps.Copy(set, more)
	args := []string{"preflight"}
	for k, v := range set {
		args = append(args, "--set", k+"="+v)
	}
	code, out := server.Run(t, nil, args...)
	st.Equal(t, "fails with "+out, code != 0, strings.Contains(out, "ERROR"))
	return out
}

func TestPreflight(t *testing.T) {
	t.Parallel()
	server.OneNode(t, "stops the server")
	const data = "pharos.data.dir"
	dir, port := t.TempDir(), server.FreePort(t)
	checkContains(t, preflight(t, settingMap{data: dir + "/new/data"}), "No findings.")
	left, _ := os.ReadDir(dir)
	st.Equal(t, "files left", len(left), 0)

	s := server.Start(t, server.Options{})
	checkContains(t, preflight(t, settingMap{data: s.Dir}), "ERROR data_in_use", "process "+strconv.Itoa(s.PID()))
	s.Stop()
	checkContains(t, preflight(t, settingMap{data: s.Dir}), "No findings.")
	file := writeFile(t, filepath.Join(s.Dir, "pharos.db"), "overwritten")
	checkContains(t, preflight(t, settingMap{data: s.Dir}), "ERROR database_damaged", "backup")
	checkContains(t, preflight(t, settingMap{data: file}), "ERROR data_unwritable", "--data")
	checkContains(t, preflight(t, settingMap{"pharos.doctor.skip": "nonsense"}), "ERROR settings_invalid")
	listen(t, port+1000)
	checkContains(t, preflight(t, settingMap{"server.port": strconv.Itoa(port)}), "ERROR port_taken", "gRPC port "+strconv.Itoa(port+1000))
	checkContains(t, preflight(t, settingMap{"nacos.member.list": loopback(port) + "," + loopback(port+1000) + "," + unresolvableHost}),
		"requires a shared secret", "ERROR ports_overlap "+loopback(port+1000), "ERROR member_name "+unresolvableHost)
}
