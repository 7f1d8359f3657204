package registry

import (
	"strings"

	"github.com/pharos-registry/pharos/controller/internal/deflate"
	"github.com/pharos-registry/pharos/middleware"
	"github.com/pharos-registry/pharos/service/naming"
)

// minCompressedList is the size in bytes from which a list is compressed. A smaller response fits the
// write buffer of net/http.
const minCompressedList = 3 << 10

//nolint:gochecknoglobals // read-only, allocated once
var gzipHeader = []middleware.Field{
	{Name: "Content-Encoding", Value: []string{"gzip"}},
	{Name: "Vary", Value: []string{"Accept-Encoding, User-Agent"}},
}

// listResponse returns the v1 response with an instance list. head is the request's own prefix. All
// clients share the rest, list.Body, which is compressed at most once.
func (h *instanceHandlers) listResponse(q *middleware.Request, head []byte, list *naming.Answer) *middleware.Raw {
	if h.Gzip && len(list.Body) >= minCompressedList && decodesGzip(q) {
		// EncodedHosts caches the compressed text. gRPC compresses only the hosts, but here the fields
		// around them are also the same for all clients, so the whole body is compressed.
		if body, ok := list.EncodedHosts(func([]byte) any { return deflate.Compress(list.Body) }).(*deflate.Text); ok {
			parts := body.Gzip([][]byte{head, list.Body})
			return q.Reply(middleware.Raw{ContentType: middleware.JSON, Header: gzipHeader, Head: parts[0], Body: parts[1], Tail: parts[2]})
		}
	}
	return q.Reply(middleware.Raw{ContentType: middleware.JSON, Length: list.Length, Head: head, Body: list.Body})
}

// decodesGzip reports whether the client is known to decode a compressed list. Nacos never sends one, so
// some clients announce gzip and cannot read it. Most Java SDKs before 1.4.2 overlook a Content-Encoding
// header that any proxy on the route has converted to lowercase. SDKs for Node.js, C++ and C# identify
// themselves as Java SDKs before 1.1.4.
func decodesGzip(q *middleware.Request) bool {
	version, isJava := strings.CutPrefix(q.Header("User-Agent"), "Nacos-Java-Client:v")
	if !isJava || version != q.Header("Client-Version") || !middleware.AcceptsGzip(q.Header("Accept-Encoding")) {
		return false
	}
	switch version {
	case "1.4.2", "1.4.3", "1.4.4", "1.4.5", "1.4.6", "1.4.7", "1.4.8":
		return true
	default:
		return false
	}
}
