//go:build !unix

package server

// lock holds nothing here: two processes may then do the same work.
func lock(string) (unlock func(), err error) { return func() {}, nil }
