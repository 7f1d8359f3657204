package peer

import (
	"cmp"
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"crypto/tls"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"time"
)

// The range of protocol versions that this build supports. Two nodes use their highest common
// version, so that different releases interoperate during an upgrade; see release.go.
const (
	minVersion = 2
	maxVersion = 2
)

const (
	handshakeTimeout = 5 * time.Second
	maxHelloBytes    = 4 << 10
	exporterLabel    = "EXPORTER-pharos-peer"
)

// Ident identifies a node. It is self-reported, and is trusted because the node has authenticated
// as a cluster member.
type Ident struct {
	ID     string `json:"id"`     // stable across restarts and address changes
	Member string `json:"member"` // member address: ip:port of its HTTP server
}

// clientHello is the first message after the TLS handshake.
type clientHello struct {
	Ident

	Min     int    `json:"min"`
	Max     int    `json:"max"`
	Purpose string `json:"purpose"` // purposeCalls or a stream's name
}

// serverHello is the response to a clientHello. A nonzero Code rejects the connection.
type serverHello struct {
	Ident

	Version int    `json:"version"`
	Code    Code   `json:"code,omitempty"`
	Msg     string `json:"msg,omitempty"`
}

// secureConn is a mutually authenticated connection.
type secureConn struct {
	*tls.Conn

	remote  Ident
	purpose string
	dialed  bool
}

// Close closes the connection immediately, without a TLS close notification to a peer that may be
// gone. On a dialed connection, it also discards undelivered data. Otherwise, a write could be
// executed when a partition heals, long after it was reported as failed and possibly after a write
// that reverses it.
func (c *secureConn) Close() error {
	nc := c.NetConn()
	if c.dialed {
		discardUnsent(nc)
	}
	return nc.Close()
}

// discardUnsent makes Close drop the data that nc has not delivered.
func discardUnsent(nc net.Conn) {
	if l, ok := nc.(interface{ SetLinger(sec int) error }); ok {
		_ = l.SetLinger(0)
	}
}

// sessionProof returns an HMAC of the TLS session's exported keying material and the given
// messages. The material is unique to the session, so a man in the middle cannot relay the proof.
// Each direction has its own key, so the proof cannot be reflected either.
func sessionProof(key []byte, c *tls.Conn, messages ...[]byte) ([]byte, error) {
	state := c.ConnectionState()
	ekm, err := state.ExportKeyingMaterial(exporterLabel, nil, sha256.Size)
	if err != nil {
		return nil, err
	}
	m := hmac.New(sha256.New, key)
	m.Write(ekm)
	for _, s := range messages {
		m.Write(s)
	}
	return m.Sum(nil), nil
}

// clientHandshake runs the TLS and hello handshakes on a dialed connection.
func clientHandshake(ctx context.Context, nc net.Conn, cred Credentials, self Ident, purpose string) (*secureConn, error) {
	tc := tls.Client(nc, cred.client)
	stop := context.AfterFunc(ctx, func() { _ = nc.Close() })
	defer stop()
	if err := tc.HandshakeContext(ctx); err != nil {
		if errors.Is(err, ErrUnauthenticated) { // MutualTLS rejected the server's certificate.
			return nil, err
		}
		return nil, wrap(ErrUnreachable, err)
	}
	// Two nodes that have just learned each other's keys may each need to look up the other before
	// they trust it. The server does so when it receives the hello, so a second check can succeed.
	accepted := cred.acceptsKey(ctx, tc)
	hello, err := json.Marshal(clientHello{Ident: self, Min: minVersion, Max: maxVersion, Purpose: purpose})
	if err != nil {
		return nil, err
	}
	mac, err := sessionProof(cred.clientKey, tc, hello)
	if err != nil {
		return nil, err
	}
	if err := writeHello(tc, hello, mac); err != nil {
		return nil, classifyHandshakeError(err)
	}
	response, remoteMAC, err := readHello(tc)
	if err != nil {
		return nil, classifyHandshakeError(err)
	}
	want, err := sessionProof(cred.serverKey, tc, mac, response)
	if err != nil {
		return nil, err
	}
	if !hmac.Equal(want, remoteMAC) {
		return nil, ErrUnauthenticated
	}
	if !accepted && !cred.acceptsKey(ctx, tc) {
		return nil, cmp.Or(ctx.Err(), error(ErrUnauthenticated))
	}
	var h serverHello
	if err := json.Unmarshal(response, &h); err != nil {
		return nil, wrap(ErrIncompatible, err)
	}
	if h.Version < minVersion {
		return nil, errTooOld(h.Member)
	}
	if h.Code != 0 {
		return nil, &Error{Code: h.Code, Msg: h.Msg}
	}
	return &secureConn{Conn: tc, remote: h.Ident, purpose: purpose, dialed: true}, nil
}

