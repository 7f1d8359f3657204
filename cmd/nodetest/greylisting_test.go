package nodetest_test

import (
	"net"
	"net/textproto"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	st "github.com/pharos-registry/pharos/service/servicetest"
)

// serveGreylistingSMTP rejects gone@d, defers late@d twice, and reports the recipients of each email.
func serveGreylistingSMTP(l net.Listener, delivered chan<- string) {
	for session := 0; ; session++ {
		conn, err := l.Accept()
		if err != nil {
			return
		}
		c, to := textproto.NewConn(conn), ""
		for reply := "220 ready"; err == nil; {
			_ = c.PrintfLine("%s", reply)
			var line string
			line, err = c.ReadLine()
			reply = "250 ok"
			switch {
			case strings.Contains(line, "gone@d"):
				reply = "550 unknown"
			case strings.Contains(line, "late@d") && session < 2:
				reply = "451 greylisted"
			case strings.HasPrefix(line, "RCPT TO:"):
				to += strings.TrimPrefix(line, "RCPT TO:")
			case line == "DATA":
				_ = c.PrintfLine("354 continue")
				_, err = c.ReadDotBytes()
				delivered <- to
			}
		}
		_ = c.Close()
	}
}

func TestOnlyDeferredRecipientsAreRetried(t *testing.T) {
	t.Parallel()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	st.Must(t, err)
	defer func() { _ = listener.Close() }()
	delivered := make(chan string, 100)
	go serveGreylistingSMTP(listener, delivered)
	synctest.Test(t, func(t *testing.T) {
		l, admin := startAuthCluster(t)
		sendAs(t, l.Nodes[0], admin,
			"PUT /v3/admin/governance/alarm/receiver?name=ops&type=mail&changes=configs&alarms=false&from=a@d&to=ok@d,late@d,gone@d&secretUrl=smtp://"+listener.Addr().String(),
			"POST /v1/cs/configs?group=G&dataId=app&content=1")
		time.Sleep(2 * time.Minute)
	})
	var got []string
	for len(delivered) > 0 {
		got = append(got, <-delivered)
	}
	st.Equal(t, "recipients of each email", got, []string{"<ok@d>", "<late@d>"})
}
