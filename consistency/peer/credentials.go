package peer

import (
	"context"
	"crypto"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/elliptic"
	"crypto/hkdf"
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"errors"
	"fmt"
	"math/big"
	"time"
)

// MinSecret is the minimum length of a shared secret, in bytes. It rejects only trivial secrets. A
// real secret should be long and random, because a host that takes over a member's address can
// guess it offline.
const MinSecret = 8

// ErrWeakSecret is returned for a secret shorter than MinSecret.
var ErrWeakSecret = fmt.Errorf("cluster secret is shorter than %d bytes", MinSecret)

// Credentials authenticate nodes to each other. The zero value is not usable; call SharedSecret,
// MutualTLS or TrustedKeys.
type Credentials struct {
	server, client       *tls.Config
	clientKey, serverKey []byte // HMAC keys for the client's and the server's proof

	trusts func(context.Context, ed25519.PublicKey) bool // nil unless TrustedKeys created the credentials

	fallback *Credentials // see WithFallback
}

// SharedSecret returns credentials that trust every node with the same secret. TLS uses a throwaway
// self-signed certificate, which authenticates nothing. The handshake then proves knowledge of the
// secret, bound to the TLS session so that the proof cannot be relayed.
func SharedSecret(secret string) (Credentials, error) {
	if len(secret) < MinSecret {
		return Credentials{}, ErrWeakSecret
	}
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return Credentials{}, fmt.Errorf("failed to generate a peer key: %w", err)
	}
	cert, err := newSelfSignedCert(key)
	if err != nil {
		return Credentials{}, fmt.Errorf("failed to generate a peer certificate: %w", err)
	}
	c := Credentials{server: baseTLSConfig(), client: baseTLSConfig()}
	c.server.Certificates = []tls.Certificate{cert}
	c.client.InsecureSkipVerify = true //nolint:gosec // the handshake verifies the secret instead
	return c, c.deriveKeys(secret)
}

// MutualTLS returns credentials that trust only certificates signed by ca. Host names are not
// verified, because a node can move to another host.
func MutualTLS(cert tls.Certificate, ca *x509.CertPool) (Credentials, error) {
	if len(cert.Certificate) == 0 || ca == nil {
		return Credentials{}, errors.New("peer TLS requires a certificate and a CA")
	}
	c := Credentials{server: baseTLSConfig(), client: baseTLSConfig()}
	c.server.Certificates, c.client.Certificates = []tls.Certificate{cert}, []tls.Certificate{cert}
	c.server.ClientAuth, c.server.ClientCAs = tls.RequireAndVerifyClientCert, ca
	c.client.InsecureSkipVerify = true //nolint:gosec // VerifyConnection checks everything but the host name
	c.client.VerifyConnection = func(s tls.ConnectionState) error {
		o := x509.VerifyOptions{
			Roots:         ca,
			Intermediates: x509.NewCertPool(),
			KeyUsages:     []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth},
		}
		for _, i := range s.PeerCertificates[1:] {
			o.Intermediates.AddCert(i)
		}
		if _, err := s.PeerCertificates[0].Verify(o); err != nil {
			return wrap(ErrUnauthenticated, err)
		}
		return nil
	}
	return c, c.deriveKeys("certificates") // The keys are public; the certificates authenticate the nodes.
}

// TrustedKeys returns credentials that identify this node by key, and trust the nodes whose public
// key trusts accepts. TLS proves that a node holds the private key. trusts may block until its
// context is canceled, and is also called for unauthenticated hosts.
func TrustedKeys(key ed25519.PrivateKey, trusts func(context.Context, ed25519.PublicKey) bool) (Credentials, error) {
	cert, err := newSelfSignedCert(key)
	if err != nil {
		return Credentials{}, fmt.Errorf("failed to generate a peer certificate: %w", err)
	}
	c := Credentials{server: baseTLSConfig(), client: baseTLSConfig(), trusts: trusts}
	c.server.Certificates, c.client.Certificates = []tls.Certificate{cert}, []tls.Certificate{cert}
	c.server.ClientAuth = tls.RequireAnyClientCert
	c.client.InsecureSkipVerify = true     //nolint:gosec // the handshake verifies the key instead
	return c, c.deriveKeys("trusted keys") // The HMAC keys are public; the certificate's key authenticates the node.
}

// WithFallback returns credentials that also authenticate the nodes that have only old, so that the nodes can
// move to a new secret one at a time. c must come from SharedSecret, and old from SharedSecret or TrustedKeys.
func (c Credentials) WithFallback(old Credentials) Credentials {
	c.fallback = &old
	if old.trusts != nil { // A secret works with any certificate, but old needs the certificates of both ends.
		c.server = old.server.Clone()
		c.server.ClientAuth = tls.RequestClientCert
	}
	return c
}

// verifyCaller returns c or its fallback, whichever authenticates the hello of the node that dialed tc.
func (c *Credentials) verifyCaller(ctx context.Context, tc *tls.Conn, hello, mac []byte) (*Credentials, error) {
	for ; c != nil; c = c.fallback {
		want, err := sessionProof(c.clientKey, tc, hello)
		if err != nil {
			return nil, err
		}
		if hmac.Equal(want, mac) && c.acceptsKey(ctx, tc) {
			return c, nil
		}
	}
	return nil, ErrUnauthenticated
}

// acceptsKey reports whether the other end of tc has a trusted key. Credentials that do not use keys
// accept any key.
func (c *Credentials) acceptsKey(ctx context.Context, tc *tls.Conn) bool {
	if c.trusts == nil {
		return true
	}
	certs := tc.ConnectionState().PeerCertificates
	if len(certs) == 0 {
		return false
	}
	key, ok := certs[0].PublicKey.(ed25519.PublicKey)
	return ok && c.trusts(ctx, key)
}

func (c *Credentials) deriveKeys(secret string) (err error) {
	prk, err := hkdf.Extract(sha256.New, []byte(secret), []byte("pharos peer 1"))
	if err != nil {
		return err
	}
	if c.clientKey, err = hkdf.Expand(sha256.New, prk, "proof of the caller", sha256.Size); err != nil {
		return err
	}
	c.serverKey, err = hkdf.Expand(sha256.New, prk, "proof of the callee", sha256.Size)
	return err
}

func (c *Credentials) isUsable() bool { return c.server != nil && c.client != nil }

func baseTLSConfig() *tls.Config {
	return &tls.Config{
		MinVersion:             tls.VersionTLS13, // In TLS 1.3, the exporter is bound to the whole handshake.
		SessionTicketsDisabled: true,
		NextProtos:             []string{"pharos-peer"},
	}
}

func newSelfSignedCert(key crypto.Signer) (tls.Certificate, error) {
	t := &x509.Certificate{
		SerialNumber: big.NewInt(1),
		Subject:      pkix.Name{CommonName: "pharos peer"},
		NotBefore:    time.Unix(0, 0),
		NotAfter:     time.Unix(1<<33, 0),
	}
	der, err := x509.CreateCertificate(rand.Reader, t, t, key.Public(), key)
	return tls.Certificate{Certificate: [][]byte{der}, PrivateKey: key}, err
}
