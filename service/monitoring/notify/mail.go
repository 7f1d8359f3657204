package notify

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"net/textproto"
	"net/url"
	"os"
	"regexp"
	"slices"
	"strings"

	"github.com/wneessen/go-mail"
	"github.com/wneessen/go-mail/smtp"

	"github.com/pharos-registry/pharos/service"
)

// maxSMTPReadBytes limits the total bytes read from a mail server, because the SMTP library accepts
// lines of any length.
const maxSMTPReadBytes = 256 << 10

// Values of the tls parameter in a mail server URL.
const (
	tlsOff      = "off"
	tlsRequired = "required"
)

// ErrPartial is wrapped in the error for an email that reached only some recipients. A retry would
// send duplicates to those recipients.
var ErrPartial = errors.New("the other recipients received the email")

var (
	hostNamePattern     = regexp.MustCompile(`^[A-Za-z0-9-]+(\.[A-Za-z0-9-]+)*$`)
	enhancedCodePattern = regexp.MustCompile(`^[45]\.\d{1,3}\.\d{1,3}\b`) // RFC 3463
)

func checkMailOptions(t *Target, u *url.URL) error {
	switch policy, name := u.Query().Get("tls"), u.Query().Get("helo"); {
	case policy != "" && policy != tlsOff && policy != tlsRequired:
		return service.Errorf(service.BadParam, "the URL parameter tls must be %s or %s", tlsRequired, tlsOff).Because("mail_tls").At("secretUrl")
	case policy == tlsOff && (t.Secret != "" || u.Scheme == "smtps"):
		return service.Errorf(service.BadParam, "tls=off cannot be combined with smtps:// or a password; remove tls=off from the URL").
			Because("mail_tls").At("secretUrl")
	case name != "" && !hostNamePattern.MatchString(name):
		return service.Errorf(service.BadParam, "the URL parameter helo must be a host name, such as pharos.example.com").
			Because("mail_helo").At("secretUrl")
	}
	return nil
}

type limitedConn struct {
	net.Conn

	r io.Reader
}

func (c limitedConn) Read(p []byte) (int, error) { return c.r.Read(p) }

func (s Sender) sendMail(ctx context.Context, t *Target, u *url.URL, m Message) error {
	implicitTLS, port := u.Scheme == "smtps", "25"
	if implicitTLS {
		port = "465"
	}
	raw, err := s.Rule.Dialer(sendTimeout).DialContext(ctx, "tcp", net.JoinHostPort(u.Hostname(), cmp.Or(u.Port(), port)))
	if err != nil {
		return err
	}
	context.AfterFunc(ctx, func() { _ = raw.Close() }) // Send always cancels ctx, so the connection is always closed
	var conn net.Conn = limitedConn{raw, io.LimitReader(raw, maxSMTPReadBytes)}
	if implicitTLS {
		conn = tls.Client(conn, s.tlsConfig(u))
	}
	c, err := smtp.NewClient(conn, u.Hostname())
	if err != nil {
		return smtpError(err, "the connection", "check that it accepts connections from this machine")
	}
	name := cmp.Or(u.Query().Get("helo"), heloName(raw.LocalAddr()))
	if err := c.Hello(name); err != nil {
		return smtpError(err, "the HELO name "+name, "add ?helo=NAME to the URL")
	}
	if !implicitTLS {
		if err := s.startTLS(c, t, u); err != nil {
			return smtpError(err, "STARTTLS", "check its certificate, or add ?tls=off to the URL")
		}
	}
	if t.Secret != "" {
		if err := c.Auth(chooseAuth(c, t, u)); err != nil {
			return smtpError(err, "the login", "check the user name and password")
		}
	}
	return submitMail(ctx, c, t, m)
}

// heloName returns a HELO name that is valid under RFC 5321, section 4.1.4: the fully qualified
// host name if there is one, or else an address literal.
func heloName(local net.Addr) string {
	name, _ := os.Hostname()
	if strings.Contains(name, ".") && !strings.HasPrefix(name, "localhost") && hostNamePattern.MatchString(name) {
		return name
	}
	own, _ := netip.ParseAddrPort(local.String())
	a := own.Addr().Unmap().WithZone("")
	if a.Is6() {
		return "[IPv6:" + a.String() + "]"
	}
	return "[" + a.String() + "]"
}

