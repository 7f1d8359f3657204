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

// TLS returns server credentials with a handshake timeout. If plain is true they also accept
// plaintext clients, which are recognized by their first byte.
func TLS(cfg *tls.Config, plain bool, limit time.Duration) credentials.TransportCredentials {
	cfg = cfg.Clone()
	cfg.NextProtos = []string{"h2"}
	return &serverTLS{cfg, plain, limit}
}

type serverTLS struct {
	cfg   *tls.Config
	plain bool
	limit time.Duration
}

const (
	// recordHandshake is the first byte of a TLS connection (RFC 8446, section 5.1).
	recordHandshake = 0x16
	// recordHeaderLen is the length of a TLS record header, in bytes.
	recordHeader = 5
)

// authInfo reports a connection's security level to gRPC.
type info struct{ credentials.CommonAuthInfo }

// AuthType implements credentials.AuthInfo.
func (info) AuthType() string { return "pharos" }

// ServerHandshake implements credentials.TransportCredentials.
func (s *serverTLS) ServerHandshake(c net.Conn) (net.Conn, credentials.AuthInfo, error) {
	first := make([]byte, recordHeader)
	n, err := c.Read(first)
	if err != nil {
		return nil, nil, errors.Join(err, c.Close())
	}
	c = &unread{Conn: c, first: first[:n]}
	if first[0] != recordHandshake {
		if !s.plain {
			return nil, nil, errors.Join(errors.New("the client connected without TLS"), c.Close())
		}
		return c, info{credentials.CommonAuthInfo{SecurityLevel: credentials.NoSecurity}}, nil
	}
	t := tls.Server(c, s.cfg)
	ctx, cancel := context.WithTimeout(context.Background(), s.limit)
	defer cancel()
	if err := t.HandshakeContext(ctx); err != nil {
		return nil, nil, errors.Join(err, c.Close())
	}
	if p := t.ConnectionState().NegotiatedProtocol; p != "" && !slices.Contains(s.cfg.NextProtos, p) {
		return nil, nil, errors.Join(errors.New("the client does not support HTTP/2"), c.Close())
	}
	return t, info{credentials.CommonAuthInfo{SecurityLevel: credentials.PrivacyAndIntegrity}}, nil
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
	return &serverTLS{s.cfg.Clone(), s.plain, s.limit}
}

// OverrideServerName implements credentials.TransportCredentials.
func (*serverTLS) OverrideServerName(string) error { return errClientSide }

// prefixedConn replays bytes that were already read before it reads from Conn.
type unread struct {
	net.Conn

	first []byte
}

// Read implements net.Conn.
func (u *unread) Read(b []byte) (int, error) {
	if len(u.first) > 0 && len(b) > 0 {
		n := copy(b, u.first)
		u.first = u.first[n:]
		return n, nil
	}
	return u.Conn.Read(b)
}
