package socket

import (
	"context"
	"crypto/tls"
	"errors"
	"net"
	"slices"
	"time"

	"google.golang.org/grpc/credentials"
)

// errClientSide is returned if a client uses these credentials.
var errClientSide = errors.New("server credentials cannot be used for a client handshake")

// TLS returns server credentials with a handshake timeout. If allowPlaintext is true, they also
// accept plaintext clients, which are recognized by their first byte.
func TLS(cfg *tls.Config, allowPlaintext bool, timeout time.Duration) credentials.TransportCredentials {
	cfg = cfg.Clone()
	cfg.NextProtos = []string{"h2"}
	return &serverTLS{cfg, allowPlaintext, timeout}
}

type serverTLS struct {
	cfg              *tls.Config
	allowPlaintext   bool
	handshakeTimeout time.Duration
}

const (
	// recordHandshake is the first byte of a TLS connection (RFC 8446, section 5.1).
	recordHandshake = 0x16
	// recordHeaderLen is the length of a TLS record header, in bytes.
	recordHeaderLen = 5
)

// authInfo reports a connection's security level to gRPC.
type authInfo struct{ credentials.CommonAuthInfo }

// AuthType implements credentials.AuthInfo.
func (authInfo) AuthType() string { return "pharos" }

// ServerHandshake implements credentials.TransportCredentials.
func (s *serverTLS) ServerHandshake(c net.Conn) (net.Conn, credentials.AuthInfo, error) {
	first := make([]byte, recordHeaderLen)
	n, err := c.Read(first)
	if err != nil {
		return nil, nil, errors.Join(err, c.Close())
	}
	c = &prefixedConn{Conn: c, prefix: first[:n]}
	if first[0] != recordHandshake {
		if !s.allowPlaintext {
			return nil, nil, errors.Join(errors.New("the client connected without TLS"), c.Close())
		}
		return c, authInfo{credentials.CommonAuthInfo{SecurityLevel: credentials.NoSecurity}}, nil
	}
	t := tls.Server(c, s.cfg)
	ctx, cancel := context.WithTimeout(context.Background(), s.handshakeTimeout)
	defer cancel()
	if err := t.HandshakeContext(ctx); err != nil {
		return nil, nil, errors.Join(err, c.Close())
	}
	if p := t.ConnectionState().NegotiatedProtocol; p != "" && !slices.Contains(s.cfg.NextProtos, p) {
		return nil, nil, errors.Join(errors.New("the client does not support HTTP/2"), c.Close())
	}
	return t, authInfo{credentials.CommonAuthInfo{SecurityLevel: credentials.PrivacyAndIntegrity}}, nil
}

// ClientHandshake implements credentials.TransportCredentials.
func (*serverTLS) ClientHandshake(context.Context, string, net.Conn) (net.Conn, credentials.AuthInfo, error) {
	return nil, nil, errClientSide
}

// Info implements credentials.TransportCredentials.
func (*serverTLS) Info() credentials.ProtocolInfo {
	return credentials.ProtocolInfo{SecurityProtocol: "tls"}
}

// Clone implements credentials.TransportCredentials.
func (s *serverTLS) Clone() credentials.TransportCredentials {
	return &serverTLS{s.cfg.Clone(), s.allowPlaintext, s.handshakeTimeout}
}

// OverrideServerName implements credentials.TransportCredentials.
func (*serverTLS) OverrideServerName(string) error { return errClientSide }

// prefixedConn replays bytes that were already read before it reads from Conn.
type prefixedConn struct {
	net.Conn

	prefix []byte
}

// Read implements net.Conn.
func (c *prefixedConn) Read(b []byte) (int, error) {
	if len(c.prefix) > 0 && len(b) > 0 {
		n := copy(b, c.prefix)
		c.prefix = c.prefix[n:]
		return n, nil
	}
	return c.Conn.Read(b)
}

// Socket returns the connection without the prefix.
func (c *prefixedConn) Socket() net.Conn { return c.Conn }
