// Package notify sends notifications to webhooks, chat bots and email addresses.
package notify

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"net/mail"
	"net/url"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/pharos-registry/pharos/persistence/panics"
	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/base/egress"
)

// Values of Target.Type.
const (
	Webhook  = "webhook"
	DingTalk = "dingtalk"
	WeCom    = "wecom"
	Feishu   = "feishu"
	Slack    = "slack"
	Mail     = "mail"
)

const (
	sendTimeout    = 10 * time.Second
	maxURLLength   = 2048
	maxFieldLength = 256
	maxRecipients  = 20
)

// Target is a destination for messages. Its URL is also a secret, because a chat bot URL contains a
// token.
type Target struct {
	Type   string   `json:"type" enum:"dingtalk,feishu,mail,slack,webhook,wecom"`
	URL    string   `json:"url,omitempty"`
	Secret string   `json:"secret,omitempty"` // the signing key, or the password for mail
	User   string   `json:"user,omitempty"`   // User, From and To apply only to mail
	From   string   `json:"from,omitempty"`
	To     []string `json:"to,omitempty"`
}

// Origin returns the scheme and host of the URL, which are safe to display.
func (t *Target) Origin() string {
	u, err := url.Parse(t.URL)
	if err != nil {
		return ""
	}
	return u.Scheme + "://" + u.Host
}

// MaxText returns the maximum size of Message.Text for t, in bytes.
func (t *Target) MaxText() int {
	switch t.Type {
	case WeCom:
		return 1900 // the limit of 2,048 bytes includes the title
	case Webhook, Mail:
		return 64 << 10
	default:
		return 3800
	}
}

// Check validates t.
func (t *Target) Check() error {
	types, scheme := []string{Webhook, DingTalk, WeCom, Feishu, Slack, Mail}, "http"
	if t.Type == Mail {
		scheme = "smtp"
	}
	switch u, err := url.Parse(t.URL); {
	case !slices.Contains(types, t.Type):
		return service.Errorf(service.BadParam, "type must be one of %s", strings.Join(types, ", ")).
			Because("one_of", "values", strings.Join(types, ", ")).At("type")
	case err != nil || len(t.URL) > maxURLLength || u.Hostname() == "" || (u.Scheme != scheme && u.Scheme != scheme+"s"):
		return service.Errorf(service.BadParam, "the URL must start with %s:// or %[1]ss://, include a host, and be at most %d bytes long", scheme, maxURLLength).
			Because("not_url", "scheme", scheme, "limit", maxURLLength).At("secretUrl")
	case len(t.Secret) > maxFieldLength || len(t.User) > maxFieldLength:
		return service.Errorf(service.BadParam, "secret and user are each limited to %d bytes", maxFieldLength).
			Because("too_many_bytes", "limit", maxFieldLength).At("secret")
	case t.Secret != "" && (t.Type == WeCom || t.Type == Slack):
		return service.Errorf(service.BadParam, "%s receivers do not support a secret, because the URL contains the credential; omit the secret", t.Type).
			Because("secret_unsupported").At("secret")
	case t.Type == Mail:
		return cmp.Or(t.checkMail(), checkMailOptions(t, u))
	case t.User+t.From != "" || len(t.To) > 0:
		return service.Errorf(service.BadParam, "the fields user, from and to apply only to mail receivers; omit them")
	}
	return nil
}

func (t *Target) checkMail() error {
	if len(t.To) == 0 || len(t.To) > maxRecipients {
		return service.Errorf(service.BadParam, "the field \"to\" must list 1 to %d email addresses, separated by commas", maxRecipients).
			Because("recipients", "limit", maxRecipients).At("to")
	}
	for _, text := range append([]string{t.From}, t.To...) {
		if a, err := mail.ParseAddress(text); err != nil || a.Address != text || len(text) > maxFieldLength {
			return service.Errorf(service.BadParam, "the fields \"from\" and \"to\" must be email addresses without a display name, such as ops@example.com").
				Because("not_email")
		}
	}
	return nil
}

// Message is a plain-text notification. A webhook receives the whole struct as JSON.
type Message struct {
	Title  string `json:"title"`
	Text   string `json:"text"`
	Alarms any    `json:"alarms"`

	Changes        any `json:"changes,omitempty"`
	OmittedChanges int `json:"omittedChanges,omitempty"` // the number of changes left out of Changes because of its size limit
}

// Sender sends messages to the networks that its rule allows.
type Sender struct {
	Rule  egress.Rule
	Roots *x509.CertPool // nil means the system roots
	Proxy *url.URL       // optional; used only for chat bots
}

// Send makes one delivery attempt. The returned error is safe to display and log: it contains no
// secret from the URL, and no response data except numeric codes. It wraps ErrContent if a retry
// of the same message cannot succeed. Use Delivered to decide whether a retry would be a duplicate.
func (s Sender) Send(ctx context.Context, t *Target, m Message) (err error) {
	defer panics.AsError(&err)
	ctx, cancel := context.WithTimeout(ctx, sendTimeout)
	defer cancel()
	send := s.post
	if t.Type == Mail {
		send = s.sendMail
	}
	u, err := url.Parse(t.URL)
	if err == nil {
		err = send(ctx, t, u, m)
	}
	switch _, isRecipientError := errors.AsType[*RecipientError](err); {
	case err == nil, errors.Is(err, ErrContent), errors.Is(err, ErrUnconfirmed), isRecipientError:
		return err
	case ctx.Err() != nil:
		return safeError("timed out waiting for the receiver to respond")
	default:
		return redactError(err)
	}
}

func (s Sender) tlsConfig(u *url.URL) *tls.Config {
	return &tls.Config{MinVersion: tls.VersionTLS12, RootCAs: s.Roots, ServerName: u.Hostname()}
}

// safeError is an error message written by this package, so it needs no redaction.
type safeError string

func (e safeError) Error() string { return string(e) }

func redactError(err error) error {
	if e, ok := errors.AsType[safeError](err); ok {
		return e
	}
	if e := egress.Refused(err); e != nil {
		return e
	}
	if e, ok := errors.AsType[*os.SyscallError](err); ok {
		return e.Err
	}
	if e, ok := errors.AsType[*net.DNSError](err); ok {
		return e
	}
	if e, ok := errors.AsType[*tls.CertificateVerificationError](err); ok {
		return fmt.Errorf("%w; to trust a private certificate authority (CA), set pharos.alarm.ca-file", e)
	}
	return safeError("the response was incomplete or used an unexpected protocol; check the URL scheme and port")
}
