package node

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"time"

	"github.com/pharos-registry/pharos/cmd/node/internal/tlscert"
	"github.com/pharos-registry/pharos/cmd/settings"
)

// tlsPart holds the TLS configuration of the client ports. A field is nil if its port uses plaintext.
type tlsPart struct {
	env *env

	cert       *tlscert.Reloader // shared by both ports
	httpConfig *tls.Config       // for the HTTP and console ports
	grpcConfig *tls.Config
}

// loadTLS builds the TLS configurations of the client ports from the operator's files. It writes
// nothing, so a self-signed certificate is left to newTLS.
func loadTLS(e *env) (*tlsPart, error) {
	p, t := &tlsPart{env: e}, e.settings.TLS
	if !t.Enabled && !t.GRPC {
		return p, nil
	}
	p.cert = &tlscert.Reloader{CertFile: t.CertFile, KeyFile: t.KeyFile, Log: e.log}
	p.grpcConfig = &tls.Config{
		MinVersion:     tls.VersionTLS12,
		NextProtos:     []string{"h2", "http/1.1"},
		GetCertificate: func(*tls.ClientHelloInfo) (*tls.Certificate, error) { return p.cert.Current(), nil },
	}
	if t.Enabled {
		p.httpConfig = p.grpcConfig
	}
	var err error
	if t.KeyPass != "" {
		err = errors.New("certPrivateKeyPassword: encrypted private keys are not supported; decrypt the key with \"openssl pkey\" and make the file readable only by the server's user")
	} else if t.CertFile != "" {
		if err = p.cert.Load(); err != nil {
			err = fmt.Errorf("failed to load pharos.tls.cert and pharos.tls.key: %w", err)
		}
	}
	return p, errors.Join(err, configureClientAuth(p.grpcConfig, t))
}

// newTLS completes the result of loadTLS. It generates a certificate for the address self if none
// is configured, and registers the loop that reloads the certificate.
func newTLS(e *env, self string) (*tlsPart, error) {
	p := e.inputs.tls
	c := p.cert
	if c == nil {
		return p, nil
	}
	e.loops = append(e.loops, c.Run)
	if c.CertFile != "" {
		return p, nil
	}
	c.CertFile, c.KeyFile = filepath.Join(e.settings.Data.Dir, "secrets", "tls.crt"), filepath.Join(e.settings.Data.Dir, "secrets", "tls.key")
	c.Renew = func() error { return tlscert.EnsureSelfSigned(c.CertFile, c.KeyFile, self, time.Now()) }
	if err := c.Renew(); err != nil {
		return nil, fmt.Errorf("failed to generate a self-signed TLS certificate: %w", err)
	}
	return p, c.Load()
}

// grpcAllowsPlaintext reports whether TLS is enabled on the gRPC port but is optional for clients.
func (p *tlsPart) grpcAllowsPlaintext() bool {
	return p.grpcConfig != nil && p.env.settings.TLS.AlsoPlain && !p.env.settings.TLS.ClientCert
}

// configureClientAuth enables verification of client certificates in cfg if a client CA is
// configured.
func configureClientAuth(cfg *tls.Config, t settings.TLS) error {
	if t.ClientCA == "" {
		if t.ClientCert {
			return errors.New("pharos.tls.client-cert requires pharos.tls.client-ca; set it to a file with the CA certificates that sign client certificates")
		}
		return nil
	}
	b, err := os.ReadFile(t.ClientCA)
	if err != nil {
		return fmt.Errorf("pharos.tls.client-ca: %w", err)
	}
	cfg.ClientCAs = x509.NewCertPool()
	if !cfg.ClientCAs.AppendCertsFromPEM(b) {
		return fmt.Errorf("pharos.tls.client-ca: no PEM certificate found in %s", t.ClientCA)
	}
	cfg.ClientAuth = tls.VerifyClientCertIfGiven
	if t.ClientCert {
		cfg.ClientAuth = tls.RequireAndVerifyClientCert
	}
	return nil
}

// wrapListener adds TLS to an HTTP listener, if TLS is enabled.
func (p *tlsPart) wrapListener(l net.Listener) net.Listener {
	if p.httpConfig == nil {
		return l
	}
	return tls.NewListener(l, p.httpConfig)
}

// certificateSource returns a function that lists the certificate chains that this node presents to
// clients and to peers. Only the client-facing chain can change at run time.
func (p *tlsPart) certificateSource() func() []*x509.Certificate {
	var toPeers []*x509.Certificate
	if t := p.env.settings.Cluster.TLS; !p.env.settings.Cluster.Standalone && t.CertFile != "" {
		if pair, err := tls.LoadX509KeyPair(t.CertFile, t.KeyFile); err == nil {
			toPeers = parseCertChain(&pair)
		}
	}
	return func() []*x509.Certificate {
		if p.grpcConfig != nil {
			if pair, err := p.grpcConfig.GetCertificate(nil); err == nil {
				return append(parseCertChain(pair), toPeers...)
			}
		}
		return toPeers
	}
}

func parseCertChain(pair *tls.Certificate) (all []*x509.Certificate) {
	for _, der := range pair.Certificate {
		if c, err := x509.ParseCertificate(der); err == nil {
			all = append(all, c)
		}
	}
	return all
}
