package jdbc

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"os"
	"strings"

	"software.sslmate.com/src/go-pkcs12"
)

// keyStore is a Java keystore or certificate file that a URL refers to.
type keyStore struct {
	property string // the URL property, for error messages
	url      string // a path, with an optional "file:" prefix
	password string
}

// maxKeyStoreBytes limits the size of a keystore file.
const maxKeyStoreBytes = 4 << 20

// read returns the file's content. It rejects the JKS format; PKCS12 has been the default since
// Java 9.
func (k keyStore) read() ([]byte, error) {
	path := strings.TrimPrefix(strings.TrimPrefix(k.url, "file:"), "//")
	if strings.Contains(path, "://") {
		return nil, fmt.Errorf("invalid %s %q in the database URL: expected a file path", k.property, truncate(k.url))
	}
	info, err := os.Stat(path)
	if err == nil && info.Size() > maxKeyStoreBytes {
		err = fmt.Errorf("the file is larger than %d bytes", maxKeyStoreBytes)
	}
	var text []byte
	if err == nil {
		text, err = os.ReadFile(path) //nolint:gosec // the path comes from the settings
	}
	if err != nil {
		return nil, fmt.Errorf("failed to read the %s file named in the database URL: %w", k.property, err)
	}
	if bytes.HasPrefix(text, []byte("\xfe\xed\xfe\xed")) {
		return nil, fmt.Errorf("%s in the database URL is a JKS keystore, which is not supported; convert it to PKCS12 with: "+
			"keytool -importkeystore -srckeystore OLD -destkeystore NEW -deststoretype PKCS12", k.property)
	}
	return text, nil
}

func (k keyStore) decodeError(err error) error {
	return fmt.Errorf("%s in the database URL is not a PKCS12 keystore, or its password is wrong: %w", k.property, err)
}

// addTo adds the keystore's CA certificates to pool.
func (k keyStore) addTo(pool *x509.CertPool) error {
	text, err := k.read()
	if err != nil {
		return err
	}
	trusted, err := pkcs12.DecodeTrustStore(text, k.password)
	if err != nil {
		return k.decodeError(err)
	}
	for _, c := range trusted {
		pool.AddCert(c)
	}
	return nil
}

// certificate returns the store's certificate with its key and its chain.
func (k keyStore) certificate() (tls.Certificate, error) {
	text, err := k.read()
	if err != nil {
		return tls.Certificate{}, err
	}
	key, cert, chain, err := pkcs12.DecodeChain(text, k.password)
	if err != nil {
		return tls.Certificate{}, k.decodeError(err)
	}
	out := tls.Certificate{PrivateKey: key, Leaf: cert, Certificate: [][]byte{cert.Raw}}
	for _, c := range chain {
		out.Certificate = append(out.Certificate, c.Raw)
	}
	return out, nil
}

// certVerifier verifies a database server's certificate.
type certVerifier struct {
	roots *x509.CertPool // nil means the system roots
	host  string         // "" skips the host name check
}

// verify checks that a trusted CA signed the certificate and that it matches the host. Like the
// Java driver, it falls back to the common name if there are no subject alternative names.
func (v certVerifier) verify(s tls.ConnectionState) error {
	cert := *s.PeerCertificates[0]
	o := x509.VerifyOptions{Intermediates: x509.NewCertPool(), Roots: v.roots}
	for _, c := range s.PeerCertificates[1:] {
		o.Intermediates.AddCert(c)
	}
	_, err := cert.Verify(o)
	if v.host != "" {
		if len(cert.DNSNames) == 0 && len(cert.IPAddresses) == 0 {
			cert.DNSNames = []string{cert.Subject.CommonName}
		}
		err = errors.Join(err, cert.VerifyHostname(v.host))
	}
	if err != nil {
		return &tls.CertificateVerificationError{UnverifiedCertificates: s.PeerCertificates, Err: err}
	}
	return nil
}
