package jdbc

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"

	"github.com/go-sql-driver/mysql"
)

// sslProperties holds the TLS properties of a MySQL URL, including those of older Java drivers.
type sslProperties struct {
	mode                    string // sslMode; if set, it overrides the next three fields
	use, require, verify    *bool
	trustStore, clientStore keyStore
	trustStoreOnly          bool // trust only the CAs in the trust store, not the system roots
	versions, cipherSuites  string
}

// sslBoolSetter returns a setter for one of the legacy boolean TLS properties.
func sslBoolSetter(name string, of func(*sslProperties) **bool) func(*Target, string) error {
	return func(t *Target, v string) error {
		on, err := parseBool(name, v)
		*of(&t.ssl) = &on
		return err
	}
}

// effectiveMode returns sslMode, deriving it from the legacy properties if it is unset.
func (p *sslProperties) effectiveMode() string {
	on := func(b *bool) bool { return b != nil && *b }
	switch {
	case p.mode != "":
		return p.mode
	case p.use != nil && !*p.use:
		return "DISABLED"
	case on(p.verify):
		return "VERIFY_CA"
	case on(p.require):
		return "REQUIRED"
	}
	return "PREFERRED"
}

func (p *sslProperties) apply(c *mysql.Config) error {
	mode := strings.ReplaceAll(p.effectiveMode(), "-", "_")
	switch mode {
	case "DISABLED", "DISABLE":
		return nil
	case "PREFERRED":
		c.AllowFallbackToPlaintext = true
		c.TLS = &tls.Config{InsecureSkipVerify: true} //nolint:gosec // the Java driver does not verify in this mode
	case "REQUIRED", "TRUST":
		c.TLS = &tls.Config{InsecureSkipVerify: true} //nolint:gosec // the Java driver does not verify in this mode
	case "VERIFY_CA", "VERIFY_IDENTITY", "VERIFY_FULL":
		t, err := p.newVerifier()
		if err != nil {
			return err
		}
		if mode != "VERIFY_CA" {
			t.host, _, _ = net.SplitHostPort(c.Addr)
		}
		c.TLS = &tls.Config{InsecureSkipVerify: true, VerifyConnection: t.verify} //nolint:gosec // VerifyConnection does the verification
	default:
		return fmt.Errorf("invalid sslMode %q in the database URL: expected DISABLED, PREFERRED, REQUIRED, VERIFY_CA or VERIFY_IDENTITY", truncate(mode))
	}
	c.AllowCleartextPasswords = !c.AllowFallbackToPlaintext // for LDAP or PAM accounts; the Java driver also requires TLS for this
	if p.clientStore.url != "" {
		cert, err := p.clientStore.certificate()
		if err != nil {
			return err
		}
		c.TLS.Certificates = []tls.Certificate{cert}
	}
	return errors.Join(p.setVersions(c.TLS), p.setSuites(c.TLS))
}

// newVerifier returns a verifier with the trusted CAs.
func (p *sslProperties) newVerifier() (t certVerifier, err error) {
	if p.trustStore.url == "" {
		return certVerifier{}, nil
	}
	if !p.trustStoreOnly {
		t.roots, err = x509.SystemCertPool()
	}
	if t.roots == nil || err != nil { // the system roots are unavailable or excluded
		t.roots = x509.NewCertPool()
	}
	return t, p.trustStore.addTo(t.roots)
}

// setVersions applies tlsVersions, such as "TLSv1.2,TLSv1.3".
func (p *sslProperties) setVersions(c *tls.Config) error {
	if p.versions == "" {
		return nil
	}
	two, three := strings.Contains(p.versions, "TLSv1.2"), strings.Contains(p.versions, "TLSv1.3")
	switch {
	case !two && !three:
		return fmt.Errorf("invalid tlsVersions %q in the database URL: expected TLSv1.2, TLSv1.3 or both", truncate(p.versions))
	case !two:
		c.MinVersion = tls.VersionTLS13
	case !three:
		c.MaxVersion = tls.VersionTLS12 //nolint:gosec // the database URL excludes TLS 1.3
	}
	return nil
}

// setSuites applies tlsCiphersuites. By default it enables Go's secure suites, followed by RSA
// suites without forward secrecy. The Java driver offers those too, and MySQL 5.7 shares no others
// with Go (go-sql-driver issue 1635).
func (p *sslProperties) setSuites(c *tls.Config) error {
	var wanted []string
	if p.cipherSuites != "" {
		wanted = strings.Split(strings.ReplaceAll(p.cipherSuites, " ", ""), ",")
	}
	older := []uint16{tls.TLS_RSA_WITH_AES_256_GCM_SHA384, tls.TLS_RSA_WITH_AES_128_GCM_SHA256, tls.TLS_RSA_WITH_AES_256_CBC_SHA, tls.TLS_RSA_WITH_AES_128_CBC_SHA}
	for _, s := range slices.Concat(tls.CipherSuites(), tls.InsecureCipherSuites()) {
		if slices.Contains(wanted, s.Name) || (wanted == nil && (!s.Insecure || slices.Contains(older, s.ID))) {
			c.CipherSuites = append(c.CipherSuites, s.ID)
		}
	}
	if len(c.CipherSuites) == 0 {
		return fmt.Errorf("invalid tlsCiphersuites %q in the database URL: none of these cipher suites is supported", truncate(p.cipherSuites))
	}
	return nil
}
