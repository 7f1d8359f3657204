// Package grpctap records the gRPC messages between real clients and a server. It relays the bytes
// unchanged, so both sides use their own HTTP/2 implementations.
package grpctap

import (
	"bytes"
	"compress/gzip"
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"

	"golang.org/x/net/http2"
	"golang.org/x/net/http2/hpack"

	"github.com/pharos-registry/pharos/controller/rpc/message"
	"github.com/pharos-registry/pharos/test/support/server"
)

// grpcOffset is the offset from the HTTP port to the gRPC port.
const grpcOffset = 1000

// Message is a gRPC message in either direction.
type Message struct {
	message.Payload

	RequestID   string
	WireSize    int // in bytes, after any compression
	Compressed  bool
	AcceptsGzip bool // whether the client announced gzip for this call

	call         call
	acknowledges bool // the message is a client's successful response
}

// call identifies an HTTP/2 stream.
type call struct {
	client net.Conn
	stream uint32
}

// Tap relays the HTTP port and the gRPC port of a server.
type Tap struct {
	Port int // replaces the server's HTTP port

	tb testing.TB
	wg sync.WaitGroup

	mu          sync.Mutex // guards the following fields
	messages    []Message
	acceptsGzip map[call]bool
}

// Start runs a tap on 127.0.0.1 until the test ends. A malformed message fails the test.
func Start(tb testing.TB, s *server.Server) *Tap {
	tb.Helper()
	t := &Tap{Port: server.FreePort(tb), tb: tb, acceptsGzip: map[call]bool{}}
	tb.Cleanup(t.wg.Wait)
	for _, offset := range []int{0, grpcOffset} {
		l, err := new(net.ListenConfig).Listen(tb.Context(), "tcp", loopback(t.Port+offset))
		if err != nil {
			tb.Fatal(err)
		}
		tb.Cleanup(func() { _ = l.Close() })
		t.wg.Go(func() {
			for client, err := l.Accept(); err == nil; client, err = l.Accept() {
				t.wg.Go(func() { t.relay(client, loopback(s.Port+offset), offset == grpcOffset) })
			}
		})
	}
	return t
}

func loopback(port int) string { return "127.0.0.1:" + strconv.Itoa(port) }

// GRPCAddr returns the address of the tap's gRPC port.
func (t *Tap) GRPCAddr() string { return loopback(t.Port + grpcOffset) }

// Messages returns the messages of the given types, oldest first. A message is recorded before its
// delivery.
func (t *Tap) Messages(types ...string) []Message {
	t.mu.Lock()
	defer t.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(t.messages), func(m Message) bool { return !slices.Contains(types, m.Type) })
}

// Acknowledged reports whether the client has accepted a push.
func (t *Tap) Acknowledged(push Message) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return slices.ContainsFunc(t.messages, func(m Message) bool {
		return m.acknowledges && m.call == push.call && m.RequestID == push.RequestID
	})
}

func (t *Tap) relay(client net.Conn, address string, isGRPC bool) {
	defer func() { _ = client.Close() }()
	ctx, cancel := context.WithCancel(t.tb.Context())
	defer cancel()
	node, err := new(net.Dialer).DialContext(ctx, "tcp", address)
	if err != nil {
		return
	}
	for from, to := range map[net.Conn]net.Conn{client: node, node: client} {
		t.wg.Go(func() {
			defer cancel()
			if isGRPC {
				t.copyFrames(to, from, client)
			} else {
				_, _ = io.Copy(to, from)
			}
		})
	}
	<-ctx.Done()
	_ = node.Close()
}

// copyFrames records each frame and then forwards it, until either side closes.
func (t *Tap) copyFrames(to, from, client net.Conn) {
	if from == client {
		_, _ = io.CopyN(to, from, int64(len(http2.ClientPreface))) // after an error, the next read also fails
	}
	var raw bytes.Buffer
	frames, partial := http2.NewFramer(nil, io.TeeReader(from, &raw)), map[call][]byte{}
	frames.ReadMetaHeaders = hpack.NewDecoder(4096, nil)
	for frame, err := frames.ReadFrame(); err == nil; frame, err = frames.ReadFrame() {
		c := call{client, frame.Header().StreamID}
		t.mu.Lock()
		switch f := frame.(type) {
		case *http2.MetaHeadersFrame:
			if from == client {
				t.acceptsGzip[c] = slices.ContainsFunc(f.Fields, announcesGzip)
			}
		case *http2.DataFrame:
			partial[c] = t.record(c, from == client, append(partial[c], f.Data()...))
		}
		t.mu.Unlock()
		if _, err := raw.WriteTo(to); err != nil {
			return
		}
	}
}

func announcesGzip(f hpack.HeaderField) bool {
	return f.Name == "grpc-accept-encoding" && strings.Contains(f.Value, "gzip")
}

// record stores the complete messages in data, and returns the remainder. t.mu must be held.
func (t *Tap) record(c call, fromClient bool, data []byte) []byte {
	const prefixSize = 5
	for len(data) >= prefixSize {
		size := int(binary.BigEndian.Uint32(data[1:]))
		if len(data) < prefixSize+size {
			break
		}
		m := Message{WireSize: size, Compressed: data[0] == 1, AcceptsGzip: t.acceptsGzip[c], call: c}
		if err := m.decode(data[prefixSize:prefixSize+size], fromClient); err != nil {
			t.tb.Errorf("malformed gRPC message of %d bytes: %v", size, err)
		}
		t.messages, data = append(t.messages, m), data[prefixSize+size:]
	}
	return data
}

func (m *Message) decode(data []byte, fromClient bool) (err error) {
	if m.Compressed {
		if data, err = readSingleMember(data); err != nil {
			return err
		}
	}
	if m.Payload, err = message.ParsePayload(data); err != nil {
		return err
	}
	var head struct {
		RequestID  string
		ResultCode int
	}
	if err := json.Unmarshal(m.Body, &head); err != nil {
		return fmt.Errorf("%s: %w", m.Type, err)
	}
	m.RequestID, m.acknowledges = head.RequestID, fromClient && head.ResultCode == 200
	return nil
}

// readSingleMember rejects a second gzip member, because an SDK might ignore it.
func readSingleMember(data []byte) ([]byte, error) {
	source := bytes.NewReader(data)
	r, err := gzip.NewReader(source)
	if err != nil {
		return nil, err
	}
	r.Multistream(false)
	if data, err = io.ReadAll(r); err == nil && source.Len() > 0 {
		err = errors.New("data follows the first gzip member")
	}
	return data, err
}
