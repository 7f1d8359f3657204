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

	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/service/doctor"
	st "github.com/pharos-registry/pharos/service/servicetest"
	"github.com/pharos-registry/pharos/test/database"
	"github.com/pharos-registry/pharos/test/need"
	"github.com/pharos-registry/pharos/test/server"
	"github.com/pharos-registry/pharos/test/wait"
)

const (
	password = "A-long-pass-42"
	minFree  = "pharos.doctor.min-free-disk"

	// productionChecks lists the checks that report on any server that is not set up for
	// production.
	forProduction = "single_node,no_backups,backups_beside_data,no_receiver"
)

// unresolvableHost has a label that is too long, so resolving it fails without a DNS query.
var noName = strings.Repeat("x", 64) + ".invalid"

type keys = map[string]string

// baseSettings adds more to settings that disable the doctor checks for authentication, free disk
// space and production readiness.
func with(more keys) keys {
	set := keys{minFree: "0", "pharos.doctor.skip": "auth_open,no_admin," + forProduction}
	maps.Copy(set, more)
	return set
}

// awaitFindings runs "pharos doctor" until exactly the given checks have findings, and returns the
// exit status.
func finds(t *testing.T, address, checks, cure string, env ...string) (code int) {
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
	expect(t, r.Findings, checks, cure)
	return code
}

func write(t *testing.T, path, content string) string {
	t.Helper()
	st.Must(t, os.WriteFile(path, []byte(content), 0o700))
	return path
}

func local(port int) string { return "127.0.0.1:" + strconv.Itoa(port) }

func listen(t *testing.T, port int) net.Listener {
	t.Helper()
	l, err := net.Listen("tcp", local(port))
	st.Must(t, err)
	t.Cleanup(func() { _ = l.Close() })
	return l
}

func TestTheWayToAServer(t *testing.T) {
	t.Parallel()
	s := server.Start(t, server.Options{Settings: with(nil)})
	st.Equal(t, "exit status", finds(t, s.URL(""), "", ""), 0)
	st.Equal(t, "exit status", finds(t, s.Base()+"/other", "wrong_path", "context path"), 7)
	finds(t, "https://"+s.Addr()+"/nacos", "wrong_scheme", "http://")
	finds(t, "http://"+local(s.Port+1000)+"/nacos", "wrong_port", "1000 above")
	finds(t, "http://"+noName+"/nacos", "server_name", "DNS", "NO_PROXY=*")

	port := server.FreePort(t)
	forward := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: s.Addr()})
	forward.ModifyResponse = func(r *http.Response) error {
		r.Header.Set("Date", time.Now().Add(time.Hour).UTC().Format(http.TimeFormat))
		return nil
	}
	proxy := &httptest.Server{Listener: listen(t, port), Config: &http.Server{Handler: forward}}
	proxy.Start()
	defer proxy.Close()
	finds(t, proxy.URL+"/nacos", "grpc_unreachable client_clock", "forward TCP port "+strconv.Itoa(port+1000))

	s.Kill()
	finds(t, s.URL(""), "server_down", "pharos preflight")
}

// writeCertificate writes a one-year certificate that expires in the given number of days, and its
// key, to a single file. It returns the path.
func certify(t *testing.T, days int) string {
	t.Helper()
	public, private, err := ed25519.GenerateKey(nil)
	st.Must(t, err)
	c := &x509.Certificate{NotBefore: time.Now().AddDate(-1, 0, days), NotAfter: time.Now().AddDate(0, 0, days), IPAddresses: []net.IP{{127, 0, 0, 1}}}
	der, err := x509.CreateCertificate(rand.Reader, c, c, public, private)
	st.Must(t, err)
	key, err := x509.MarshalPKCS8PrivateKey(private)
	st.Must(t, err)
	return write(t, filepath.Join(t.TempDir(), "tls.pem"),
		string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}))+string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key})))
}

const allowPlaintext = "nacos.remote.server.rpc.tls.compatibility"

func TestPlaintextGRPC(t *testing.T) {
	t.Parallel()
	s := server.Start(t, server.Options{Settings: with(keys{"nacos.remote.server.rpc.tls.enableTls": "true"})})
	st.Equal(t, "exit status", finds(t, s.URL(""), "grpc_plaintext", allowPlaintext+"=false"), 7)
}

