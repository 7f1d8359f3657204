package security_test

import (
	"crypto/tls"
	"maps"
	"net"
	"path/filepath"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/pharos-registry/pharos/test/support/grpcclient"
	"github.com/pharos-registry/pharos/test/support/server"
)

// grpcServerCheck sends a ServerCheckRequest, as SDKs do when they connect. It returns the serial
// number of the server's certificate, or 0 without TLS.
func grpcServerCheck(t *testing.T, port int, cfg *tls.Config) (serial int64, err error) {
	t.Helper()
	var seen atomic.Int64
	cfg = cfg.Clone()
	if cfg != nil {
		cfg.VerifyConnection = func(s tls.ConnectionState) error {
			seen.Store(s.PeerCertificates[0].SerialNumber.Int64())
			return nil
		}
	}
	cc, err := grpcclient.New(net.JoinHostPort("127.0.0.1", strconv.Itoa(port)), grpcclient.Options{TLS: cfg})
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = cc.Close() }()
	response, err := cc.Call(t.Context(), "ServerCheckRequest", `{"module":"internal"}`, nil)
	if err == nil && response.Type != "ServerCheckResponse" {
		t.Errorf("answered with a %q: %s", response.Type, response.Body)
	}
	return seen.Load(), err
}

// The gRPC port uses the same TLS settings as the HTTP port. Like Nacos, it also accepts plaintext,
// unless that is disabled or client certificates are required.
func TestGRPCOverTLS(t *testing.T) {
	t.Parallel()
	ca, other := newTestCA(t), newTestCA(t)
	trust := func(a, clientCA *testCA) *tls.Config {
		cfg := &tls.Config{RootCAs: certPool(a.pem), MinVersion: tls.VersionTLS12}
		if clientCA != nil {
			pair, err := tls.X509KeyPair(clientCA.issue(t, 32))
			if err != nil {
				t.Fatal(err)
			}
			cfg.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return &pair, nil }
		}
		return cfg
	}
	for name, c := range map[string]struct {
		keys          map[string]string
		plain, nobody bool // whether clients without TLS, or without a certificate, are accepted
	}{
		"by default":            {nil, false, true},
		"with compatibility":    {map[string]string{"nacos.remote.server.rpc.tls.compatibility": "true"}, true, true},
		"certificates required": {map[string]string{"pharos.tls.client-cert": "true"}, false, false},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			dir, port := t.TempDir(), server.FreePort(t)
			keys := map[string]string{}
			cert, key := ca.issue(t, 31)
			for k, b := range map[string][]byte{"pharos.tls.cert": cert, "pharos.tls.key": key, "pharos.tls.client-ca": ca.pem} {
				keys[k] = filepath.Join(dir, k)
				writeFile(t, keys[k], b)
			}
			maps.Copy(keys, c.keys)
			s := startTLS(t, port, keys, trust(ca, ca))
			if warned := strings.Contains(s.Log(), "the gRPC port still accepts plaintext"); warned != c.plain {
				t.Errorf("plaintext warning logged: %v, want %v", warned, c.plain)
			}
			for _, client := range []struct {
				who string
				cfg *tls.Config
				may bool
			}{
				{"a client with a certificate", trust(ca, ca), true},
				{"a client without one", trust(ca, nil), c.nobody},
				{"a client with another authority's", trust(ca, other), false},
				{"a client that trusts another authority", trust(other, ca), false},
				{"a client without TLS", nil, c.plain},
			} {
				if _, err := grpcServerCheck(t, port+1000, client.cfg); (err == nil) != client.may {
					t.Errorf("%s: %v, want accepted %v", client.who, err, client.may)
				}
			}
		})
	}
}
