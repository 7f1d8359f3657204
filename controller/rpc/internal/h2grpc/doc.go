// Package h2grpc is a gRPC server transport for many mostly idle connections. It serves one unary
// method and one bidirectional streaming method. The golang.org/x/net/http2 package parses frames
// and headers; this package implements streams, flow control and limits.
//
// # Reading
//
// Each connection has one goroutine, the reader. It reads frames, assembles messages and calls the
// [Handler] directly. A unary handler that is about to block calls [Stream.Detach], which starts a
// new reader and leaves the old goroutine to the handler. A slow call therefore delays no other
// call, and a fast call needs no goroutine of its own.
//
// # Writing
//
// Responses and pushes wait in their stream's queue. They are framed in round-robin order into one
// small buffer, as far as the client's flow control windows allow. The goroutine that queued them
// makes one nonblocking write. If output remains, a temporary goroutine writes it, so the reader
// never waits for the client. An idle connection holds no read or write buffer.
//
// # Limits
//
//   - A stream counts against Config.MaxStreams until its handler returns, even if the client has
//     reset it. Rapid resets therefore cannot start more handlers (CVE-2023-44487).
//   - Large requests and responses wait for room in Config.Memory. A request waits under its
//     stream's flow control, and a response in [Stream.Reserve], so the reader keeps serving small
//     calls. What a client can send without permission is charged to the budget's backlog.
//   - A message that is incomplete after Config.RequestTimeout is reset.
//   - Frames that carry no request data are charged to a budget, which time and calls refill.
//     A client that exhausts it is disconnected (CVE-2019-9511 to CVE-2019-9518).
//   - The wire size of a header block is limited, including empty CONTINUATION frames
//     (CVE-2023-45288).
//   - A client that accepts no data for Config.WriteTimeout is disconnected.
//
// # Locks
//
// Conn.mu guards a connection and all its streams. It is never held during I/O or a call to the
// Handler. Server.mu guards the set of connections, and is never held together with Conn.mu.
// The locks of the memory budget are taken after Conn.mu.
//
// # Files
//
// Read server.go and conn.go first. Then follow a call through read.go, frames.go, headers.go,
// message.go, memory.go, stream.go, write.go and encode.go.
package h2grpc
