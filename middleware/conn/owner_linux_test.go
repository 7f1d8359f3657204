package conn

import (
	"crypto/tls"
	"net"
	"os"
	"runtime"
	"testing"

	"golang.org/x/sys/unix"

	st "github.com/pharos-registry/pharos/service/servicetest"
	"github.com/pharos-registry/pharos/test/support/need"
)

// acceptFrom returns the server's end of the connection that dial opens to a listener on host.
func acceptFrom(t *testing.T, host string, dial func(*net.TCPAddr)) net.Conn {
	t.Helper()
	socket, err := net.Listen("tcp", net.JoinHostPort(host, "0"))
	if err != nil {
		need.Missing(t, "the address "+host)
	}
	defer func() { _ = socket.Close() }()
	dial(socket.Addr().(*net.TCPAddr))
	l, _ := NewBudget(1).Limit(socket, "")
	c, err := l.Accept()
	st.Must(t, err)
	t.Cleanup(func() { _ = c.Close() })
	return c
}

func connectOn(t *testing.T, host string) (client *net.TCPConn, server net.Conn) {
	t.Helper()
	server = acceptFrom(t, host, func(to *net.TCPAddr) {
		var err error
		client, err = net.DialTCP("tcp", nil, to)
		st.Must(t, err)
		t.Cleanup(func() { _ = client.Close() })
	})
	return client, server
}

func TestOwnerIsLookedUpOnce(t *testing.T) {
	for _, host := range []string{"127.0.0.1", "::1"} {
		t.Run(host, func(t *testing.T) {
			client, server := connectOn(t, host)
			st.Must(t, client.CloseWrite()) // as nc does after it has sent a request
			st.Equal(t, "owner", RequestOwner(WithConn(t.Context(), tls.Server(server, nil))), TrustedOwner)
			st.Must(t, client.Close())
			st.Equal(t, "owner after the close", OwnerOf(server), TrustedOwner)
		})
	}
}

// Java connects to an IPv4 address from an IPv6 socket.
func TestOwnerOfAMappedAddress(t *testing.T) {
	server := acceptFrom(t, "127.0.0.1", func(to *net.TCPAddr) {
		fd, err := unix.Socket(unix.AF_INET6, unix.SOCK_STREAM|unix.SOCK_CLOEXEC, 0)
		if err != nil {
			need.Missing(t, "IPv6")
		}
		t.Cleanup(func() { _ = unix.Close(fd) })
		st.Must(t, unix.Connect(fd, &unix.SockaddrInet6{Port: to.Port, Addr: [16]byte(to.IP.To16())}))
	})
	st.Equal(t, "owner", OwnerOf(server), TrustedOwner)
}

func TestOwnerIsAnotherUser(t *testing.T) {
	server := acceptFrom(t, "127.0.0.1", func(to *net.TCPAddr) {
		runtime.LockOSThread() // A socket belongs to the file system user of the thread that creates it.
		defer runtime.UnlockOSThread()
		other := os.Geteuid() + 1
		_ = unix.Setfsuid(other) // The next call reports whether this one worked.
		client, err := net.DialTCP("tcp", nil, to)
		was, _ := unix.SetfsuidRetUid(os.Geteuid())
		st.Must(t, err)
		t.Cleanup(func() { _ = client.Close() })
		if was != other {
			need.Missing(t, "root, to act as another user")
		}
	})
	st.Equal(t, "owner", OwnerOf(server), OtherOwner)
}

// The kernel can report user 0 for a closed socket, and returns a listener if no connection matches.
func TestClosedSocketHasNoOwner(t *testing.T) {
	client, server := connectOn(t, "127.0.0.1")
	st.Must(t, client.Close())
	st.Equal(t, "owner of a closed socket", OwnerOf(server), UnknownOwner)

	l, err := net.Listen("tcp", "127.0.0.1:0")
	st.Must(t, err)
	defer func() { _ = l.Close() }()
	s, found := querySocket(newDiagRequest(l.Addr().(*net.TCPAddr), server.LocalAddr().(*net.TCPAddr)))
	st.Equal(t, "a listener counts as a connection", found && s.isOpenConnection(), false)
	st.Equal(t, "owner without a connection", RequestOwner(t.Context()), UnknownOwner)
}
