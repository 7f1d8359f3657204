package cli

import (
	"context"
	"iter"
	"time"

	"github.com/pharos-registry/pharos/cmd/client"
)

const (
	firstProgressDelay  = time.Second
	maxProgressInterval = 10 * time.Second // the interval between progress lines grows up to this
	minProgressItems    = 10               // progress is not shown for fewer items
)

// progressCounter prints the progress of a long-running operation to standard error.
type progressCounter struct {
	c             *Call
	verb          string
	started, next time.Time
	bytes         int64
}

// newProgress starts a progress counter. verb describes the work on each item, such as "Imported".
func (c *Call) newProgress(verb string) *progressCounter {
	now := time.Now()
	return &progressCounter{c: c, verb: verb, started: now, next: now.Add(firstProgressDelay)}
}

// takeTurn reports whether a progress line is due, and if so schedules the next one. The interval
// doubles each time, up to maxProgressInterval.
func (p *progressCounter) takeTurn() bool {
	now := time.Now()
	if now.Before(p.next) {
		return false
	}
	p.next = now.Add(min(now.Sub(p.started), maxProgressInterval))
	return true
}

func (p *progressCounter) report(done, of int) {
	if of >= minProgressItems && p.takeTurn() {
		p.c.Notef("%s %d of %d ...", p.verb, done, of)
	}
}

// Write counts the bytes of a transfer.
func (p *progressCounter) Write(b []byte) (int, error) {
	p.bytes += int64(len(b))
	if p.bytes>>20 > 0 && p.takeTurn() {
		p.c.Notef("%s %d MiB ...", p.verb, p.bytes>>20)
	}
	return len(b), nil
}

// withProgress returns an iterator over the indexes and values of all that reports the loop's
// progress to standard error.
func withProgress[T any](c *Call, verb string, all []T) iter.Seq2[int, T] {
	return func(yield func(int, T) bool) {
		p := c.newProgress(verb)
		for i, x := range all {
			p.report(i, len(all))
			if !yield(i, x) {
				return
			}
		}
	}
}

// withJobProgress returns a context in which a long job on the server prints its progress to standard error
// every second. verb describes the writes, such as "Imported".
func (c *Call) withJobProgress(ctx context.Context, verb string) context.Context {
	return client.WithProgress(ctx, func(p client.Progress) {
		switch {
		case p.Of < minProgressItems:
		case p.Done > 0:
			c.Notef("%s %d of %d ...", verb, p.Done, p.Of)
		case p.Checked > 0:
			c.Notef("Checked %d of %d ...", p.Checked, p.Of)
		}
	})
}
