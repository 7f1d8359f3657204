// Package sdk runs unmodified Nacos SDKs (Java, Go, Node.js and Python) against the pharos binary.
// README.md describes how to run the tests and the output protocol of the client programs.
package sdk
