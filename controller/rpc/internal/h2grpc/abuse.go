package h2grpc

import (
	"time"

	"golang.org/x/net/http2"
)

// The budget for overhead frames, which are those that carry no request data. A well-behaved client
// sends them in reaction to responses (pings that estimate bandwidth, window updates), or in a burst
// when it cancels all its calls.
const (
	overheadBurst      = 5000
	overheadPerSecond  = 500
	overheadPerMessage = 4   // frames granted for each message that is sent
	bytesPerOverhead   = 256 // sending this many bytes grants another frame

	// Each call is credited in advance with the frames that are needed to cancel it, so that calls that
	// time out never count as a flood.
	overheadPerCall   = 3
	maxOverheadCredit = 5000
	// minDiscardedData is the size from which a DATA frame for a reset stream is not overhead. A
	// client may have a whole window of them in flight.
	minDiscardedData = 1 << 10
)

// maxPingStrikes is how many early pings are tolerated between two responses, as in gRFC A8.
const maxPingStrikes = 2

// connError closes the connection. Its code and reason are sent in a GOAWAY frame.
type connError struct {
	code   http2.ErrCode
	reason string
}

func (e *connError) Error() string { return e.reason }

func protocolError(reason string) error { return &connError{http2.ErrCodeProtocol, reason} }

var (
	errOverhead       = &connError{http2.ErrCodeEnhanceYourCalm, "too many frames without request data"}
	errPings          = &connError{http2.ErrCodeEnhanceYourCalm, "too_many_pings"} // clients recognize this string
	errHeaderBlock    = &connError{http2.ErrCodeEnhanceYourCalm, "header block too large"}
	errOutputBacklog  = &connError{http2.ErrCodeEnhanceYourCalm, "client does not read control frames"}
	errWindowOverflow = &connError{http2.ErrCodeFlowControl, "flow control window overflow"}
)

// abuseGuard detects a client that makes the server work without making calls. The zero value has
// a full budget.
type abuseGuard struct {
	spent    int // overhead frames that have not been paid off; negative for credit
	refilled time.Time

	lastPing    time.Time
	pingStrikes int
}

// charge records an overhead frame, and returns an error if the budget is exhausted.
func (g *abuseGuard) charge(now time.Time) error {
	if elapsed := now.Sub(g.refilled); elapsed >= time.Second {
		refill := overheadPerSecond * int(min(elapsed, time.Minute)/time.Second)
		if g.spent > 0 { // time pays off spent frames, but earns no credit
			g.spent = max(0, g.spent-refill)
		}
		g.refilled = now
	}
	g.spent++
	if g.spent > overheadBurst {
		return errOverhead
	}
	return nil
}

func (g *abuseGuard) earn(frames int) { g.spent = max(-maxOverheadCredit, g.spent-frames) }

// recordSent records that n bytes of response data were sent, which entitles the client to more
// overhead frames and to an immediate ping.
func (g *abuseGuard) recordSent(n int, endsMessage bool) {
	if endsMessage {
		g.earn(overheadPerMessage)
	}
	g.earn(n / bytesPerOverhead)
	g.lastPing, g.pingStrikes = time.Time{}, 0
}

// recordPing returns an error if the client keeps sending pings less than minInterval apart.
func (g *abuseGuard) recordPing(now time.Time, minInterval time.Duration) error {
	if now.Sub(g.lastPing) < minInterval {
		g.pingStrikes++
	}
	g.lastPing = now
	if g.pingStrikes > maxPingStrikes {
		return errPings
	}
	return nil
}