func (s Sender) startTLS(c *smtp.Client, t *Target, u *url.URL) error {
	policy := u.Query().Get("tls")
	required := policy == tlsRequired || t.Secret != ""
	switch offered, _ := c.Extension("STARTTLS"); {
	case !offered && required:
		return safeError("the mail server does not support STARTTLS, which is required with a password or tls=required; use smtps://")
	case !offered, policy == tlsOff && !required:
		return nil
	}
	cfg := s.tlsConfig(u)
	cfg.InsecureSkipVerify = !required //nolint:gosec // no worse than the plain text that is acceptable otherwise (RFC 7435)
	return c.StartTLS(cfg)
}

// chooseAuth returns SASL PLAIN if the server offers it. Otherwise it returns LOGIN, the only
// password mechanism that Exchange offers.
func chooseAuth(c *smtp.Client, t *Target, u *url.URL) smtp.Auth {
	user := cmp.Or(t.User, t.From)
	if _, offers := c.Extension("AUTH"); slices.Contains(strings.Fields(offers), "PLAIN") {
		return smtp.PlainAuth("", user, t.Secret, u.Hostname(), false)
	}
	return smtp.LoginAuth(user, t.Secret, u.Hostname(), false)
}

// submitMail sends the envelope and the message. It avoids the SMTP library's Send, which abandons
// all recipients if one is rejected. If only some recipients are rejected, the returned error wraps
// ErrPartial.
func submitMail(ctx context.Context, c *smtp.Client, t *Target, m Message) error {
	const hint = "check the addresses, check that the server relays email from this machine, or add ?helo=NAME to the URL"
	if err := c.Mail("<" + t.From + ">"); err != nil {
		return smtpError(err, "the sender "+t.From, hint)
	}
	var rejected []string
	var failure RecipientError
	for _, to := range t.To {
		err := c.Rcpt("<" + to + ">")
		if e, ok := errors.AsType[*textproto.Error](err); ok {
			rejected = append(rejected, to+" (SMTP "+replyCodes(e)+")")
			if isPermanent(e) {
				failure.Bounced = true
			} else {
				failure.Deferred = append(failure.Deferred, to)
			}
		} else if err != nil {
			return err
		}
	}
	summary := "the mail server rejected " + strings.Join(rejected, ", ")
	if len(rejected) == len(t.To) {
		failure.err = safeError(summary + "; " + hint)
		return &failure
	}
	err := writeMessage(ctx, c, t, m)
	if err != nil && !errors.Is(err, ErrUnconfirmed) {
		if e, ok := errors.AsType[*textproto.Error](err); ok && isPermanent(e) {
			return fmt.Errorf("the mail server rejected the message (SMTP %s); %w, so check the mail server's log", replyCodes(e), ErrContent)
		}
		return smtpError(err, "the message", "check the mail server's log")
	}
	_ = c.Quit() // the server has already accepted the message
	if len(rejected) > 0 {
		failure.err = fmt.Errorf("%s; %w", summary, ErrPartial)
		return &failure
	}
	return err
}

func isPermanent(reply *textproto.Error) bool { return reply.Code/100 != 4 }

func writeMessage(ctx context.Context, c *smtp.Client, t *Target, m Message) error {
	msg := mail.NewMsg(mail.WithNoDefaultUserAgent())
	if err := errors.Join(msg.From(t.From), msg.To(t.To...)); err != nil {
		return err
	}
	msg.Subject(m.Title)
	msg.SetGenHeader("Auto-Submitted", "auto-generated")
	msg.SetBodyString(mail.TypeTextPlain, m.Text)
	w, err := c.Data()
	if err != nil {
		return err
	}
	if _, err := msg.WriteTo(w); err != nil {
		return err
	}
	if err := ctx.Err(); err != nil {
		return err
	}
	err = w.Close() // sends the final dot, and waits for the reply
	if _, isReply := errors.AsType[*textproto.Error](err); err != nil && !isReply && ctx.Err() != nil {
		return ErrUnconfirmed
	}
	return err
}

// smtpError converts a negative SMTP reply to an error that names the rejected step and ends with
// hint. Other errors are returned unchanged.
func smtpError(err error, step, hint string) error {
	if e, ok := errors.AsType[*textproto.Error](err); ok {
		return safeError("the mail server rejected " + step + " (SMTP " + replyCodes(e) + "); " + hint)
	}
	return err
}

// replyCodes returns the numeric codes of an SMTP reply. It omits the reply text, which may echo a
// password.
func replyCodes(e *textproto.Error) string {
	return strings.TrimSpace(fmt.Sprintf("%d %s", e.Code, enhancedCodePattern.FindString(e.Msg)))
}
