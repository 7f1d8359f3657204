package peer

import (
	"cmp"
	"encoding/binary"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strconv"

	"github.com/pharos-registry/pharos/consistency/wire"
)

// The messages of callHTTP consist of varints and length-prefixed strings. Readers ignore trailing
// bytes, so a later version can append fields.
//
//	request:  deadline, caller, client address, method, host, path, raw path, query, headers, body
//	response: clock, status, headers, body
//	headers:  a name and a value for each header value, and then an empty name

// statusLate replaces the HTTP status if the request was rejected as late.
const statusLate = 0

// These buffer sizes fit most messages, excluding the query and the body.
const (
	typicalRequestBytes  = 384
	typicalResponseBytes = 128
)

var (
	errMalformedRequest  = &Error{Code: BadRequest, Msg: "malformed forwarded request"}
	errMalformedResponse = &Error{Code: Internal, Msg: "peer sent a malformed response to a forwarded request"}
)

// appendHTTPHeader appends h without the forwarding headers of the HTTP stream, which a client may
// have forged.
func appendHTTPHeader(b []byte, h http.Header) []byte {
	for name, values := range h {
		if name == "" || name == headerCaller || name == headerRemote || name == headerDeadline {
			continue
		}
		for _, value := range values {
			b = wire.AppendField(wire.AppendField(b, name), value)
		}
	}
	return wire.AppendField(b, "")
}

// encodeHTTPRequest encodes r. If r has a body, GetBody and ContentLength must be set.
func encodeHTTPRequest(r *http.Request, f *Forwarded) ([]byte, error) {
	size := int(max(r.ContentLength, 0))
	b := make([]byte, 0, typicalRequestBytes+len(r.URL.RawQuery)+size)
	b = wire.AppendField(wire.AppendField(b, f.deadline), f.Caller)
	for _, field := range [...]string{
		f.Remote, cmp.Or(r.Method, http.MethodGet), cmp.Or(r.Host, r.URL.Host), cmp.Or(r.URL.Path, "/"), r.URL.RawPath, r.URL.RawQuery,
	} {
		b = wire.AppendField(b, field)
	}
	b = appendHTTPHeader(b, r.Header)
	if !hasBody(r) {
		return wire.AppendField(b, ""), nil
	}
	body, err := r.GetBody()
	if err != nil {
		return nil, err
	}
	defer func() { _ = body.Close() }()
	b = slices.Grow(binary.AppendUvarint(b, uint64(size)), size)
	_, err = io.ReadFull(body, b[len(b):len(b)+size])
	return b[:len(b)+size], err
}

// decodeHTTPRequest fills r and f. Strings are copied, so that storing one does not retain b.
func decodeHTTPRequest(b []byte, r *http.Request, f *Forwarded) error {
	if len(b) >= largeBodyBytes {
		return errMalformedRequest
	}
	in := wire.NewReader(b)
	f.deadline, f.Caller, f.Remote = in.Text(), in.Field(), in.Text()
	r.Method, r.Host = in.Text(), in.Text()
	r.URL = &url.URL{Path: in.Text(), RawPath: in.Text(), RawQuery: in.Text()}
	r.Header = readHTTPHeader(&in)
	body := in.Field()
	if in.Failed() || len(f.Caller) > maxCallerBytes {
		return errMalformedRequest
	}
	r.Proto, r.ProtoMajor, r.ProtoMinor = "HTTP/1.1", 1, 1
	r.RequestURI, r.RemoteAddr = r.URL.RequestURI(), f.Remote
	r.Body, r.ContentLength = newBody(body), int64(len(body))
	return nil
}

func encodeHTTPResponse(timestamp string, status int, h http.Header, body []byte) []byte {
	b := wire.AppendField(make([]byte, 0, typicalResponseBytes+len(body)), timestamp)
	b = binary.AppendUvarint(b, uint64(status)) //nolint:gosec // never negative
	return wire.AppendField(appendHTTPHeader(b, h), body)
}

func decodeHTTPResponse(b []byte) (resp *http.Response, timestamp string, err error) {
	const maxStatus = 999
	in := wire.NewReader(b)
	timestamp, status, header, body := in.Text(), in.Uvarint(), readHTTPHeader(&in), in.Field()
	if in.Failed() || status > maxStatus || (status != statusLate && status < http.StatusOK) {
		return nil, "", errMalformedResponse
	}
	code := int(status)
	return &http.Response{
		Status: strconv.Itoa(code) + " " + http.StatusText(code), StatusCode: code, Proto: "HTTP/1.1", ProtoMajor: 1, ProtoMinor: 1,
		Header: header, Body: newBody(body), ContentLength: int64(len(body)),
	}, timestamp, nil
}

// readHTTPHeader reads the output of appendHTTPHeader.
func readHTTPHeader(in *wire.Reader) http.Header {
	h := http.Header{}
	for name := in.Text(); name != ""; name = in.Text() {
		h[name] = append(h[name], in.Text())
	}
	return h
}
