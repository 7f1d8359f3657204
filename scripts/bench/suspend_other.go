//go:build !unix

package main

// suspend does nothing on systems without SIGSTOP.
func (*jvm) suspend() (resume func()) { return func() {} }
