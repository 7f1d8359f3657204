package main

import (
	"bufio"
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/net/http2"
	"golang.org/x/net/http2/hpack"

	"github.com/pharos-registry/pharos/controller/rpc/message"
)

// sdk is a gRPC connection that imitates the Java SDK 2.5. It writes HTTP/2 frames directly,
// because 10,000 grpc-go clients would use more resources than the server under test.
type sdk struct {
	sdkOptions

	conn      net.Conn
	token     string // access token; empty to send none
	frames    *http2.Framer
	responses chan []byte   // for the single call in flight; closed when the connection ends
	awaited   atomic.Uint32 // stream of that call
	closed    atomic.Bool

	mu      sync.Mutex // guards the following fields and frame writes
	out     bytes.Buffer
	block   bytes.Buffer
	headers *hpack.Encoder
	next    uint32 // next stream ID
}

// sdkOptions describes a client. Its functions may be nil. They run on the goroutine that reads the
// connection.
type sdkOptions struct {
	ip, app    string
	noGzip     bool                   // do not announce gzip
	readBuffer int                    // bytes
	pushed     func(*message.Payload) // receives each push before it is acknowledged; must not retain the body
	received   func(size int)         // precedes the processing of each frame
}

const (
	// pushStream is the ID of the bidirectional stream, which is opened right after the server
	// check.
	pushStream = 3
	// windowSize is the flow control window of grpc-java, which refills it when half is used.
	windowSize = 1 << 20
	// maxFrameSize is the frame size that every HTTP/2 server must accept.
	maxFrameSize = 1 << 14
	// prefixLen is the length of the compression flag and size that precede a gRPC message.
	prefixLen = 5

	requestPath  = "/Request/request"
	internalBody = `{"headers":{},"module":"internal"}`
	setupBody    = `{"headers":{},"clientVersion":"Nacos-Java-Client:v2.5.1","tenant":"","abilityTable":{},` +
		`"labels":{"source":"sdk","module":"naming","AppName":%q},"module":"internal"}`
)

var errRejected = errors.New("request rejected")

// connect opens a connection and its push stream. Every push is acknowledged, and passed to pushed
// if that is not nil.
func connect(ctx context.Context, host, ip string, pushed func(*message.Payload)) (*sdk, error) {
	return connectWith(ctx, host, sdkOptions{ip: ip, app: "bench", readBuffer: 4 << 10, pushed: pushed})
}

// connectWith is like connect, with all options.
func connectWith(ctx context.Context, host string, o sdkOptions) (*sdk, error) {
	conn, err := new(net.Dialer).DialContext(ctx, "tcp", host)
	if err != nil {
		return nil, fmt.Errorf("connect: %w", err)
	}
	s := &sdk{sdkOptions: o, conn: conn, responses: make(chan []byte, 1), next: 1}
	s.frames, s.headers = http2.NewFramer(&s.out, bufio.NewReaderSize(conn, o.readBuffer)), hpack.NewEncoder(&s.block)
	s.frames.SetReuseFrames()
	s.write(func() {
		const initial = 1<<16 - 1 // default HTTP/2 connection window
		s.out.WriteString(http2.ClientPreface)
		_ = s.frames.WriteSettings(http2.Setting{ID: http2.SettingInitialWindowSize, Val: windowSize})
		_ = s.frames.WriteWindowUpdate(0, windowSize-initial)
	})
	go s.readLoop() // exits when the connection closes
	ctx, cancel := context.WithTimeout(ctx, readyTimeout)
	defer cancel()
	defer context.AfterFunc(ctx, s.close)()
	if err := s.setUp(ctx); err != nil {
		s.close()
		return nil, fmt.Errorf("setup: %w", err)
	}
	return s, nil
}

func (s *sdk) close() {
	s.closed.Store(true)
	_ = s.conn.Close()
}

// setUp performs the Nacos connection handshake.
func (s *sdk) setUp(ctx context.Context) error {
	checked, err := s.call("ServerCheckRequest", internalBody)
	if err != nil {
		return err
	}
	s.write(func() {
		s.writeData(s.openStream("/BiRequestStream/requestBiStream"), s.encode("ConnectionSetupRequest", fmt.Sprintf(setupBody, s.app)))
	})
	if bytes.Contains(checked, []byte(`"supportAbilityNegotiation":true`)) {
		if _, ok := <-s.responses; !ok {
			return errRejected
		}
		return nil
	}
	// Other servers do not acknowledge the setup, but reject calls until they have processed it.
	for pause(ctx, time.Millisecond) {
		if _, err = s.call("HealthCheckRequest", internalBody); err == nil {
			return nil
		}
	}
	return errors.Join(ctx.Err(), err)
}