// classifyHandshakeError distinguishes an unresponsive peer from a peer that closed the connection
// after the TLS handshake, which indicates a different secret or CA.
func classifyHandshakeError(err error) error {
	if ne, ok := errors.AsType[net.Error](err); (ok && ne.Timeout()) || errors.Is(err, net.ErrClosed) {
		return wrap(ErrUnreachable, err)
	}
	return wrap(ErrUnauthenticated, err)
}

// serverHandshake runs the TLS and hello handshakes on an accepted connection. It sends nothing
// beyond the TLS handshake to an unauthenticated host. For an authenticated peer, admit can
// reject the connection by returning an error.
func serverHandshake(ctx context.Context, nc net.Conn, cred Credentials, self Ident, admit func(clientHello) *Error) (*secureConn, error) {
	tc := tls.Server(nc, cred.server)
	if err := tc.HandshakeContext(ctx); err != nil {
		return nil, wrap(ErrUnauthenticated, err)
	}
	hello, remoteMAC, err := readHello(tc)
	if err != nil {
		return nil, wrap(ErrUnauthenticated, err)
	}
	matched, err := cred.verifyCaller(ctx, tc, hello, remoteMAC)
	if err != nil {
		return nil, err
	}
	var h clientHello
	if err := json.Unmarshal(hello, &h); err != nil {
		return nil, wrap(ErrIncompatible, err)
	}
	out := serverHello{Ident: self, Version: min(maxVersion, h.Max)}
	var rejection *Error
	switch {
	case out.Version < minVersion:
		rejection = errTooOld(h.Member)
	case out.Version < h.Min:
		rejection = Errorf(Incompatible, "incompatible peer protocol: the connecting node supports versions %d to %d, but the receiving node supports %d to %d", h.Min, h.Max, minVersion, maxVersion)
	default:
		rejection = admit(h)
	}
	if rejection != nil {
		out.Code, out.Msg = rejection.Code, rejection.Msg
	}
	response, err := json.Marshal(out)
	if err != nil {
		return nil, err
	}
	mac, err := sessionProof(matched.serverKey, tc, remoteMAC, response)
	if err != nil {
		return nil, err
	}
	if err := writeHello(tc, response, mac); err != nil {
		return nil, err
	}
	if rejection != nil {
		return nil, rejection
	}
	return &secureConn{Conn: tc, remote: h.Ident, purpose: h.Purpose}, nil
}

// writeHello writes [length:2][hello][proof].
func writeHello(w io.Writer, hello, mac []byte) error {
	if len(hello) > maxHelloBytes {
		return fmt.Errorf("handshake message is too large (%d bytes)", len(hello))
	}
	b := binary.BigEndian.AppendUint16(make([]byte, 0, 2+len(hello)+len(mac)), uint16(len(hello))) //nolint:gosec // checked above
	b = append(b, hello...)
	_, err := w.Write(append(b, mac...))
	return err
}

// readHello reads [length:2][hello][proof], and returns the hello and the proof. It leaves the
// hello unparsed, because the sender is not authenticated yet.
func readHello(r io.Reader) (hello, mac []byte, err error) {
	var n [2]byte
	if _, err := io.ReadFull(r, n[:]); err != nil {
		return nil, nil, err
	}
	size := int(binary.BigEndian.Uint16(n[:]))
	if size > maxHelloBytes {
		return nil, nil, fmt.Errorf("handshake message is too large (%d bytes)", size)
	}
	b := make([]byte, size+sha256.Size)
	if _, err := io.ReadFull(r, b); err != nil {
		return nil, nil, err
	}
	return b[:size], b[size:], nil
}
