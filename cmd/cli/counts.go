package cli

import (
	"iter"
	"time"
)

const (
	firstCount = time.Second
	slowCounts = 10 * time.Second // the interval between progress lines grows up to this
	fewItems   = 10               // progress is not shown for fewer items
)

// progressCounter prints the progress of a long-running operation to standard error.
type tally struct {
	c           *Call
	verb        string
	begun, next time.Time
	bytes       int64
}

// newProgress starts a progress counter. verb describes the work on each item, such as "Imported".
func (c *Call) tally(verb string) *tally {
	now := time.Now()
	return &tally{c: c, verb: verb, begun: now, next: now.Add(firstCount)}
}

func (p *tally) due() bool {
	now := time.Now()
	if now.Before(p.next) {
		return false
	}
	p.next = now.Add(min(now.Sub(p.begun), slowCounts))
	return true
}

func (p *tally) tell(done, of int) {
	if of >= fewItems && p.due() {
		p.c.Notef("%s %d of %d ...", p.verb, done, of)
	}
}

// Write counts the bytes of a transfer.
func (p *tally) Write(b []byte) (int, error) {
	if p.bytes += int64(len(b)); p.bytes>>20 > 0 && p.due() {
		p.c.Notef("%s %d MiB ...", p.verb, p.bytes>>20)
	}
	return len(b), nil
}

// withProgress is like slices.All but reports the loop's progress.
func counted[T any](c *Call, verb string, all []T) iter.Seq2[int, T] {
	return func(yield func(int, T) bool) {
		p := c.tally(verb)
		for i, x := range all {
			if p.tell(i, len(all)); !yield(i, x) {
				return
			}
		}
	}
}
