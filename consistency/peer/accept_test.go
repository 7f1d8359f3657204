package peer

import (
	"context"
	"net"
	"os"
	"syscall"
	"testing"
	"testing/synctest"

	"github.com/pharos-registry/pharos/consistency/peer/peertest"
)

// failingTransport is a Transport whose listener fails its first Accept with errno.
type failingTransport struct {
	Transport

	errno syscall.Errno
}

// Listen implements Transport.
func (f failingTransport) Listen(ctx context.Context, addr string) (net.Listener, error) {
	l, err := f.Transport.Listen(ctx, addr)
	return &failingListener{l, &net.OpError{Op: "accept", Net: "tcp", Err: os.NewSyscallError("accept", f.errno)}}, err
}

type failingListener struct {
	net.Listener

	err error // returned by the next Accept, if not nil
}

// Accept implements net.Listener.
func (l *failingListener) Accept() (net.Conn, error) {
	if err := l.err; err != nil {
		l.err = nil
		return nil, err
	}
	return l.Listener.Accept()
}

func TestNodeSurvivesTemporaryAcceptErrors(t *testing.T) {
	for name, errno := range map[string]syscall.Errno{
		"process file limit": syscall.EMFILE,
		"system file limit":  syscall.ENFILE,
		"timeout":            syscall.ETIMEDOUT,
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				nw, c := peertest.NewNetwork(), secretCredentials(t, secret)
				newNodeOver(t, failingTransport{nw.Host("b:1"), errno}, "b:1", c, registerTestHandlers)
				if _, err := newNode(t, nw, "a:1", c, nil).Call(t.Context(), "b:1", "raw", nil); err != nil {
					t.Error(err)
				}
			})
		})
	}
}
