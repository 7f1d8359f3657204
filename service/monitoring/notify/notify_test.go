package notify_test

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/base64"
	"fmt"
	"io"
	"mime"
	"mime/quotedprintable"
	"net"
	"net/http"
	"net/http/httptest"
	"net/mail"
	"net/textproto"
	"strings"
	"testing"

	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/base/egress"
	"github.com/pharos-registry/pharos/service/monitoring/notify"
	st "github.com/pharos-registry/pharos/service/servicetest"
)

// Computed with Python's hmac for the secret SEC1 and 2000-01-01, when fake time begins.
const (
	dingTalkSign = "1OdPcYw%2BRlRvFCc4JX80m03ZejT9X641DDDRcOSr3Xc%3D"
	feishuSign   = "qZ7Jvf8ebS8netrUFNgB0MBlEGBE1AovhT+OCb+t34w="
	webhookSign  = "850b9104793ab5a142b24fb2b61c96046ec7bb614e4a69c74f5dd0ca08613b83"
)

var message = notify.Message{Title: "告警", Text: "<!all>\n.\n订单", Alarms: []int{1}}

func send(t *testing.T, allow string, roots *x509.CertPool, to notify.Target) string {
	t.Helper()
	return fmt.Sprint(attempt(t, notify.Sender{Roots: roots}, allow, to))
}

func startReceiver(t *testing.T, status int, reply string) (url string, got chan string) {
	t.Helper()
	got = make(chan string, 20)
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		got <- strings.TrimSpace(fmt.Sprintln(r.URL.RawQuery, string(body), r.Header.Get("X-Pharos-Timestamp"), r.Header.Get("X-Pharos-Signature")))
		w.Header().Set("Location", "/again")
		w.WriteHeader(status)
		_, _ = io.WriteString(w, reply)
	}))
	t.Cleanup(s.Close)
	return s.URL + "/?key=hidden", got
}

func TestFormats(t *testing.T) {
	const text = `"告警\n(!all)\n.\n订单"`
	for _, c := range []struct{ kind, secret, reply, want string }{
		{notify.Webhook, "SEC1", "", ` {"title":"告警","text":"\u003c!all\u003e\n.\n订单","alarms":[1]} 946684800 sha256=` + webhookSign},
		{notify.DingTalk, "SEC1", `{"errcode":0}`, `&sign=` + dingTalkSign + `&timestamp=946684800000 {"msgtype":"text","text":{"content":` + text + `}}`},
		{notify.WeCom, "", `{"errcode":0}`, ` {"msgtype":"text","text":{"content":` + text + `}}`},
		{notify.Feishu, "SEC1", `{"code":0}`, ` {"content":{"text":` + text + `},"msg_type":"text","sign":"` + feishuSign + `","timestamp":"946684800"}`},
		{notify.Feishu, "", `{"StatusCode":0}`, ` {"content":{"text":` + text + `},"msg_type":"text"}`},
		{notify.Slack, "", "ok", ` {"mrkdwn":false,"text":` + text + `}`},
	} {
		url, got := startReceiver(t, http.StatusOK, c.reply)
		if err := send(t, egress.Loopback, nil, notify.Target{Type: c.kind, URL: url, Secret: c.secret}); err != "<nil>" {
			t.Fatal(c.kind, err)
		}
		st.Equal(t, c.kind, <-got, "key=hidden"+c.want)
	}
}

func TestFailures(t *testing.T) {
	for _, c := range []struct {
		kind, allow, reply, want string
		status, requests         int
	}{
		{notify.DingTalk, egress.Loopback, `{"errcode":310000,"errmsg":"hidden"}`, "code 310000", 200, 1},
		{notify.Feishu, egress.Loopback, `{"code":19021}`, "code 19021", 200, 1},
		{notify.Feishu, egress.Loopback, `{"code":9499,"msg":"hidden"}`, "code 9499; the bot's rate limit", 400, 1},
		{notify.Feishu, egress.Loopback, `{"code":19002}`, "HTTP 400; " + notify.ErrContent.Error(), 400, 1},
		{notify.WeCom, egress.Loopback, "hidden", "not a valid chat bot response", 200, 1},
		{notify.Slack, egress.Loopback, "hidden", "HTTP 404", 404, 1},
		{notify.Webhook, egress.Loopback, "", "HTTP 307", 307, 1},
		{notify.Webhook, egress.None, "", egress.AllowKey, 200, 0},
	} {
		url, got := startReceiver(t, c.status, c.reply)
		if err := send(t, c.allow, nil, notify.Target{Type: c.kind, URL: url}); !strings.Contains(err, c.want) || strings.Contains(err, "hidden") || len(got) != c.requests {
			t.Errorf("%+v: %s after %d requests", c, err, len(got))
		}
	}
}

