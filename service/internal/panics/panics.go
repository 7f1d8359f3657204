// Package panics keeps a library that parses the bytes of another machine from crashing the server.
package panics

import "fmt"

// AsError turns a panic into the error of the calling function. Defer it with the address of that
// function's named result.
func AsError(err *error) {
	if p := recover(); p != nil {
		*err = fmt.Errorf("failed to process the response; check that the address has a server of the expected kind (panic: %.200v)", p)
	}
}