func TestCertificates(t *testing.T) {
	t.Parallel()
	file := certify(t, 5)
	s := server.New(t, server.Options{Settings: with(keys{"pharos.tls.enabled": "true", "pharos.tls.cert": file, "pharos.tls.key": file, allowPlaintext: "false"})})
	s.Launch()
	finds(t, s.URL(""), "wrong_scheme", "https://")
	finds(t, "https://"+s.Addr()+"/nacos", "tls_refused", "--ca", "SSL_CERT_FILE="+certify(t, 5), "SSL_CERT_DIR="+t.TempDir())
	finds(t, "https://"+s.Addr()+"/nacos", "certificate_expiring", "Renew", "SSL_CERT_FILE="+file, "SSL_CERT_DIR="+t.TempDir())

	file = certify(t, -1)
	s = server.Start(t, server.Options{Settings: with(keys{"nacos.remote.server.rpc.tls.enableTls": "true", "pharos.tls.cert": file, "pharos.tls.key": file, allowPlaintext: "false"})})
	finds(t, s.URL(""), "certificate_invalid", "Renew")
	write(t, file, "half a renewal")
	finds(t, s.URL(""), "certificate_invalid certificate_files", "Renew")
}

// writeWrapper writes a script that starts the server through a shell command. Callers must not be
// parallel tests: a concurrent fork would inherit the open file, and running the script would fail
// with ETXTBSY.
func wrapped(t *testing.T, command string) string {
	t.Helper()
	return write(t, filepath.Join(t.TempDir(), "pharos"), fmt.Sprintf("#!/bin/sh\n%s %q \"$@\"\n", command, server.Binary(t)))
}

func TestSmallDisk(t *testing.T) {
	need.Program(t, "unshare")
	dir := t.TempDir()
	mount := `exec unshare -rm sh -c 'mount -t tmpfs -o size=32m none "$0" && exec "$@"' ` + dir
	if out, err := exec.Command("sh", "-c", mount+" true").CombinedOutput(); err != nil {
		t.Logf("%v: %s", err, out)
		need.Missing(t, "root's right to mount a file system")
	}
	set := with(nil)
	delete(set, minFree)
	finds(t, server.Start(t, server.Options{Binary: wrapped(t, mount), Dir: dir, Settings: set}).URL(""), "disk_low", "Enlarge")
}

func TestLimits(t *testing.T) {
	s := server.Start(t, server.Options{Binary: wrapped(t, "ulimit -n 612 && exec"), Settings: with(nil)}) // allows 100 connections
	finds(t, s.URL(""), "open_files", "LimitNOFILE")
	occupy := func(n int) {
		for range n {
			c, err := net.Dial("tcp", s.Addr())
			st.Must(t, err)
			t.Cleanup(func() { _ = c.Close() })
			_, _ = c.Write([]byte("GET /nacos/actuator/health HTTP/1.1\r\nHost: x\r\n\r\n")) // the last connections are rejected
		}
	}
	occupy(75)
	finds(t, s.URL(""), "open_files connections_high", "LimitNOFILE")
	wait.Equal(t, "connections_refused with its cure", true, func() bool {
		occupy(25) // the previous doctor run may have freed a connection
		_, out := server.Run(t, nil, "doctor", "--server", s.URL(""))
		return strings.Contains(out, "ERROR connections_refused") && strings.Contains(out, "Raise pharos.limits.connections")
	})
}

func TestCarelessSettings(t *testing.T) {
	t.Parallel()
	s := server.Start(t, server.Options{Env: []string{"PHAROS_LOG_LEVL=info", "GOMEMLIMIT=4MiB"}, Settings: with(keys{"pharos.log.level": "debug", "nacos.functionMode": "naming"})})
	finds(t, s.URL(""), "memory_high settings_ignored debug_log", "GOMEMLIMIT")
}

