package notify

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"crypto/tls"
	"fmt"
	"io"
	"mime"
	"mime/quotedprintable"
	"net"
	"net/smtp"
	"net/url"
	"slices"
	"strings"
	"time"
)

// maxDialogue limits what is read from a mail server: net/smtp takes lines of any length.
const maxDialogue = 256 << 10

type limitedConn struct {
	net.Conn

	r io.Reader
}

func (c limitedConn) Read(p []byte) (int, error) { return c.r.Read(p) }

func (s Sender) mail(ctx context.Context, t *Target, u *url.URL, m Message) error {
	implicit, port := u.Scheme == "smtps", "25"
	if implicit {
		port = "465"
	}
	raw, err := s.Rule.Dialer(timeout).DialContext(ctx, "tcp", net.JoinHostPort(u.Hostname(), cmp.Or(u.Port(), port)))
	if err != nil {
		return err
	}
	context.AfterFunc(ctx, func() { _ = raw.Close() }) // Send always ends ctx
	var conn net.Conn = limitedConn{raw, io.LimitReader(raw, maxDialogue)}
	if implicit {
		conn = tls.Client(conn, s.tls(u))
	}
	c, err := smtp.NewClient(conn, u.Hostname())
	if err != nil {
		return err
	}
	if offered, _ := c.Extension("STARTTLS"); offered && !implicit {
		err = c.StartTLS(s.tls(u))
	}
	if err == nil && t.Secret != "" {
		err = c.Auth(&login{cmp.Or(t.User, t.From), t.Secret})
	}
	if err != nil {
		return err
	}
	return submit(c, t, m)
}

func submit(c *smtp.Client, t *Target, m Message) error {
	if err := c.Mail(t.From); err != nil {
		return err
	}
	for _, to := range t.To {
		if err := c.Rcpt(to); err != nil {
			return err
		}
	}
	w, err := c.Data()
	if err != nil {
		return err
	}
	if _, err := w.Write(compose(t, m)); err != nil {
		return err
	}
	if err := w.Close(); err != nil {
		return err
	}
	_ = c.Quit() // the mail is accepted
	return nil
}

func compose(t *Target, m Message) []byte {
	var b bytes.Buffer
	fmt.Fprintf(&b, "From: %s\r\nTo: %s\r\nSubject: %s\r\nDate: %s\r\nMessage-ID: <%s@pharos>\r\n",
		t.From, strings.Join(t.To, ",\r\n "), mime.BEncoding.Encode("utf-8", m.Title), time.Now().Format(time.RFC1123Z), rand.Text())
	b.WriteString("Auto-Submitted: auto-generated\r\nMIME-Version: 1.0\r\n" +
		"Content-Type: text/plain; charset=utf-8\r\nContent-Transfer-Encoding: quoted-printable\r\n\r\n")
	body := quotedprintable.NewWriter(&b)
	_, _ = body.Write([]byte(m.Text)) // a buffer never fails
	_ = body.Close()
	return b.Bytes()
}

// login is a user and a password for SASL PLAIN, or for LOGIN, which is all that Exchange offers.
type login []string

func (l *login) Start(server *smtp.ServerInfo) (mechanism string, first []byte, err error) {
	switch {
	case !server.TLS:
		return "", nil, plainError("the mail server offers no TLS, so the password was not sent: use smtps://")
	case slices.Contains(server.Auth, "PLAIN"):
		return "PLAIN", []byte("\x00" + strings.Join(*l, "\x00")), nil
	default:
		return "LOGIN", nil, nil
	}
}

func (l *login) Next(_ []byte, more bool) (answer []byte, err error) {
	if more && len(*l) > 0 {
		answer, *l = []byte((*l)[0]), (*l)[1:]
	}
	return answer, nil
}
