package rpc

import (
	"bytes"
	"slices"
	"sync"

	"github.com/pharos-registry/pharos/controller/internal/deflate"
	"github.com/pharos-registry/pharos/controller/rpc/internal/h2grpc"
	"github.com/pharos-registry/pharos/controller/rpc/internal/wire"
	"github.com/pharos-registry/pharos/service/naming"
	"github.com/pharos-registry/pharos/service/naming/push"
)

// All responses and pushes of an instance list share its hosts, both as text and compressed.

const (
	typeNotify = "NotifySubscriberRequest"
	// The fields that surround the list in a push.
	listField, namingModuleField = `,"serviceInfo":`, `,"module":"naming"`
	// minCompressedList is the size of the hosts, in bytes, from which a list is compressed.
	minCompressedList = 4 << 10
)

// listPush is the source of a push of an instance list. Its recipients share the request ID, so it is
// encoded once for each kind of client.
type listPush struct {
	naming.DatedList
	encoded sync.Map // from pushEncoding to [][]byte
}

type pushEncoding struct{ v3, gzip bool }

// Notify returns the type and fields of the push that notifies a subscriber of a service change.
// Pass them to [Conn.Push].
func Notify(info []byte) (kind string, fields []byte) {
	return typeNotify, slices.Concat([]byte(listField), info, []byte(namingModuleField))
}

// NotifyList is like Notify, for a result of [naming.Service.Info], which it does not copy. It
// implements push.Options.List.
func NotifyList(list naming.DatedList) *push.Content {
	source := &listPush{DatedList: list.ForPush()}
	return &push.Content{Type: typeNotify, Body: list.Body, Source: source, Empty: len(list.Hosts) == len("[]")}
}

// listResponse returns the fields of a response with an instance list.
func (c *Call) listResponse(list naming.DatedList) rawParts {
	c.list = list.Answer
	return c.Conn.listFields(list)
}

// listFields returns the serviceInfo field. The hosts are a separate part, so that compress can replace
// them with their shared compressed form.
func (c *Conn) listFields(l naming.DatedList) rawParts {
	start := cap(l.Body) - cap(l.Hosts) // Hosts is a subslice of Body, so this is its position
	head := naming.AppendHead(append(make([]byte, 0, 48), listField...), l.At)
	return rawParts{head, l.Body[:start], l.Hosts, c.adaptList(l.Body[start+len(l.Hosts):])}
}

// adaptList returns the end of an encoded instance list with the spelling of the allIPs field that the
// client expects. Nacos 3 changed it to allIps.
func (c *Conn) adaptList(end []byte) Raw {
	const v2, v3 = `"allIPs":`, `"allIps":`
	if c.v3 {
		if i := bytes.LastIndex(end, []byte(v2)); i >= 0 {
			end = bytes.Clone(end)
			copy(end[i:], v3)
		}
	}
	return end
}

// encodePush returns the message that carries m on the connection's stream. The caller must not modify it.
func (c *Conn) encodePush(m *push.Content) [][]byte {
	list, isShared := m.Source.(*listPush)
	if !isShared {
		body := m.Body
		if m.Type == typeNotify {
			body = c.adaptList(body)
		}
		return wire.EncodePush(m.Type, c.server.o.Self, m.Seq, rawParts{body})
	}
	encoding := pushEncoding{c.v3, c.stream.AcceptsGzip()}
	parts, ok := list.encoded.Load(encoding)
	if !ok {
		fields := append(c.listFields(list.DatedList), []byte(namingModuleField))
		parts, _ = list.encoded.LoadOrStore(encoding, compress(c.stream, list.Answer, wire.EncodePush(m.Type, c.server.o.Self, m.Seq, fields)))
	}
	return parts.([][]byte)
}

// compress compresses a payload if it has a large list and the client accepts gzip. list may be nil.
func compress(s *h2grpc.Stream, list *naming.Answer, payload [][]byte) [][]byte {
	if list == nil || len(list.Hosts) < minCompressedList || !s.AcceptsGzip() {
		return payload
	}
	if hosts, ok := list.EncodedHosts(func(text []byte) any { return deflate.Compress(text) }).(*deflate.Text); ok {
		return hosts.Gzip(payload)
	}
	return payload
}