func TestOldClient(t *testing.T) {
	t.Parallel()
	s := server.Start(t, server.Options{Settings: with(keys{"nacos.functionMode": "config"})})
	c, err := net.Dial("tcp", s.Addr())
	st.Must(t, err)
	defer func() { _ = c.Close() }()
	_, err = c.Write([]byte("POST /nacos/v1/cs/configs/listener?Listening-Configs=d%02G%02%01 HTTP/1.1\r\nHost: x\r\n" +
		"Long-Pulling-Timeout: 120000\r\nClient-Version: 1.4.1\r\nUser-Agent: Java/1.8.0\r\nContent-Length: 0\r\n\r\n"))
	st.Must(t, err)
	st.Equal(t, "exit status for a note", finds(t, s.URL(""), "old_clients", "Upgrade"), 0)
}

func TestDatabase(t *testing.T) {
	t.Parallel()
	database.EachLong(t, testDatabase)
}

func testDatabase(t *testing.T, db database.Server) {
	t.Helper()
	dir := t.TempDir()
	embedded, err := persistence.Open(filepath.Join(dir, "pharos.db"))
	st.Must(t, err)
	_, err = embedded.Apply(t.Context(), persistence.CreateUser{Name: "nacos", Password: "$2a$10$EuWPZHzz32dJN7jexM34MOeYirDdFAZm2kuWj7VEOJhhZkDrxfvUu"})
	st.Must(t, err)
	st.Must(t, embedded.Close())
	s := server.Start(t, server.Options{Dir: dir, Settings: with(nil)})
	finds(t, s.URL(""), "default_password", "pharos user password")

	set := with(db.Settings(db.Create("doctor")))
	contains(t, preflight(t, set), "No findings.")
	s.Change(func(o *server.Options) { o.Settings = set })
	s.Restart()
	finds(t, s.URL(""), "rows_left_behind", "pharos storage migrate")
	set["db.password.0"] = "wrong"
	contains(t, preflight(t, set), "ERROR database_down", map[database.Kind]string{database.MariaDB: "Access denied", database.PostgreSQL: "password authentication failed"}[database.Of(db)])
	db.Kill()
	finds(t, s.URL(""), "database_down rows_left_behind", "Start the database")
}

func TestClusterThatNeverForms(t *testing.T) {
	t.Parallel()
	port, frozen := server.FreePort(t), server.FreePort(t)
	listen(t, frozen) // simulates a stopped process, for which the kernel still accepts
	listen(t, frozen-1000)
	s := server.New(t, server.Options{Port: port, Settings: with(keys{
		"nacos.member.list": local(port) + "," + local(frozen) + "," + noName, "pharos.cluster.secret": password,
	})})
	s.Launch()
	finds(t, s.URL(""), "member_name node_hangs no_quorum not_ready address_loopback", "/etc/hosts")
	finds(t, s.URL(""), "not_ready not_examined", "log", "PHAROS_USER=nacos", "PHAROS_PASSWORD="+password)
}

func preflight(t *testing.T, more keys) string {
	t.Helper()
	set := with(keys{"server.port": strconv.Itoa(server.FreePort(t)), "pharos.server.bind": "127.0.0.1"})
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
	const data = "pharos.data.dir"
	dir, port := t.TempDir(), server.FreePort(t)
	contains(t, preflight(t, keys{data: dir + "/new/data"}), "No findings.")
	left, _ := os.ReadDir(dir)
	st.Equal(t, "files left", len(left), 0)

	s := server.Start(t, server.Options{})
	contains(t, preflight(t, keys{data: s.Dir}), "ERROR data_in_use", "process "+strconv.Itoa(s.PID()))
	s.Stop()
	contains(t, preflight(t, keys{data: s.Dir}), "No findings.")
	file := write(t, filepath.Join(s.Dir, "pharos.db"), "overwritten")
	contains(t, preflight(t, keys{data: s.Dir}), "ERROR database_damaged", "backup")
	contains(t, preflight(t, keys{data: file}), "ERROR data_unwritable", "--data")
	contains(t, preflight(t, keys{"pharos.doctor.skip": "nonsense"}), "ERROR settings_invalid")
	listen(t, port+1000)
	contains(t, preflight(t, keys{"server.port": strconv.Itoa(port)}), "ERROR port_taken", "gRPC port "+strconv.Itoa(port+1000))
	contains(t, preflight(t, keys{"nacos.member.list": local(port) + "," + local(port+1000) + "," + noName}),
		"requires a shared secret", "ERROR ports_overlap "+local(port+1000), "ERROR member_name "+noName)
}
