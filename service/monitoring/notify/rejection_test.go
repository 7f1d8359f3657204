package notify_test

import (
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/pharos-registry/pharos/service/base/egress"
	"github.com/pharos-registry/pharos/service/monitoring/notify"
	st "github.com/pharos-registry/pharos/service/servicetest"
)

// attempt sends in fake time, which does not advance during socket I/O, so nothing times out.
func attempt(t *testing.T, s notify.Sender, allow string, to notify.Target) (err error) {
	t.Helper()
	s.Rule, err = egress.New([]string{allow}, nil)
	st.Must(t, errors.Join(err, to.Check()))
	synctest.Test(t, func(t *testing.T) { err = s.Send(t.Context(), &to, message) })
	return err
}

func TestMailServerRejections(t *testing.T) {
	https := httptest.NewTLSServer(nil) // started only to obtain an untrusted certificate
	https.Close()
	const sent, secure = "MAIL FROM:<a@b> RCPT TO:<c@d> 告警 <!all>\n.\n订单\n", "250-STARTTLS\r\n250 AUTH PLAIN"
	for _, c := range []struct{ options, offers, secret, to, err, want string }{
		{"", "250 SIZE", "", "gone@d c@d", "the mail server rejected gone@d (SMTP 550 5.1.1); the other recipients received the email", sent},
		{"", "250 SIZE", "", "gone@d gone@e", "rejected gone@d (SMTP 550 5.1.1), gone@e (SMTP 550 5.1.1); check", "MAIL FROM:<a@b> "},
		{"?helo=short", "250 SIZE", "", "c@d", "rejected the HELO name short (SMTP 504 5.5.2); add ?helo=", ""},
		{"?helo=pharos.example.com", "250 SIZE", "", "c@d", "<nil>", sent},
		{"", secure, "", "c@d", "<nil>", sent},
		{"", secure, "pw", "c@d", "pharos.alarm.ca-file", ""},
		{"?tls=required", secure, "", "c@d", "pharos.alarm.ca-file", ""},
		{"?tls=required", "250 SIZE", "", "c@d", "does not support STARTTLS", ""},
		{"?tls=off", secure, "", "c@d", "<nil>", sent},
	} {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		st.Must(t, err)
		received, cfg := make(chan string, 1), https.TLS
		if c.options == "?tls=off" {
			cfg = cfg.Clone()
			cfg.Certificates = nil // make STARTTLS fail
		}
		go func() {
			defer close(received)
			if conn, err := l.Accept(); err == nil {
				received <- serveSMTP(conn, cfg, c.offers)
			}
		}()
		to := notify.Target{Type: notify.Mail, URL: "smtp://" + l.Addr().String() + c.options, Secret: c.secret, From: "a@b", To: strings.Fields(c.to)}
		err = attempt(t, notify.Sender{}, egress.Loopback, to)
		if got := fmt.Sprint(err); !strings.Contains(got, c.err) || strings.Contains(got, "hidden") || errors.Is(err, notify.ErrPartial) != (err != nil && c.want == sent) {
			t.Errorf("%+v: %s", c, got)
		}
		st.Must(t, l.Close())
		st.Equal(t, fmt.Sprint(c), <-received, c.want)
	}
}

// silentConn is the connection of a mail server that never sends a certain reply. It ends the
// sender's wait instead.
type silentConn struct {
	net.Conn

	reply  string
	expire context.CancelFunc
}

func (c silentConn) Write(p []byte) (int, error) {
	if !strings.HasPrefix(string(p), c.reply) {
		return c.Conn.Write(p)
	}
	c.expire()
	return len(p), nil
}

func TestMailIsRetriedOnlyIfItTimesOutBeforeItsEnd(t *testing.T) {
	rule, err := egress.New([]string{egress.Loopback}, nil)
	st.Must(t, err)
	for reply, delivered := range map[string]bool{"354 go on": false, "250 queued": true} {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		st.Must(t, err)
		ctx, expire := context.WithCancel(t.Context())
		go func() {
			if conn, err := l.Accept(); err == nil {
				serveSMTP(silentConn{conn, reply, expire}, nil, "250 SIZE")
			}
		}()
		to := notify.Target{Type: notify.Mail, URL: "smtp://" + l.Addr().String(), From: "a@b", To: []string{"c@d"}}
		if err := (notify.Sender{Rule: rule}).Send(ctx, &to, message); err == nil || notify.Delivered(err) != delivered {
			t.Errorf("without the reply %q: %v", reply, err)
		}
		st.Must(t, l.Close())
	}
}

// startProxy starts a proxy that requires a password and tunnels every client to the given address.
func startProxy(t *testing.T, to string) (address *url.URL, requests chan string) {
	t.Helper()
	requests = make(chan string, 20)
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		requests <- r.Method + " " + r.Host
		if r.Header.Get("Proxy-Authorization") != "Basic YW5uOnB3" { // ann:pw
			w.WriteHeader(http.StatusProxyAuthRequired)
			return
		}
		far, err := net.Dial("tcp", to)
		if err != nil {
			return
		}
		near, _, _ := http.NewResponseController(w).Hijack()
		_, _ = io.WriteString(near, "HTTP/1.1 200 OK\r\n\r\n")
		go func() { _, _ = io.Copy(far, near) }()
		_, _ = io.Copy(near, far)
		_, _ = near.Close(), far.Close()
	}))
	t.Cleanup(s.Close)
	address, err := url.Parse(s.URL)
	st.Must(t, err)
	return address, requests
}

func TestChatsUseTheProxy(t *testing.T) {
	robot := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, `{"errcode":0}`) }))
	defer robot.Close()
	proxy, requests := startProxy(t, robot.Listener.Addr().String())
	s, chat := notify.Sender{Roots: x509.NewCertPool(), Proxy: proxy}, notify.Target{Type: notify.DingTalk, URL: robot.URL}
	s.Roots.AddCert(robot.Certificate())
	st.Equal(t, "without its password", fmt.Sprint(attempt(t, s, egress.Loopback, chat)), "the proxy returned HTTP 407")
	<-requests
	proxy.User = url.UserPassword("ann", "pw")
	st.Must(t, attempt(t, s, egress.Loopback, chat))
	st.Equal(t, "the request", <-requests, "CONNECT "+robot.Listener.Addr().String())

	st.Must(t, attempt(t, s, egress.Loopback, notify.Target{Type: notify.Webhook, URL: robot.URL}))
	chat.URL = strings.Replace(robot.URL, "127.0.0.1", "127.0.0.2", 1)
	if err := attempt(t, s, "127.0.0.1", chat); egress.Refused(err) == nil {
		t.Errorf("a chat outside the rule: %v", err)
	}
	st.Equal(t, "requests for a webhook and for that chat", len(requests), 0)
}
