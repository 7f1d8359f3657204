package start

import (
	"fmt"
	"io"
	"net"
	"os"
	"strings"
	"syscall"
	"testing"

	st "github.com/pharos-registry/pharos/service/servicetest"
	"github.com/pharos-registry/pharos/test/support/server"
	"github.com/pharos-registry/pharos/test/support/wait"
)

// A stop must not reset the connections that the kernel has queued. They queue while the process is frozen.
func TestStopAnswersQueuedRequests(t *testing.T) {
	t.Parallel()
	server.OneNode(t, "stops the server")
	s := server.Start(t, server.Options{Start: server.StartWithoutCapabilities})
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", s.PID()))
	st.Must(t, err)
	st.Equal(t, "the server has no capabilities", strings.Contains(string(status), "CapEff:\t0000000000000000"), true)

	s.Signal(syscall.SIGSTOP)
	conns := make([]net.Conn, 500)
	for i := range conns {
		conns[i], err = new(net.Dialer).DialContext(t.Context(), "tcp", s.Addr())
		st.Must(t, err)
		_, err = io.WriteString(conns[i], "GET /nacos/v1/console/health/liveness HTTP/1.0\r\n\r\n")
		st.Must(t, err)
	}
	s.Signal(syscall.SIGTERM)
	s.Signal(syscall.SIGCONT)
	lost := 0
	for _, c := range conns {
		if response, _ := io.ReadAll(c); !strings.HasPrefix(string(response), "HTTP/1.0 200") { // a reset leaves no response
			lost++
		}
		st.Must(t, c.Close())
	}
	st.Equal(t, "lost requests", lost, 0)
	wait.Receive(t, "the server exits", s.Ended())
}
