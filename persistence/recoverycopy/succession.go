package recoverycopy

import (
	"context"
	"crypto/rand"
	"path/filepath"
	"sync/atomic"
	"time"

	"github.com/pharos-registry/pharos/persistence"
)

// An update that starts the new server before it stops the old one must not need an operator, even if
// a request makes the new server independent in between. That server therefore succeeds a holder that
// releases the copy soon afterward, unless the copy has a request's change that the server lacks.
//
// The first half of the copy's version, its request stamp, shows such a change. A standalone holder
// retains the stamp as long as it copies only background changes, such as a token's last use. A
// cluster, a restarted holder, and releases up to 0.7.0 change the stamp with every version.

const (
	// successionWindow is how long after becoming independent a former follower may succeed the holder.
	successionWindow = 10 * time.Minute

	requestStampLength = 13
)

func requestStamp(version string) string { return version[:min(len(version), requestStampLength)] }

// detachment records when a follower became independent.
type detachment struct {
	At    int64  `json:"at"`    // Unix ms
	Stamp string `json:"stamp"` // request stamp of the last version that it had applied in full, or ""
}

// requestCounts counts the writes of requests to the embedded database.
type requestCounts struct {
	begun, ended atomic.Uint64
	copied       uint64 // the value of ended at the start of the last successful sync
}

// BeginChange must enclose each write of a request to the embedded database, after [Copy.Admit]. It
// may be called concurrently with the other methods.
func (c *Copy) BeginChange() (end func()) {
	c.requests.begun.Add(1)
	return func() { c.requests.ended.Add(1) }
}

// nextVersion returns the version of the copy after d. Call it after computing d, so that every request
// whose change d can contain has begun.
func (c *Copy) nextVersion(d copyDiff) string {
	version := rand.Text()
	byRequest := len(d.add)+len(d.remove) > 0 && c.requests.begun.Load() != c.requests.copied
	if byRequest || c.version == "" || c.cluster != "" { // a leader does not see the requests of other nodes
		return version
	}
	return requestStamp(c.version) + version[requestStampLength:]
}

// canSucceed reports whether an independent server may replace the copy without an operator.
func (c claim) canSucceed(head persistence.CopyHeader) bool {
	return c.Role == roleIndependent && isReleased(head) && c.Detached.Stamp == requestStamp(head.Version) &&
		time.Since(time.UnixMilli(c.Detached.At)).Abs() < successionWindow
}

// succeed returns held with the right to take over the copy if canSucceed allows that, and otherwise
// unchanged. It tries to save each version only once, so that failures do not fill the disk.
func (c *Copy) succeed(ctx context.Context, held claim, head persistence.CopyHeader) (claim, error) {
	if c.aside == nil || !held.canSucceed(head) || c.asideVersion == head.Version {
		return held, nil
	}
	if err := c.tables.CheckRecoverable(ctx, head); err != nil {
		return held, err
	}
	content, err := c.readContent(ctx, head)
	if err != nil {
		return held, err
	}
	c.asideVersion = head.Version
	path, err := c.saveContent(ctx, content, c.aside)
	if err != nil {
		c.embedded.rows.Log.Warn("failed to save the released recovery copy; staying independent", "error", err, "hint", "fix the cause, and run pharos database take-over")
		return held, nil
	}
	next := held.replacing(content)
	if err := c.swapClaim(ctx, held, next); err != nil {
		return held, err
	}
	c.embedded.rows.Log.Info("taking over the recovery copy that its holder has released", "kept", filepath.Dir(path))
	next.revision = held.revision + 1
	return next, nil
}

// replacing returns a copy of c that has a new token and the right to replace content. Its predecessors are marked
// as changed, so that the previous holder cannot reclaim the copy.
func (c claim) replacing(content *copyContent) claim {
	head := content.head
	c.Token = rand.Text()
	c.From = content.claim.From.with(head).changed()
	c.Wanted = c.Role == roleFollower
	c.After = map[string]uint64{head.Owner: head.AppliedIndex}
	c.Beat = head.Heartbeat
	c.Detached = detachment{}
	return c
}
