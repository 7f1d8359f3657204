package jdbc

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/jackc/pgx/v5/pgconn"
)

// sslMode returns the effective sslmode. ssl=true means verify-full, as it has since pgJDBC 42.2.5.
func (p properties) sslMode() string {
	mode := "prefer"
	if on, isSet := p["ssl"]; isSet && (on == "" || strings.EqualFold(on, "true")) {
		mode = "verify-full"
	}
	mode = cmp.Or(strings.ToLower(p["sslmode"]), mode)
	if p["sslfactory"] == nonValidatingFactory && (mode == "verify-ca" || mode == "verify-full") {
		return "require"
	}
	return mode
}

func (p properties) postgresTLS(c *pgconn.Config) (err error) {
	secure := &tls.Config{InsecureSkipVerify: true, ServerName: c.Host} //nolint:gosec // the verifying modes set VerifyConnection below
	mode := p.sslMode()
	if p["sslfactory"] == defaultJavaFactory && mode != "disable" { // this factory verifies the certificate in every mode
		var t certVerifier
		if t.roots, err = p.postgresRoots(false); err != nil {
			return err
		}
		secure.VerifyConnection = t.verify
	}
	switch mode {
	case "disable":
		return nil
	case "allow":
		c.Fallbacks = []*pgconn.FallbackConfig{{Host: c.Host, Port: c.Port, TLSConfig: secure}}
	case "prefer":
		c.TLSConfig, c.Fallbacks = secure, []*pgconn.FallbackConfig{{Host: c.Host, Port: c.Port}}
	case "require":
		c.TLSConfig = secure
	case "verify-ca", "verify-full":
		var t certVerifier
		if mode == "verify-full" {
			t.host = c.Host
		}
		if t.roots, err = p.postgresRoots(t.host != ""); err != nil {
			return err
		}
		c.TLSConfig, secure.VerifyConnection = secure, t.verify
	default:
		return fmt.Errorf("invalid sslmode %q in the database URL: expected disable, allow, prefer, require, verify-ca or verify-full", truncate(mode))
	}
	if p["sslnegotiation"] == "direct" {
		c.SSLNegotiation, secure.NextProtos = "direct", []string{"postgresql"}
	}
	if p["sslkey"] == "" && p["sslcert"] == "" {
		return nil
	}
	cert, err := p.postgresCertificate()
	secure.Certificates = []tls.Certificate{cert}
	return err
}

// postgresRoots returns the CAs in sslrootcert or, if that is unset, in ~/.postgresql/root.crt. If
// the default file is missing, it uses the system roots, but only if the host name is verified,
// because anyone can get a certificate from a public CA. With DefaultJavaSSLFactory, it always uses
// the system roots.
func (p properties) postgresRoots(verifiesHost bool) (*x509.CertPool, error) {
	home, _ := os.UserHomeDir() // on error, the default file is simply not found
	text, err := keyStore{property: "sslrootcert", url: cmp.Or(p["sslrootcert"], filepath.Join(home, ".postgresql", "root.crt"))}.read()
	if p["sslfactory"] == defaultJavaFactory || (verifiesHost && p["sslrootcert"] == "" && errors.Is(err, fs.ErrNotExist)) {
		return x509.SystemCertPool()
	}
	if err != nil {
		return nil, err
	}
	roots := x509.NewCertPool()
	if !roots.AppendCertsFromPEM(asPEM(text, "CERTIFICATE")) {
		return nil, errors.New("the sslrootcert file named in the database URL contains no certificate")
	}
	return roots, nil
}

// postgresCertificate loads the client certificate from a PKCS12 file, or from a pair of PEM or DER
// files.
func (p properties) postgresCertificate() (none tls.Certificate, _ error) {
	store := keyStore{property: "sslkey", url: p["sslkey"], password: p["sslpassword"]}
	if ext := filepath.Ext(store.url); ext == ".p12" || ext == ".pfx" {
		return store.certificate()
	}
	if store.url == "" || p["sslcert"] == "" {
		return none, errors.New("sslcert and sslkey in the database URL must be set together")
	}
	key, err := store.read()
	if err != nil {
		return none, err
	}
	chain, err := keyStore{property: "sslcert", url: p["sslcert"]}.read()
	if err != nil {
		return none, err
	}
	cert, err := tls.X509KeyPair(asPEM(chain, "CERTIFICATE"), asPEM(key, "PRIVATE KEY"))
	if err != nil {
		return none, fmt.Errorf("sslcert and sslkey in the database URL are not a valid certificate and key pair (an encrypted key must be in a .p12 file): %w", err)
	}
	return cert, nil
}

// asPEM converts DER data to PEM. It returns PEM data unchanged.
func asPEM(text []byte, kind string) []byte {
	if block, _ := pem.Decode(text); block != nil {
		return text
	}
	return pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: text})
}
