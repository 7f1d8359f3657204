package sla

import (
	"encoding/binary"
	"math"
)

// coder encodes or decodes a record field by field, so that one function per type serves both
// directions. Compared with JSON, the format needs a third of the space and avoids seconds of
// startup time for a large registry.
type coder struct {
	b       []byte
	reading bool
	bad     bool // the input is truncated or invalid
}

// codecVersion is the first byte of a record. Earlier releases stored JSON, which begins with {.
const codecVersion = 1

func number[T uint16 | uint32 | int64 | int](c *coder, x *T) {
	if !c.reading {
		c.b = binary.AppendVarint(c.b, int64(*x))
		return
	}
	n, size := binary.Varint(c.b)
	if size <= 0 {
		c.b, c.bad = nil, true
		return
	}
	*x, c.b = T(n), c.b[size:]
}

func (c *coder) numbers(all ...*uint32) {
	for _, x := range all {
		number(c, x)
	}
}

// length encodes or decodes an element count. Each element needs at least one byte, so a count
// above the remaining input is invalid.
func (c *coder) length(n int) int {
	if number(c, &n); c.reading && (n < 0 || n > len(c.b)) {
		c.b, c.bad = nil, true
		return 0
	}
	return n
}

func (c *coder) flag(is bool) bool {
	n := 0
	if is {
		n = 1
	}
	number(c, &n)
	return n != 0
}

func (c *coder) text(s *string) {
	if n := c.length(len(*s)); c.reading {
		*s, c.b = string(c.b[:n]), c.b[n:]
	} else {
		c.b = append(c.b, *s...)
	}
}

func list[S ~[]T, T any](c *coder, all *S, each func(*T, *coder)) {
	if n := c.length(len(*all)); c.reading && n > 0 {
		*all = make(S, n)
	}
	for i := range *all {
		each(&(*all)[i], c)
	}
}

func optional[T any](c *coder, x **T, code func(*T, *coder)) {
	if !c.flag(*x != nil) {
		return
	}
	if c.reading {
		*x = new(T)
	}
	code(*x, c)
}

func (r *record) code(c *coder) {
	list(c, &r.Days, (*run).code)
	list(c, &r.Instances, (*instance).code)
	optional(c, &r.Trouble, (*trouble).code)
	c.numbers(&r.Booked, &r.Present, &r.Wanted, &r.Serving)
	if ended := c.flag(r.Ended); c.reading {
		r.Ended = ended
	}
}

func (r *run) code(c *coder) {
	c.numbers(&r.First, &r.Last, &r.Observed, &r.Down, &r.Outages, &r.Drops)
	r.Detect.code(c)
	r.Notify.code(c)
}

func (t *Timing) code(c *coder) {
	mean, most := math.Float32bits(t.Mean), math.Float32bits(t.Max)
	number(c, &t.Count)
	if c.numbers(&mean, &most); c.reading {
		t.Mean, t.Max = math.Float32frombits(mean), math.Float32frombits(most)
	}
}

func (in *instance) code(c *coder) {
	c.text(&in.IP)
	number(c, &in.Port)
	number(c, &in.First)
	optional(c, &in.Past, (*past).code)
}

func (p *past) code(c *coder) {
	c.numbers(&p.Since, &p.Left)
	p.Recent.code(c)
	list(c, &p.Days, func(d *badDay, c *coder) { c.numbers(&d.Date, &d.Drops, &d.Down) })
}

func (d *drops) code(c *coder) {
	for i := range d {
		number(c, &d[i])
	}
}

func (t *trouble) code(c *coder) {
	c.numbers(&t.DownSince, &t.FlapUntil)
	t.Recent.code(c)
	list(c, &t.Peaks, func(p *peak, c *coder) { c.numbers(&p.Serving, &p.Until) })
	list(c, &t.Outages, func(o *Outage, c *coder) { // stored outages are never ongoing
		number(c, &o.Start)
		number(c, &o.End)
		number(c, &o.Down)
	})
}
