package egress

import (
	"crypto/x509"
	"fmt"
	"os"
)

// Roots returns the system's CA certificates plus those in a PEM file. If file is empty it returns
// nil, which makes crypto/tls use the system roots.
func Roots(file string) (pool *x509.CertPool, _ error) {
	if file == "" {
		return pool, nil
	}
	pem, err := os.ReadFile(file) //nolint:gosec // the operator configures the path
	if err != nil {
		return nil, err
	}
	if pool, err = x509.SystemCertPool(); err != nil {
		pool = x509.NewCertPool()
	}
	if !pool.AppendCertsFromPEM(pem) {
		return nil, fmt.Errorf("no PEM certificate found in %s", file)
	}
	return pool, nil
}