func TestCheck(t *testing.T) {
	for _, bad := range []notify.Target{
		{Type: "pager", URL: "http://localhost"},
		{Type: notify.Webhook, URL: "localhost/hook"},
		{Type: notify.Webhook, URL: "http://localhost/" + strings.Repeat("a", 2048)},
		{Type: notify.Slack, URL: "http://localhost", Secret: "s"},
		{Type: notify.Mail, URL: "http://localhost", From: "a@b", To: []string{"c@d"}},
		{Type: notify.Mail, URL: "smtp://localhost", From: "a@b"},
		{Type: notify.Mail, URL: "smtp://localhost?tls=maybe", From: "a@b", To: []string{"c@d"}},
		{Type: notify.Mail, URL: "smtp://localhost?tls=off", Secret: "pw", From: "a@b", To: []string{"c@d"}},
		{Type: notify.Mail, URL: "smtp://localhost?helo=a%0D%0Ab", From: "a@b", To: []string{"c@d"}},
		{Type: notify.Mail, URL: "smtp://localhost", From: "a@b", To: []string{"c@d\r\nBcc: e@f"}},
	} {
		st.Refused(t, fmt.Sprint(bad), bad.Check(), service.BadParam)
	}
}

// serveSMTP runs a fake mail server on conn, and returns the credentials, envelope and message that
// it received. It requires a fully qualified HELO name and rejects the recipient "gone".
func serveSMTP(conn net.Conn, cfg *tls.Config, offers string) (received string) {
	c := textproto.NewConn(conn)
	defer func() { _ = conn.Close() }()
	ask := func(reply string) string {
		_ = c.PrintfLine("%s", reply)
		line, _ := c.ReadLine()
		return line
	}
	decode := func(text string) string {
		b, _ := base64.StdEncoding.DecodeString(text)
		return strings.TrimSpace(strings.ReplaceAll(string(b), "\x00", " ")) + " "
	}
	for line := ask("220 ready"); line != "" && line != "QUIT"; {
		switch {
		case (strings.HasPrefix(line, "EHLO") || strings.HasPrefix(line, "HELO")) && !strings.ContainsAny(line, ".["):
			line = ask("504 5.5.2 hidden: need fully-qualified hostname")
		case strings.HasPrefix(line, "RCPT TO:<gone@"):
			line = ask("550 5.1.1 hidden is unknown")
		case strings.HasPrefix(line, "EHLO"):
			line = ask("250-hello\r\n" + offers)
		case line == "STARTTLS":
			_ = c.PrintfLine("220 go on")
			c = textproto.NewConn(tls.Server(conn, cfg))
			line, _ = c.ReadLine()
		case line == "AUTH LOGIN":
			received += decode(ask("334 VXNlcm5hbWU6")) + decode(ask("334 UGFzc3dvcmQ6"))
			line = ask("235 welcome")
		case strings.HasPrefix(line, "AUTH PLAIN "):
			received, line = decode(line[11:]), ask("235 welcome")
		case line == "DATA":
			_ = c.PrintfLine("354 go on")
			m, err := mail.ReadMessage(c.DotReader())
			if err != nil { // the sender has given up
				return received
			}
			subject, _ := new(mime.WordDecoder).DecodeHeader(m.Header.Get("Subject"))
			body, _ := io.ReadAll(quotedprintable.NewReader(m.Body))
			received, line = received+subject+" "+string(body), ask("250 queued")
		default:
			received, line = received+line+" ", ask("250 ok")
		}
	}
	return received
}

func TestMail(t *testing.T) {
	https := httptest.NewTLSServer(nil) // started only to obtain a certificate
	https.Close()
	roots := x509.NewCertPool()
	roots.AddCert(https.Certificate())
	const sent = "MAIL FROM:<a@b> RCPT TO:<c@d> RCPT TO:<e@f> 告警 <!all>\n.\n订单\n"
	for _, c := range []struct {
		scheme, offers, secret, allow string
		roots                         *x509.CertPool
		err, want                     string
	}{
		{"smtp", "250 SIZE", "", egress.Loopback, roots, "<nil>", sent},
		{"smtp", "250-STARTTLS\r\n250 AUTH LOGIN", "pw", egress.Loopback, roots, "<nil>", "a@b pw " + sent},
		{"smtps", "250 AUTH LOGIN PLAIN", "pw", egress.Loopback, roots, "<nil>", "a@b pw " + sent},
		{"smtp", "250 AUTH PLAIN", "pw", egress.Loopback, roots, "does not support STARTTLS", ""},
		{"smtps", "250 AUTH PLAIN", "pw", egress.Loopback, x509.NewCertPool(), "unknown authority", ""},
		{"smtp", "250 SIZE", "", egress.None, roots, egress.AllowKey, ""},
	} {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		st.Must(t, err)
		if c.scheme == "smtps" {
			l = tls.NewListener(l, https.TLS)
		}
		received := make(chan string, 1)
		go func() {
			defer close(received)
			if conn, err := l.Accept(); err == nil {
				received <- serveSMTP(conn, https.TLS, c.offers)
			}
		}()
		to := notify.Target{Type: notify.Mail, URL: c.scheme + "://" + l.Addr().String(), Secret: c.secret, From: "a@b", To: []string{"c@d", "e@f"}}
		if got := send(t, c.allow, c.roots, to); !strings.Contains(got, c.err) {
			t.Errorf("%+v: %s", c, got)
		}
		st.Must(t, l.Close())
		st.Equal(t, c.scheme+" "+c.offers, <-received, c.want)
	}
}
