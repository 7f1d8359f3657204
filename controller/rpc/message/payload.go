// Package message encodes and decodes the messages of the Nacos gRPC protocol: the protobuf
// Payload, and the loosely typed JSON inside it.
package message

import (
	"errors"
	"unicode/utf8"

	"google.golang.org/protobuf/encoding/protowire"
)

// Protobuf field numbers of the Nacos Payload and Metadata messages, map entries and
// google.protobuf.Any.
const (
	payloadMetadata = 2
	payloadBody     = 3

	metadataType     = 3
	metadataHeaders  = 7
	metadataClientIP = 8

	mapEntryKeyField   = 1
	mapEntryValueField = 2

	anyValueField = 2
)

// maxHeaders limits the headers per payload. SDKs send fewer than twenty.
const maxHeaders = 1000

var (
	errMalformed      = errors.New("malformed payload")
	errTooManyHeaders = errors.New("too many headers in a payload")
)

// Payload is the protocol's only message. It carries a request, a response or a push.
type Payload struct {
	Type     string // the unqualified Java class name of the body
	ClientIP string // the address that the sender reports for itself
	Headers  map[string]string
	Body     []byte // JSON
}

// ParsePayload decodes a Payload from its protobuf encoding. The returned Body aliases b.
func ParsePayload(b []byte) (p Payload, err error) {
	err = eachField(b, func(num int, v []byte) error {
		switch num {
		case payloadMetadata:
			return p.parseMetadata(v)
		case payloadBody:
			return eachField(v, func(num int, v []byte) error {
				if num == anyValueField {
					p.Body = v
				}
				return nil
			})
		default:
			return nil
		}
	})
	return p, err
}

func (p *Payload) parseMetadata(b []byte) error {
	var all string // headers are substrings of one copy of b, which saves two allocations each
	substring := func(v []byte) string {
		if all == "" {
			all = string(b)
		}
		offset := cap(b) - cap(v) // v is a subslice of b, so the capacities differ by its position
		return all[offset:][:len(v)]
	}
	return eachField(b, func(num int, v []byte) (err error) {
		switch num {
		case metadataType:
			p.Type, err = utf8String(v)
		case metadataClientIP:
			p.ClientIP, err = utf8String(v)
		case metadataHeaders:
			err = p.parseHeader(v, substring)
		}
		return err
	})
}

func (p *Payload) parseHeader(b []byte, substring func([]byte) string) error {
	var key, value string
	err := eachField(b, func(num int, v []byte) error {
		switch {
		case num != mapEntryKeyField && num != mapEntryValueField: // ignore an unknown field
		case !utf8.Valid(v):
			return errMalformed
		case num == mapEntryKeyField:
			key = substring(v)
		default:
			value = substring(v)
		}
		return nil
	})
	if err != nil {
		return err
	}
	if p.Headers == nil {
		p.Headers = map[string]string{}
	}
	p.Headers[key] = value
	if len(p.Headers) > maxHeaders {
		return errTooManyHeaders
	}
	return nil
}

func utf8String(b []byte) (string, error) {
	if !utf8.Valid(b) {
		return "", errMalformed
	}
	return string(b), nil
}

// eachField calls fn for every length-delimited field in b. It skips other wire types, which the
// protocol does not use.
func eachField(b []byte, fn func(num int, v []byte) error) error {
	for len(b) > 0 {
		num, kind, n := protowire.ConsumeTag(b)
		if n < 0 {
			return errMalformed
		}
		b = b[n:]
		if kind != protowire.BytesType {
			n = protowire.ConsumeFieldValue(num, kind, b)
			if n < 0 {
				return errMalformed
			}
			b = b[n:]
			continue
		}
		v, n := protowire.ConsumeBytes(b)
		if n < 0 {
			return errMalformed
		}
		b = b[n:]
		if err := fn(int(num), v); err != nil {
			return err
		}
	}
	return nil
}

// Append appends the protobuf encoding of p to b.
func (p *Payload) Append(b []byte) []byte { return append(p.AppendHead(b, len(p.Body)), p.Body...) }

// AppendHead appends the part of p's encoding that precedes a body of the given size.
func (p *Payload) AppendHead(b []byte, size int) []byte {
	b = protowire.AppendTag(b, payloadMetadata, protowire.BytesType)
	b = protowire.AppendVarint(b, uint64(p.metadataSize())) //nolint:gosec // a length is never negative
	b = appendStringField(b, metadataType, p.Type)
	for k, v := range p.Headers {
		b = protowire.AppendTag(b, metadataHeaders, protowire.BytesType)
		b = protowire.AppendVarint(b, uint64(stringFieldSize(mapEntryKeyField, k)+stringFieldSize(mapEntryValueField, v))) //nolint:gosec // a length is never negative
		b = appendStringField(appendStringField(b, mapEntryKeyField, k), mapEntryValueField, v)
	}
	b = appendStringField(b, metadataClientIP, p.ClientIP)
	b = protowire.AppendTag(b, payloadBody, protowire.BytesType)
	b = protowire.AppendVarint(b, uint64(protowire.SizeTag(anyValueField)+protowire.SizeBytes(size))) //nolint:gosec // a length is never negative
	b = protowire.AppendTag(b, anyValueField, protowire.BytesType)
	return protowire.AppendVarint(b, uint64(size)) //nolint:gosec // a length is never negative
}

func (p *Payload) metadataSize() int {
	n := stringFieldSize(metadataType, p.Type) + stringFieldSize(metadataClientIP, p.ClientIP)
	for k, v := range p.Headers {
		n += protowire.SizeTag(metadataHeaders) + protowire.SizeBytes(stringFieldSize(mapEntryKeyField, k)+stringFieldSize(mapEntryValueField, v))
	}
	return n
}

// appendStringField appends a string field. As in proto3, an empty string is omitted.
func appendStringField(b []byte, num protowire.Number, s string) []byte {
	if s == "" {
		return b
	}
	return protowire.AppendString(protowire.AppendTag(b, num, protowire.BytesType), s)
}

func stringFieldSize(num protowire.Number, s string) int {
	if s == "" {
		return 0
	}
	return protowire.SizeTag(num) + protowire.SizeBytes(len(s))
}
