//go:build !unix

package socket

import (
	"errors"
	"net"
)

// rawConn is not available on this system.
type rawConn struct{}

func newRawConn(net.Conn) *rawConn        { return nil }
func (*rawConn) read(Buffer) (int, error) { return 0, errors.ErrUnsupported }
func (*rawConn) write([]byte) int         { return 0 }
