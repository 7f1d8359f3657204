package rpc

import "github.com/pharos-registry/pharos/controller/rpc/message"

// Payload is the protocol's only message. It carries a request, a response or a push.
type Payload = message.Payload

// ParsePayload decodes a Payload from its protobuf encoding. The returned Body aliases b.
func ParsePayload(b []byte) (Payload, error) { return message.ParsePayload(b) }
