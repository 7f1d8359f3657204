package rpc

import (
	"errors"
	"fmt"

	"google.golang.org/grpc/mem"

	"github.com/pharos-registry/pharos/controller/rpc/message"
)

var errPayload = errors.New("message is not a Payload")

// Payload is the protocol's only message. It carries a request, a response or a push.
type Payload = message.Payload

// ParsePayload decodes a Payload from its protobuf encoding. The returned Body aliases b.
func ParsePayload(b []byte) (Payload, error) { return message.ParsePayload(b) }

// encodedPayload is a Payload that is already in protobuf encoding.
type encodedPayload []byte

// codec is the gRPC codec for payloads. The protocol has only one message, so it needs no generated
// code or descriptor registry.
type codec struct{}

// Name implements encoding.CodecV2.
func (codec) Name() string { return "proto" }

// Marshal implements encoding.CodecV2.
func (codec) Marshal(v any) (mem.BufferSlice, error) {
	switch v := v.(type) {
	case mem.BufferSlice:
		return v, nil
	case encodedPayload:
		return mem.BufferSlice{mem.SliceBuffer(v)}, nil
	case *Payload:
		const overhead = 64 // estimated bytes for the tags and the type name
		return mem.BufferSlice{mem.SliceBuffer(v.Append(make([]byte, 0, len(v.Body)+overhead)))}, nil
	default:
		return nil, fmt.Errorf("%w: %T", errPayload, v)
	}
}

// Unmarshal implements encoding.CodecV2.
func (codec) Unmarshal(data mem.BufferSlice, v any) (err error) {
	p, ok := v.(*Payload)
	if !ok {
		return fmt.Errorf("%w: %T", errPayload, v)
	}
	if len(data) == 1 {
		if b, ok := data[0].(mem.SliceBuffer); ok { // not pooled, so it is safe to keep without a copy
			*p, err = ParsePayload(b)
			return err
		}
	}
	*p, err = ParsePayload(data.Materialize())
	return err
}
