// Package security_test contains black-box tests of TLS, the creation of the first administrator,
// secret masking, and token revocation across restarts.
package security_test

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"fmt"
	"math/big"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strconv"
	"testing"
	"time"

	"github.com/pharos-registry/pharos/test/support/server"
	"github.com/pharos-registry/pharos/test/support/wait"
)

// testCA is a certificate authority for tests.
type testCA struct {
	key  *ecdsa.PrivateKey
	cert *x509.Certificate
	pem  []byte
}

func newTestCA(t *testing.T) *testCA {
	t.Helper()
	a := &testCA{}
	var err error
	if a.key, err = ecdsa.GenerateKey(elliptic.P256(), rand.Reader); err != nil {
		t.Fatal(err)
	}
	tmpl := &x509.Certificate{
		SerialNumber: big.NewInt(1), Subject: pkix.Name{CommonName: "test authority"},
		NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(time.Hour),
		IsCA: true, BasicConstraintsValid: true, KeyUsage: x509.KeyUsageCertSign,
	}
	der, err := x509.CreateCertificate(rand.Reader, tmpl, tmpl, a.key.Public(), a.key)
	if err != nil {
		t.Fatal(err)
	}
	if a.cert, err = x509.ParseCertificate(der); err != nil {
		t.Fatal(err)
	}
	a.pem = pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})
	return a
}

// issue returns a certificate and its key, in PEM.
func (a *testCA) issue(t *testing.T, serial int64) (cert, key []byte) {
	t.Helper()
	k, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	tmpl := &x509.Certificate{
		SerialNumber: big.NewInt(serial), Subject: pkix.Name{CommonName: "localhost"},
		NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(time.Hour),
		IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)},
		ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth},
	}
	der, err := x509.CreateCertificate(rand.Reader, tmpl, a.cert, k.Public(), a.key)
	if err != nil {
		t.Fatal(err)
	}
	pkcs8, err := x509.MarshalPKCS8PrivateKey(k)
	if err != nil {
		t.Fatal(err)
	}
	return pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}), pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: pkcs8})
}

func writeFile(t *testing.T, path string, b []byte) {
	t.Helper()
	if err := os.WriteFile(path, b, 0o600); err != nil {
		t.Fatal(err)
	}
}

const liveness = "/nacos/v1/console/health/liveness"

// getOverTLS requests path over HTTPS. It returns the response status and header, and the serial
// number of the server's certificate. A failed handshake is returned as err.
func getOverTLS(t *testing.T, port int, path string, cfg *tls.Config) (status int, header http.Header, serial int64, err error) {
	t.Helper()
	c := &http.Client{Transport: &http.Transport{TLSClientConfig: cfg, DisableKeepAlives: true, ForceAttemptHTTP2: true}, Timeout: wait.Limit}
	req, err := http.NewRequestWithContext(t.Context(), http.MethodGet, "https://127.0.0.1:"+strconv.Itoa(port)+path, http.NoBody)
	if err != nil {
		t.Fatal(err)
	}
	r, err := c.Do(req)
	if err != nil {
		return 0, nil, 0, err
	}
	_ = r.Body.Close()
	return r.StatusCode, r.Header, r.TLS.PeerCertificates[0].SerialNumber.Int64(), nil
}

// startTLS starts a server with TLS enabled and waits until it responds over HTTPS.
func startTLS(t *testing.T, port int, keys map[string]string, ready *tls.Config) *server.Server {
	t.Helper()
	keys["pharos.tls.enabled"] = "true"
	s := server.New(t, server.Options{Port: port, Settings: keys})
	s.Launch()
	wait.Eventually(t, func() error {
		status, _, _, err := getOverTLS(t, port, liveness, ready)
		if err == nil && status != http.StatusOK {
			return fmt.Errorf("over TLS it answers %d", status)
		}
		return err
	})
	return s
}

func certPool(pems ...[]byte) *x509.CertPool {
	p := x509.NewCertPool()
	for _, b := range pems {
		p.AppendCertsFromPEM(b)
	}
	return p
}

