package jdbc_test

import (
	"bytes"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"os"
	"strings"
	"testing"
	"time"

	"software.sslmate.com/src/go-pkcs12"

	"github.com/pharos-registry/pharos/persistence/jdbc"
)

type keyPair struct {
	cert *x509.Certificate
	key  *ecdsa.PrivateKey
}

// issue returns a certificate that parent has signed, or a self-signed one if parent is nil. Every
// certificate may sign others.
func issue(t *testing.T, parent *keyPair, commonName string, hosts ...string) *keyPair {
	t.Helper()
	key := must(ecdsa.GenerateKey(elliptic.P256(), rand.Reader))(t)
	template := &x509.Certificate{
		Subject: pkix.Name{CommonName: commonName}, DNSNames: hosts, NotAfter: time.Now().Add(time.Hour), IsCA: true, BasicConstraintsValid: true,
	}
	if parent == nil {
		parent = &keyPair{template, key}
	}
	der := must(x509.CreateCertificate(rand.Reader, template, parent.cert, key.Public(), parent.key))(t)
	return &keyPair{must(x509.ParseCertificate(der))(t), key}
}

// writeKeyStores changes to a new directory, and writes a CA and a client certificate there in each
// file format.
func writeKeyStores(t *testing.T) (ca, client *keyPair) {
	t.Helper()
	t.Chdir(t.TempDir())
	ca = issue(t, nil, "ca")
	client = issue(t, ca, "client")
	roots := []*x509.Certificate{ca.cert}
	for name, content := range map[string][]byte{
		"ca.pem":     pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: ca.cert.Raw}),
		"ca.der":     ca.cert.Raw,
		"ca.p12":     must(pkcs12.Modern.EncodeTrustStore(roots, "secret"))(t),
		"client.der": client.cert.Raw,
		"client.pk8": must(x509.MarshalPKCS8PrivateKey(client.key))(t),
		"client.p12": must(pkcs12.Modern.Encode(client.key, client.cert, roots, "secret"))(t),
		"old.jks":    []byte("\xfe\xed\xfe\xed"),
		"huge":       make([]byte, 4<<20+1),
	} {
		if err := os.WriteFile(name, content, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return ca, client
}

func tlsConfig(t *testing.T, url string) *tls.Config {
	t.Helper()
	target := must(jdbc.Source{URL: url, User: "u"}.Targets())(t)[0]
	if target.Postgres != nil {
		return target.Postgres.TLSConfig
	}
	return target.TLS
}

func TestKeyStores(t *testing.T) {
	const (
		mysqlURL    = "jdbc:mysql://db/n?"
		postgresURL = "jdbc:postgresql://db/n?"
		trustStore  = "&trustCertificateKeyStoreUrl=file:ca.p12&trustCertificateKeyStorePassword=secret&fallbackToSystemTrustStore=false"
	)
	ca, client := writeKeyStores(t)

	t.Run("server certificate", func(t *testing.T) {
		intermediate := issue(t, ca, "intermediate")
		servers := []struct {
			name                 string
			chain                []*x509.Certificate
			trusted, matchesHost bool
		}{
			{"matching host", []*x509.Certificate{issue(t, ca, "x", "db").cert}, true, true},
			{"intermediate CA", []*x509.Certificate{issue(t, intermediate, "x", "db").cert, intermediate.cert}, true, true},
			{"common name only", []*x509.Certificate{issue(t, ca, "db").cert}, true, true},
			{"alternative name overrides the common name", []*x509.Certificate{issue(t, ca, "db", "other").cert}, true, false},
			{"self-signed", []*x509.Certificate{issue(t, nil, "db", "db").cert}, false, true},
		}
		for url, checksHost := range map[string]bool{
			mysqlURL + "sslMode=VERIFY_CA" + trustStore:            false,
			mysqlURL + "sslMode=VERIFY_IDENTITY" + trustStore:      true,
			postgresURL + "sslmode=verify-ca&sslrootcert=ca.der":   false,
			postgresURL + "sslmode=verify-full&sslrootcert=ca.pem": true,
		} {
			verify := tlsConfig(t, url).VerifyConnection
			for _, s := range servers {
				if err, want := verify(tls.ConnectionState{PeerCertificates: s.chain}), s.trusted && (s.matchesHost || !checksHost); (err == nil) != want {
					t.Errorf("%s, %s: got error %v, want accepted = %t", url, s.name, err, want)
				}
			}
		}
	})

	t.Run("client certificate", func(t *testing.T) {
		for url, chainLength := range map[string]int{
			mysqlURL + "clientCertificateKeyStoreUrl=file:client.p12&clientCertificateKeyStorePassword=secret": 2,
			postgresURL + "sslkey=client.p12&sslpassword=secret":                                               2,
			postgresURL + "sslcert=client.der&sslkey=client.pk8":                                               1,
		} {
			got := tlsConfig(t, url).Certificates[0]
			if len(got.Certificate) != chainLength || !bytes.Equal(got.Certificate[0], client.cert.Raw) || !client.key.Equal(got.PrivateKey) {
				t.Errorf("%s: got a chain of %d, want the client's key and a chain of %d", url, len(got.Certificate), chainLength)
			}
		}
	})

	t.Run("unusable file", func(t *testing.T) {
		const verifyWith = mysqlURL + "sslMode=VERIFY_CA&trustCertificateKeyStoreUrl="
		for url, want := range map[string]string{
			verifyWith + "old.jks":        "keytool -importkeystore",
			verifyWith + "huge":           "larger than",
			verifyWith + "classpath://ca": "expected a file path",
			verifyWith + "ca.p12&trustCertificateKeyStorePassword=hunter2":                                 "password is wrong",
			mysqlURL + "clientCertificateKeyStoreUrl=client.p12&clientCertificateKeyStorePassword=hunter2": "password is wrong",
			postgresURL + "sslmode=verify-ca&sslrootcert=client.pk8":                                       "contains no certificate",
			postgresURL + "sslmode=verify-full&sslrootcert=missing":                                        "failed to read the sslrootcert file",
			postgresURL + "sslcert=missing&sslkey=client.pk8":                                              "failed to read the sslcert file",
			postgresURL + "sslcert=client.der&sslkey=missing":                                              "failed to read the sslkey file",
			postgresURL + "sslcert=ca.pem&sslkey=client.pk8":                                               "not a valid certificate and key pair",
		} {
			_, err := jdbc.Source{URL: url, User: "u"}.Targets()
			if err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "hunter2") {
				t.Errorf("%s: got %v, want %q", url, err, want)
			}
		}
	})
}
