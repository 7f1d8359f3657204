// Package tlscert keeps the certificate of the client ports current. It reloads changed files, and
// generates and renews a self-signed certificate.
package tlscert

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"io/fs"
	"log/slog"
	"math/big"
	"net"
	"os"
	"path/filepath"
	"sync/atomic"
	"time"

	"github.com/pharos-registry/pharos/persistence/atomicfile"
	"github.com/pharos-registry/pharos/persistence/sleep"
)

const (
	// certCheckInterval is how often the certificate files are checked for changes, so that a
	// renewal needs no restart.
	certCheckInterval = 10 * time.Second
	// certTTL is the lifetime of a self-signed certificate, which is renewed within certRenewWindow
	// of its expiry.
	certTTL         = 398 * 24 * time.Hour
	certRenewWindow = 30 * 24 * time.Hour
)

// Reloader holds the server's TLS certificate and reloads it when its files change.
type Reloader struct {
	CertFile, KeyFile string
	Renew             func() error // nil if the operator provides the files
	Log               *slog.Logger
	current           atomic.Pointer[tls.Certificate]
	loadedModTime     time.Time // latest modification time of the loaded files
}

// Current returns the certificate that was loaded last.
func (c *Reloader) Current() *tls.Certificate { return c.current.Load() }

// Load reads the certificate from its files.
func (c *Reloader) Load() error {
	at, err := c.latestModTime()
	if err != nil {
		return err
	}
	pair, err := tls.LoadX509KeyPair(c.CertFile, c.KeyFile)
	if err != nil {
		return err
	}
	c.current.Store(&pair)
	c.loadedModTime = at
	return nil
}

// latestModTime returns the later modification time of the certificate file and the key file.
func (c *Reloader) latestModTime() (at time.Time, err error) {
	for _, f := range []string{c.CertFile, c.KeyFile} {
		info, err := os.Stat(f)
		if err != nil {
			return at, err
		}
		if info.ModTime().After(at) {
			at = info.ModTime()
		}
	}
	return at, nil
}

// Run renews a self-signed certificate and reloads changed files until ctx is canceled. If the new
// files cannot be loaded, the previous certificate stays in use.
func (c *Reloader) Run(ctx context.Context) error {
	sleep.Every(ctx, certCheckInterval, func() {
		if leaf := c.current.Load().Leaf; c.Renew != nil && leaf != nil && time.Now().Add(certRenewWindow).After(leaf.NotAfter) {
			if err := c.Renew(); err != nil {
				c.Log.Error("failed to renew expiring self-signed TLS certificate", "error", err)
			}
		}
		at, err := c.latestModTime()
		if err == nil && at.Equal(c.loadedModTime) {
			return
		}
		if err == nil {
			err = c.Load()
		}
		if err != nil {
			c.Log.Warn("failed to reload TLS certificate; still using the previous certificate", "error", err)
			return
		}
		c.Log.Info("reloaded TLS certificate", "file", c.CertFile)
	})
	return nil
}

// EnsureSelfSigned writes a self-signed certificate for this machine's names and addresses, unless
// the existing certificate is valid beyond certRenewWindow.
func EnsureSelfSigned(certFile, keyFile, self string, now time.Time) error {
	old, err := tls.LoadX509KeyPair(certFile, keyFile)
	if err == nil && old.Leaf != nil && now.Add(certRenewWindow).Before(old.Leaf.NotAfter) {
		return nil
	}
	if err != nil && errors.Is(err, fs.ErrPermission) {
		return err
	} // otherwise the pair is expiring, missing, or incomplete after a crash
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return err
	}
	serial, err := rand.Int(rand.Reader, new(big.Int).Lsh(big.NewInt(1), 127))
	if err != nil {
		return err
	}
	host, err := os.Hostname()
	if err != nil {
		host = "localhost"
	}
	names, ips := []string{"localhost", host}, []net.IP{net.IPv4(127, 0, 0, 1), net.IPv6loopback}
	if ip := net.ParseIP(self); ip != nil {
		ips = append(ips, ip)
	} else if self != host {
		names = append(names, self)
	}
	tmpl := &x509.Certificate{
		SerialNumber: serial, Subject: pkix.Name{CommonName: host, Organization: []string{"Pharos"}},
		NotBefore: now.Add(-time.Hour), NotAfter: now.Add(certTTL),
		KeyUsage: x509.KeyUsageDigitalSignature | x509.KeyUsageCertSign, ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth},
		DNSNames: names, IPAddresses: ips,
		BasicConstraintsValid: true, IsCA: true, // lets clients use this file as their CA
	}
	der, err := x509.CreateCertificate(rand.Reader, tmpl, tmpl, key.Public(), key)
	if err != nil {
		return err
	}
	pkcs8, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		return err
	}
	return errors.Join(
		os.MkdirAll(filepath.Dir(certFile), 0o700),
		atomicfile.Write(keyFile, pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: pkcs8})),
		atomicfile.Write(certFile, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})),
	)
}
