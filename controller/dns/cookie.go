package dns

import (
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"net/netip"
	"time"
)

// DNS cookie lengths, in hexadecimal digits (RFC 7873, section 4).
const clientCookieLen, minServerCookieLen, maxServerCookieLen = 16, 16, 64

// cookieSigner creates and verifies server cookies, which are valid for the current and the next
// hour. The secret is per process, so a client that switches nodes simply gets a new cookie.
type cookieSigner struct{ secret []byte }

func newCookieSigner() *cookieSigner { return &cookieSigner{[]byte(rand.Text())} }

// renew returns the cookie for the response, and whether the client's cookie, sent, is a valid
// cookie from this server. ok is false if that cookie has an invalid length.
func (c *cookieSigner) renew(sent string, client netip.Addr, now time.Time) (next string, verified, ok bool) {
	if n := len(sent) - clientCookieLen; n != 0 && (n < minServerCookieLen || n > maxServerCookieLen) {
		return "", false, false
	}
	clientPart := sent[:clientCookieLen]
	next = c.sign(clientPart, client, now)
	verified = sent != clientPart && (hmac.Equal([]byte(sent), []byte(next)) || hmac.Equal([]byte(sent), []byte(c.sign(clientPart, client, now.Add(-time.Hour)))))
	return next, verified, true
}

func (c *cookieSigner) sign(clientPart string, client netip.Addr, t time.Time) string {
	mac := hmac.New(sha256.New, c.secret)
	mac.Write(binary.AppendVarint(append(client.AsSlice(), clientPart...), t.Truncate(time.Hour).Unix()))
	return clientPart + hex.EncodeToString(mac.Sum(nil)[:minServerCookieLen/2])
}