// The server uses the configured certificate, and loads a renewed certificate without a restart.
func TestConfiguredCertificate(t *testing.T) {
	t.Parallel()
	ca, dir, port := newTestCA(t), t.TempDir(), server.FreePort(t)
	certFile, keyFile := filepath.Join(dir, "server.crt"), filepath.Join(dir, "server.key")
	cert, key := ca.issue(t, 11)
	writeFile(t, certFile, cert)
	writeFile(t, keyFile, key)
	trust := &tls.Config{RootCAs: certPool(ca.pem), MinVersion: tls.VersionTLS12}
	startTLS(t, port, map[string]string{"pharos.tls.cert": certFile, "pharos.tls.key": keyFile}, trust)
	status, header, serial, err := getOverTLS(t, port, liveness, trust)
	if err != nil || status != http.StatusOK || serial != 11 {
		t.Fatalf("%d, serial %d, %v", status, serial, err)
	}
	if header.Get("Strict-Transport-Security") == "" {
		t.Error("browsers are not required to use TLS")
	}
	if _, _, _, err := getOverTLS(t, port, liveness, &tls.Config{RootCAs: certPool(ca.pem), MaxVersion: tls.VersionTLS11}); err == nil {
		t.Error("TLS 1.1 is spoken")
	}
	if serial, err := grpcServerCheck(t, port+1000, trust); err != nil || serial != 11 {
		t.Fatalf("over gRPC: serial %d, %v", serial, err)
	}
	// The old certificate stays in use until both the certificate and the key are replaced.
	cert, key = ca.issue(t, 12)
	writeFile(t, certFile, cert)
	writeFile(t, keyFile, key)
	for name, serve := range map[string]func() (int64, error){
		"HTTP": func() (int64, error) {
			_, _, serial, err := getOverTLS(t, port, liveness, trust)
			return serial, err
		},
		"gRPC": func() (int64, error) { return grpcServerCheck(t, port+1000, trust) },
	} {
		wait.Equal(t, "the serial number over "+name, 12, func() int64 {
			serial, err := serve()
			if err != nil || (serial != 11 && serial != 12) {
				t.Fatalf("over %s during the renewal: serial %d, %v", name, serial, err)
			}
			return serial
		})
	}
}

// Without a configured certificate, the server generates one. Clients can trust the certificate
// file, and only the owner can read the key.
func TestGeneratedCertificate(t *testing.T) {
	t.Parallel()
	port := server.FreePort(t)
	s := startTLS(t, port, map[string]string{}, &tls.Config{InsecureSkipVerify: true}) // only for the startup check
	b, err := os.ReadFile(filepath.Join(s.Dir, "secrets", "tls.crt"))
	if err != nil {
		t.Fatal(err)
	}
	if status, _, _, err := getOverTLS(t, port, liveness, &tls.Config{RootCAs: certPool(b), MinVersion: tls.VersionTLS12}); err != nil || status != http.StatusOK {
		t.Errorf("with the file trusted: %d, %v", status, err)
	}
	if _, _, _, err := getOverTLS(t, port, liveness, &tls.Config{MinVersion: tls.VersionTLS12}); err == nil {
		t.Error("a self-signed certificate is trusted by itself")
	}
	info, err := os.Stat(filepath.Join(s.Dir, "secrets", "tls.key"))
	if err != nil || info.Mode().Perm() != 0o600 {
		t.Errorf("the key: %v, %v", info.Mode(), err)
	}
}

// Client certificates can be required or optional. A certificate from another CA is rejected in
// both cases.
func TestClientCertificates(t *testing.T) {
	t.Parallel()
	ca, other := newTestCA(t), newTestCA(t)
	for name, c := range map[string]struct {
		required      string
		bare, foreign bool // whether a client without a certificate, or with one from another CA, is accepted
	}{
		"required": {"true", false, false},
		"optional": {"false", true, false},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			dir, port := t.TempDir(), server.FreePort(t)
			files := map[string]string{"pharos.tls.client-cert": c.required}
			cert, key := ca.issue(t, 21)
			for k, b := range map[string][]byte{"pharos.tls.cert": cert, "pharos.tls.key": key, "pharos.tls.client-ca": ca.pem} {
				files[k] = filepath.Join(dir, k)
				writeFile(t, files[k], b)
			}
			with := func(a *testCA) *tls.Config {
				cfg := &tls.Config{RootCAs: certPool(ca.pem), MinVersion: tls.VersionTLS12}
				if a != nil {
					pair, err := tls.X509KeyPair(a.issue(t, 22))
					if err != nil {
						t.Fatal(err)
					}
					// Send the certificate regardless of which CAs the server lists.
					cfg.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return &pair, nil }
				}
				return cfg
			}
			startTLS(t, port, files, with(ca))
			for who, a := range map[string]*testCA{"nobody's": nil, "another authority's": other} {
				may := c.bare
				if a != nil {
					may = c.foreign
				}
				if _, _, _, err := getOverTLS(t, port, liveness, with(a)); (err == nil) != may {
					t.Errorf("with %s certificate: %v, want accepted %v", who, err, may)
				}
			}
		})
	}
}
