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
const clientCookie, leastServerCookie, mostServerCookie = 16, 16, 64

// cookieSigner creates and verifies server cookies, which are valid for the current and the next
// hour. The secret is per process, so a client that switches nodes simply gets a new cookie.
type cookies struct{ secret []byte }

func newCookies() *cookies { return &cookies{[]byte(rand.Text())} }

// renew returns the cookie for the response, and whether sent is a valid cookie from this server.
// ok is false if sent has an invalid length.
func (c *cookies) renew(sent string, client netip.Addr, now time.Time) (next string, proven, ok bool) {
	if n := len(sent) - clientCookie; n != 0 && (n < leastServerCookie || n > mostServerCookie) {
		return "", false, false
	}
	own := sent[:clientCookie]
	next = c.at(own, client, now)
	proven = sent != own && (hmac.Equal([]byte(sent), []byte(next)) || hmac.Equal([]byte(sent), []byte(c.at(own, client, now.Add(-time.Hour)))))
	return next, proven, true
}

func (c *cookies) at(own string, client netip.Addr, t time.Time) string {
	mac := hmac.New(sha256.New, c.secret)
	mac.Write(binary.AppendVarint(append(client.AsSlice(), own...), t.Truncate(time.Hour).Unix()))
	return own + hex.EncodeToString(mac.Sum(nil)[:leastServerCookie/2])
}