// write calls fill with mu held, and sends the resulting frames in one write. Errors are ignored,
// because readLoop then fails too.
func (s *sdk) write(fill func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	fill()
	_, _ = s.out.WriteTo(s.conn)
}

// openStream starts a stream and returns its ID. The caller must hold mu.
func (s *sdk) openStream(path string) uint32 {
	id := s.next
	s.next += 2
	s.block.Reset()
	for _, h := range [][2]string{
		{":authority", "127.0.0.1:9848"},
		{":path", path},
		{":method", "POST"},
		{":scheme", "http"},
		{"content-type", "application/grpc"},
		{"te", "trailers"},
		{"user-agent", "grpc-java-netty/1.64.2"},
	} {
		_ = s.headers.WriteField(hpack.HeaderField{Name: h[0], Value: h[1]})
	}
	if !s.noGzip {
		_ = s.headers.WriteField(hpack.HeaderField{Name: "grpc-accept-encoding", Value: "gzip"})
	}
	_ = s.frames.WriteHeaders(http2.HeadersFrameParam{StreamID: id, BlockFragment: s.block.Bytes(), EndHeaders: true})
	return id
}

// writeData writes an encoded message. It ignores the server's flow control window, so the message
// must be much smaller than that window.
func (s *sdk) writeData(stream uint32, packed []byte) {
	for ; len(packed) > maxFrameSize; packed = packed[maxFrameSize:] {
		_ = s.frames.WriteData(stream, false, packed[:maxFrameSize])
	}
	_ = s.frames.WriteData(stream, stream != pushStream, packed)
}

func (s *sdk) writeMessage(stream uint32, p *message.Payload) { s.writeData(stream, encodePayload(p)) }

func encodePayload(p *message.Payload) []byte {
	b := p.Append(make([]byte, prefixLen, 128+len(p.Body)))
	binary.BigEndian.PutUint32(b[1:], uint32(len(b)-prefixLen))
	return b
}

// encode returns a request in wire format, with the headers that the SDK sends for its type.
func (s *sdk) encode(kind, body string) []byte {
	p := &message.Payload{Type: kind, ClientIP: s.ip, Body: []byte(body)}
	switch {
	case kind == "ServerCheckRequest", kind == "ConnectionSetupRequest", kind == "HealthCheckRequest":
		return encodePayload(p)
	case strings.HasPrefix(kind, "Config"):
		p.Headers = map[string]string{
			"Client-AppName": s.app, "Client-RequestTS": "1700000000000", "Client-RequestToken": "0123456789abcdef0123456789abcdef",
			"exConfigInfo": "true", "charset": "UTF-8",
		}
		if kind == "ConfigQueryRequest" {
			p.Headers["notify"] = "false"
		}
	default:
		p.Headers = map[string]string{"app": s.app}
	}
	if s.token != "" {
		p.Headers["accessToken"] = s.token
	}
	return encodePayload(p)
}

// call sends a request and returns the response body. An unsuccessful result code is an error.
func (s *sdk) call(kind, body string) ([]byte, error) {
	response, err := s.callEncoded(s.encode(kind, body))
	if err != nil {
		return nil, fmt.Errorf("%s: %w", kind, err)
	}
	return response, nil
}

// callEncoded is like call, for a request that is already encoded.
func (s *sdk) callEncoded(packed []byte) ([]byte, error) {
	s.write(func() {
		s.awaited.Store(s.next)
		s.writeData(s.openStream(requestPath), packed)
	})
	response := <-s.responses
	if !bytes.Contains(response, []byte(`"resultCode":200`)) {
		return nil, fmt.Errorf("%w: %s", errRejected, response)
	}
	return response, nil
}

// sendHealthCheck sends a health check whose response is ignored, so a call may be in flight.
func (s *sdk) sendHealthCheck() {
	s.write(func() { s.writeData(s.openStream(requestPath), s.encode("HealthCheckRequest", internalBody)) })
}
