package notify

import (
	"bytes"
	"cmp"
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"crypto/tls"
	"encoding/base64"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/pharos-registry/pharos/service/base/egress"
)

const maxResponseSize = 16 << 10

func sign(key, text string) []byte {
	h := hmac.New(sha256.New, []byte(key))
	h.Write([]byte(text))
	return h.Sum(nil)
}

// buildPayload returns the request body for the type of t. For DingTalk, it adds the signature to
// the query of u.
func buildPayload(t *Target, u *url.URL, m Message, now time.Time) any {
	type object = map[string]any
	// Chat services interpret angle brackets as mentions and links, even in plain text.
	text := strings.NewReplacer("<", "(", ">", ")").Replace(m.Title + "\n" + m.Text)
	switch t.Type {
	case DingTalk, WeCom:
		if t.Secret != "" {
			stamp, q := strconv.FormatInt(now.UnixMilli(), 10), u.Query()
			q.Set("timestamp", stamp)
			q.Set("sign", base64.StdEncoding.EncodeToString(sign(t.Secret, stamp+"\n"+t.Secret)))
			u.RawQuery = q.Encode()
		}
		return object{"msgtype": "text", "text": object{"content": text}}
	case Feishu:
		body := object{"msg_type": "text", "content": object{"text": text}}
		if t.Secret != "" { // Feishu uses the timestamp and secret as the key, and signs an empty message
			stamp := strconv.FormatInt(now.Unix(), 10)
			body["timestamp"], body["sign"] = stamp, base64.StdEncoding.EncodeToString(sign(stamp+"\n"+t.Secret, ""))
		}
		return body
	case Slack:
		return object{"text": strings.ReplaceAll(text, "&", "&amp;"), "mrkdwn": false}
	default:
		return m
	}
}

func (s Sender) post(ctx context.Context, t *Target, u *url.URL, m Message) error {
	now := time.Now()
	body, err := json.Marshal(buildPayload(t, u, m, now))
	if err != nil {
		return err
	}
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, u.String(), bytes.NewReader(body))
	if err != nil {
		return err
	}
	req.Header.Set("Content-Type", "application/json; charset=utf-8")
	if t.Type == Webhook && t.Secret != "" {
		stamp := strconv.FormatInt(now.Unix(), 10)
		req.Header.Set("X-Pharos-Timestamp", stamp)
		req.Header.Set("X-Pharos-Signature", "sha256="+hex.EncodeToString(sign(t.Secret, stamp+"."+string(body))))
	}
	resp, err := s.client(t).Do(req)
	if err != nil {
		return err
	}
	defer func() { _ = resp.Body.Close() }()
	code, hasCode := readChatCode(t.Type, resp.Body)
	switch {
	case hasCode && isRateLimit(t.Type, code): // Feishu reports it with HTTP 400
		return chatError(t.Type, code)
	case resp.StatusCode == http.StatusBadRequest, resp.StatusCode == http.StatusRequestEntityTooLarge, resp.StatusCode == http.StatusUnprocessableEntity:
		return fmt.Errorf("%w; %w", statusError("the receiver", resp), ErrContent)
	case resp.StatusCode/100 != 2:
		return statusError("the receiver", resp)
	case t.Type == Webhook || t.Type == Slack:
		return nil
	case !hasCode:
		return safeError("the response is not a valid chat bot response; check the receiver type and URL")
	case code != 0:
		return chatError(t.Type, code)
	default:
		return nil
	}
}

func (s Sender) client(t *Target) *http.Client {
	o := egress.ClientOptions{Connect: sendTimeout, TLS: &tls.Config{MinVersion: tls.VersionTLS12, RootCAs: s.Roots}} // ServerName is unset, because this config also applies to a proxy
	if s.Proxy != nil && t.Type != Webhook {
		o.Proxy, o.Tunnelled = s.proxyFor, checkConnectResponse
	}
	return s.Rule.Client(o)
}

func statusError(source string, resp *http.Response) error {
	return safeError(fmt.Sprintf("%s returned HTTP %d", source, resp.StatusCode))
}

// readChatCode returns the code in a response of DingTalk, WeCom or Feishu. These services report
// most failures with HTTP 200 and a nonzero code.
func readChatCode(kind string, body io.Reader) (_ int, ok bool) {
	if kind == Webhook || kind == Slack {
		return 0, false
	}
	var reply struct{ ErrCode, Code, StatusCode *int }
	err := json.NewDecoder(io.LimitReader(body, maxResponseSize)).Decode(&reply)
	code := cmp.Or(reply.ErrCode, reply.Code, reply.StatusCode)
	if err != nil || code == nil {
		return 0, false
	}
	return *code, true
}
