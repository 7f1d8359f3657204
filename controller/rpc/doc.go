// Package rpc serves SDKs over gRPC.
//
// One HTTP/2 connection is one client. It identifies itself in the first payload of its
// stream, sends requests as unary calls, and is notified of changes on the stream. The
// handler and the permission of each type of request are a row of a table: see Type.
package rpc
