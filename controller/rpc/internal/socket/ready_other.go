//go:build !unix

package socket

import (
	"net"

	"google.golang.org/grpc/mem"
)

func readOnReadyFunc(net.Conn) func(int, mem.BufferPool) (*[]byte, int, error) { return nil }
