package peer

import (
	"bytes"
	"context"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"errors"
	"io"
	"log/slog"
	"math/big"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pharos-registry/pharos/consistency/peer/peertest"
)

func TestAuthentication(t *testing.T) {
	clusterCA, otherCA := newCA(t), newCA(t)
	old, next := secretCredentials(t, "the old secret"), secretCredentials(t, secret)
	trusted, untrusted := keyCredentials(t, 1), keyCredentials(t, 2)
	both, keyAndSecret := next.WithFallback(old), next.WithFallback(trusted)
	for _, tt := range []struct {
		name        string
		client, srv Credentials
		want        error
	}{
		{name: "one secret", client: secretCredentials(t, secret), srv: secretCredentials(t, secret)},
		{name: "two secrets", client: secretCredentials(t, secret), srv: secretCredentials(t, "another secret"), want: ErrUnauthenticated},
		{name: "rotating client, old server", client: both, srv: old},
		{name: "old client, rotating server", client: old, srv: both},
		{name: "new client, rotating server", client: next, srv: both},
		{name: "rotating client, new server", client: both, srv: next},
		{name: "third secret, rotating server", client: secretCredentials(t, "another secret"), srv: both, want: ErrUnauthenticated},
		{name: "client adds a secret", client: keyAndSecret, srv: trusted},
		{name: "server adds a secret", client: trusted, srv: keyAndSecret},
		{name: "client has only the added secret", client: next, srv: keyAndSecret},
		{name: "untrusted key, server adds a secret", client: untrusted, srv: keyAndSecret, want: ErrUnauthenticated},
		{name: "client adds a secret, untrusted key", client: keyAndSecret, srv: untrusted, want: ErrUnauthenticated},
		{name: "no key, server adds a secret", client: secretCredentials(t, "trusted keys"), srv: keyAndSecret, want: ErrUnauthenticated},
		{name: "one CA", client: mutualCredentials(t, clusterCA, clusterCA), srv: mutualCredentials(t, clusterCA, clusterCA)},
		{name: "client of another CA", client: mutualCredentials(t, otherCA, clusterCA), srv: mutualCredentials(t, clusterCA, clusterCA), want: ErrUnauthenticated},
		{name: "server of another CA", client: mutualCredentials(t, clusterCA, clusterCA), srv: mutualCredentials(t, otherCA, clusterCA), want: ErrUnauthenticated},
		{name: "secret against certificates", client: secretCredentials(t, secret), srv: mutualCredentials(t, clusterCA, clusterCA), want: ErrUnauthenticated},
	} {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				time.Sleep(time.Until(time.Date(2026, 1, 2, 0, 0, 0, 0, time.UTC))) // Advance fake time into the certificates' validity period.
				nw := peertest.NewNetwork()
				a := newNode(t, nw, "a:1", tt.client, nil)
				newNode(t, nw, "b:1", tt.srv, registerTestHandlers)
				_, err := Call[point, point](t.Context(), a, "b:1", "swap", point{})
				if !errors.Is(err, tt.want) || (err == nil) != (tt.want == nil) {
					t.Fatalf("got %v, want %v", err, tt.want)
				}
			})
		})
	}
	if _, err := SharedSecret("short"); !errors.Is(err, ErrWeakSecret) {
		t.Errorf("weak secret: %v", err)
	}
	if _, err := New(Options{Logger: slog.New(slog.DiscardHandler)}); err == nil {
		t.Error("a node without credentials was made")
	}
}

// keyCredentials returns credentials with the key of the given number. They trust only key 1.
func keyCredentials(t *testing.T, number byte) Credentials {
	t.Helper()
	key := func(n byte) ed25519.PrivateKey {
		return ed25519.NewKeyFromSeed(bytes.Repeat([]byte{n}, ed25519.SeedSize))
	}
	c, err := TrustedKeys(key(number), func(_ context.Context, other ed25519.PublicKey) bool { return other.Equal(key(1).Public()) })
	if err != nil {
		t.Fatal(err)
	}
	return c
}

type ca struct {
	cert *x509.Certificate
	key  *ecdsa.PrivateKey
}

