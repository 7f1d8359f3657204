// Package service defines the errors and helpers that all services and adapters share. Its errors
// describe failures independently of HTTP and gRPC.
//
// Each directory is an area with its own doc.go. An area imports only itself and areas of a lower rank:
//
//	base < auth < namespace < naming, config < dns, governance, nacos3 < operations < monitoring < console
//
// This package and service/internal count as base. Package servicetest builds real services for tests.
package service
