package main

import (
	"bufio"
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/net/http2"
	"golang.org/x/net/http2/hpack"

	"github.com/pharos-registry/pharos/controller/rpc"
)

// sdk is a gRPC connection that imitates the Java SDK 2.5. It writes HTTP/2 frames directly,
// because 10,000 grpc-go clients would use more resources than the server under test.
type sdk struct {
	conn      net.Conn
	ip        string
	token     string // access token; empty to send none
	frames    *http2.Framer
	pushed    func(*rpc.Payload)
	responses chan []byte // for the single call in flight; closed when the connection ends

	mu      sync.Mutex // guards the following fields and frame writes
	out     bytes.Buffer
	block   bytes.Buffer
	headers *hpack.Encoder
	next    uint32 // next stream ID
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

	internalBody = `{"headers":{},"module":"internal"}`
	setupBody    = `{"headers":{},"clientVersion":"Nacos-Java-Client:v2.5.1","tenant":"","abilityTable":{},` +
		`"labels":{"source":"sdk","module":"naming","AppName":"bench"},"module":"internal"}`
)

var errRejected = errors.New("request rejected")

// connect opens a connection and its push stream. Every push is acknowledged, and passed to pushed
// if that is not nil.
func connect(ctx context.Context, host, ip string, pushed func(*rpc.Payload)) (*sdk, error) {
	conn, err := new(net.Dialer).DialContext(ctx, "tcp", host)
	if err != nil {
		return nil, fmt.Errorf("connect: %w", err)
	}
	s := &sdk{conn: conn, ip: ip, pushed: pushed, responses: make(chan []byte, 1), next: 1}
	s.frames, s.headers = http2.NewFramer(&s.out, bufio.NewReader(conn)), hpack.NewEncoder(&s.block)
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

func (s *sdk) close() { _ = s.conn.Close() }

// setUp performs the Nacos connection handshake.
func (s *sdk) setUp(ctx context.Context) error {
	checked, err := s.call("ServerCheckRequest", internalBody)
	if err != nil {
		return err
	}
	s.write(func() {
		s.writeData(s.openStream("/BiRequestStream/requestBiStream"), s.encode("ConnectionSetupRequest", setupBody))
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
		{"grpc-accept-encoding", "gzip"},
	} {
		_ = s.headers.WriteField(hpack.HeaderField{Name: h[0], Value: h[1]})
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

func (s *sdk) writeMessage(stream uint32, p *rpc.Payload) { s.writeData(stream, encodePayload(p)) }

func encodePayload(p *rpc.Payload) []byte {
	b := p.Append(make([]byte, prefixLen, 128+len(p.Body)))
	binary.BigEndian.PutUint32(b[1:], uint32(len(b)-prefixLen))
	return b
}

// encode returns a request in wire format, with the headers that the SDK sends for its type.
func (s *sdk) encode(kind, body string) []byte {
	p := &rpc.Payload{Type: kind, ClientIP: s.ip, Body: []byte(body)}
	switch {
	case kind == "ServerCheckRequest", kind == "ConnectionSetupRequest", kind == "HealthCheckRequest":
		return encodePayload(p)
	case strings.HasPrefix(kind, "Config"):
		p.Headers = map[string]string{
			"Client-AppName": "bench", "Client-RequestTS": "1700000000000", "Client-RequestToken": "0123456789abcdef0123456789abcdef",
			"exConfigInfo": "true", "charset": "UTF-8",
		}
		if kind == "ConfigQueryRequest" {
			p.Headers["notify"] = "false"
		}
	default:
		p.Headers = map[string]string{"app": "bench"}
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
	s.write(func() { s.writeData(s.openStream("/Request/request"), packed) })
	response := <-s.responses
	if !bytes.Contains(response, []byte(`"resultCode":200`)) {
		return nil, fmt.Errorf("%w: %s", errRejected, response)
	}
	return response, nil
}

// inflow is the receive state of a stream or of the whole connection.
type inflow struct {
	stream    uint32
	used      uint32 // bytes of the window consumed
	rest      []byte // incomplete message
	responded bool
}

func (s *sdk) readLoop() {
	defer close(s.responses)
	defer s.close()
	all, pushes, call := inflow{}, inflow{stream: pushStream}, inflow{}
	response := func(body []byte) {
		if !call.responded {
			call.responded = true
			s.responses <- body
		}
	}
	for {
		f, err := s.frames.ReadFrame()
		if err != nil {
			return
		}
		head := f.Header()
		if head.StreamID > call.stream && head.StreamID != pushStream {
			call = inflow{stream: head.StreamID}
		}
		data, isData := f.(*http2.DataFrame)
		switch {
		case isData && head.StreamID == pushStream:
			s.refill(head.Length, &all, &pushes)
			pushes.rest = parseMessages(append(pushes.rest, data.Data()...), s.handlePush)
		case isData:
			s.refill(head.Length, &all, &call)
			call.rest = parseMessages(append(call.rest, data.Data()...), func(p *rpc.Payload) { response(p.Body) })
		case head.StreamID == 0:
			s.ackControlFrame(f)
		case head.StreamID == call.stream && (head.Type == http2.FrameRSTStream || head.Flags.Has(http2.FlagHeadersEndStream)):
			response([]byte("the call ended without a message"))
		}
	}
}

// ackControlFrame acknowledges the server's SETTINGS and PING frames.
func (s *sdk) ackControlFrame(f http2.Frame) {
	switch f := f.(type) {
	case *http2.SettingsFrame:
		if !f.IsAck() {
			s.write(func() { _ = s.frames.WriteSettingsAck() })
		}
	case *http2.PingFrame:
		s.write(func() { _ = s.frames.WritePing(true, f.Data) })
	}
}

// refill accounts for n received bytes, and sends a window update for each window that is half
// consumed.
func (s *sdk) refill(n uint32, flows ...*inflow) {
	for _, f := range flows {
		if f.used += n; f.used >= windowSize/2 {
			s.write(func() { _ = s.frames.WriteWindowUpdate(f.stream, f.used) })
			f.used = 0
		}
	}
}

// parseMessages calls fn for each complete message in b, and returns the remaining bytes.
func parseMessages(b []byte, fn func(*rpc.Payload)) []byte {
	for len(b) >= prefixLen {
		end := prefixLen + int(binary.BigEndian.Uint32(b[1:]))
		if len(b) < end {
			return slices.Grow(b, end-len(b)) // avoid copying a long message for each frame
		}
		p, _ := rpc.ParsePayload(b[prefixLen:end]) // an empty payload counts as rejected or lost
		fn(&p)
		b = b[end:]
	}
	return slices.Clone(b)
}

// handlePush delivers and acknowledges a server push.
func (s *sdk) handlePush(p *rpc.Payload) {
	if p.Type == "SetupAckRequest" {
		s.responses <- nil
		return
	}
	if s.pushed != nil {
		s.pushed(p)
	}
	_, id, _ := bytes.Cut(p.Body, []byte(`"requestId":"`))
	id, _, _ = bytes.Cut(id, []byte(`"`))
	ack := &rpc.Payload{
		Type: strings.TrimSuffix(p.Type, "Request") + "Response",
		Body: fmt.Appendf(nil, `{"resultCode":200,"errorCode":0,"requestId":"%s","success":true}`, id),
	}
	s.write(func() { s.writeMessage(pushStream, ack) })
}