func newCA(t *testing.T) ca {
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	tmpl := &x509.Certificate{
		SerialNumber: big.NewInt(1), Subject: pkix.Name{CommonName: rand.Text()}, IsCA: true, BasicConstraintsValid: true,
		NotBefore: time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC), NotAfter: time.Date(2046, 1, 1, 0, 0, 0, 0, time.UTC), KeyUsage: x509.KeyUsageCertSign,
	}
	der, err := x509.CreateCertificate(rand.Reader, tmpl, tmpl, &key.PublicKey, key)
	if err != nil {
		t.Fatal(err)
	}
	cert, err := x509.ParseCertificate(der)
	if err != nil {
		t.Fatal(err)
	}
	return ca{cert, key}
}

// mutualCredentials returns credentials that have a certificate signed by issuer and that trust the
// CA trusted.
func mutualCredentials(t *testing.T, issuer, trusted ca) Credentials {
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	tmpl := &x509.Certificate{
		SerialNumber: big.NewInt(2), Subject: pkix.Name{CommonName: "node"},
		NotBefore: issuer.cert.NotBefore, NotAfter: issuer.cert.NotAfter,
		ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth},
	}
	der, err := x509.CreateCertificate(rand.Reader, tmpl, issuer.cert, &key.PublicKey, issuer.key)
	if err != nil {
		t.Fatal(err)
	}
	pool := x509.NewCertPool()
	pool.AddCert(trusted.cert)
	c, err := MutualTLS(tls.Certificate{Certificate: [][]byte{der}, PrivateKey: key}, pool)
	if err != nil {
		t.Fatal(err)
	}
	return c
}

// An unauthenticated host receives nothing beyond the TLS handshake, and is disconnected within the
// handshake timeout.
func TestUnauthenticatedHostReceivesNothing(t *testing.T) {
	for _, tt := range []struct {
		name string
		said []byte
	}{
		{"nothing", nil},
		{"a hello without proof", append([]byte{0, 2, '{', '}'}, make([]byte, 32)...)},
		{"a request", encodeRequest(1, time.Second, "swap", []byte("{}"))},
		{"a huge hello", bytes.Repeat([]byte{0xff}, 8<<10)},
		{"HTTP", []byte("GET /nacos/v1/ns/instance/list?serviceName=a HTTP/1.1\r\nHost: a\r\n\r\n")},
	} {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				nw := peertest.NewNetwork()
				newNode(t, nw, "b:1", secretCredentials(t, secret), registerTestHandlers)
				nc, err := nw.Host("x:1").Dial(t.Context(), "b:1")
				if err != nil {
					t.Fatal(err)
				}
				cfg := baseTLSConfig()
				cfg.InsecureSkipVerify = true
				tc := tls.Client(nc, cfg)
				if err := tc.Handshake(); err != nil {
					t.Fatal(err)
				}
				if _, err := tc.Write(tt.said); err != nil && !errors.Is(err, syscall.EPIPE) { // The server may have closed the connection already.
					t.Fatal(err)
				}
				began := time.Now()
				got, err := io.ReadAll(tc)
				if len(got) != 0 || (err != nil && !errors.Is(err, io.ErrUnexpectedEOF) && !errors.Is(err, syscall.EPIPE)) {
					t.Errorf("got %q, %v", got, err)
				}
				if time.Since(began) > handshakeTimeout {
					t.Errorf("hung up after %v", time.Since(began))
				}
				_ = nc.Close()
			})
		})
	}
}

// A man in the middle that terminates TLS on both sides cannot relay the proofs.
func TestManInTheMiddleIsRejected(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		nw := peertest.NewNetwork()
		a := newNode(t, nw, "a:1", secretCredentials(t, secret), nil)
		newNode(t, nw, "b:1", secretCredentials(t, secret), registerTestHandlers)
		l, err := nw.Host("m:1").Listen(t.Context(), "m:1")
		if err != nil {
			t.Fatal(err)
		}
		defer func() { _ = l.Close() }()
		go func() {
			in, err := l.Accept()
			if err != nil {
				return
			}
			victim := tls.Server(in, secretCredentials(t, "anything goes").server)
			nc, err := nw.Host("m:1").Dial(t.Context(), "b:1")
			if err != nil {
				return
			}
			cfg := baseTLSConfig()
			cfg.InsecureSkipVerify = true
			far := tls.Client(nc, cfg)
			go func() {
				_, _ = io.Copy(far, victim)
				_ = nc.Close()
			}()
			_, _ = io.Copy(victim, far)
			_ = in.Close()
		}()
		if _, err := Call[point, point](t.Context(), a, "m:1", "swap", point{}); !errors.Is(err, ErrUnauthenticated) {
			t.Errorf("through a relay: %v", err)
		}
	})
}
