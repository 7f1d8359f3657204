package rpc

import "github.com/pharos-registry/pharos/controller/rpc/message"

// Limits on Payload.DecodingCost, in bytes.
const (
	maxStreamMessageCost = 1 << 20  // for setup requests and acknowledgments
	maxAnonymousCost     = 16 << 20 // for a request before login; allows maxListenersPerRequest
)

// Identify implements h2grpc.Handler. A payload's headers precede its body, so even the first request
// of a client that has logged in does not wait behind anonymous callers.
func (t *transport) Identify(start []byte) {
	p, _ := message.ParsePayload(start) // the body is incomplete
	t.identify(&p)
}

func (t *transport) identify(p *message.Payload) {
	if c := (Call{payload: p, request: &Head{}}); t.server.o.Guard.Recognizes(c.Header) {
		t.http2.Memory.Trust()
	}
}

// reserveDecoding waits for the memory to decode a request from an anonymous connection. A request
// is decoded before it is authorized.
func (c *Call) reserveDecoding() error {
	memory := &c.transport.http2.Memory
	if !memory.Trusted() {
		c.transport.identify(c.payload)
	}
	if memory.Trusted() {
		return nil
	}
	if cost := c.payload.DecodingCost(); cost <= maxAnonymousCost {
		return c.stream.Reserve(cost)
	}
	return &RefusalError{Code: codeForbidden, Msg: "a request of this size requires a valid access token; log in first", Fields: c.Type.Failed}
}

// chargeSetup charges the strings that c stores from its setup request, and trusts the connection if
// clients need no login.
func (t *transport) chargeSetup(c *Conn) {
	if !t.server.o.Guard.MayEnforceClients() {
		t.http2.Memory.Trust()
	}
	n := len(c.ClientIP) + len(c.Version) + len(c.Tenant) + len(c.viewer.Labels)
	for k, v := range c.Labels {
		n += len(k) + len(v)
	}
	t.http2.Memory.Retain(n)
}
