package sla

import (
	"encoding/binary"
	"math"
)

// coder encodes or decodes a record field by field, so that one function per type serves both
// directions. Compared with JSON, the format needs a third of the space and avoids seconds of
// startup time for a large registry.
type coder struct {
	buf      []byte
	decoding bool
	invalid  bool // the input is truncated or invalid
}

// codecVersion is the first byte of a record. Earlier releases stored JSON, which begins with {.
const codecVersion = 1

func codeNumber[T uint16 | uint32 | int64 | int](c *coder, x *T) {
	if !c.decoding {
		c.buf = binary.AppendVarint(c.buf, int64(*x))
		return
	}
	n, size := binary.Varint(c.buf)
	if size <= 0 {
		c.buf, c.invalid = nil, true
		return
	}
	*x, c.buf = T(n), c.buf[size:]
}

func (c *coder) numbers(all ...*uint32) {
	for _, x := range all {
		codeNumber(c, x)
	}
}

// length encodes or decodes an element count. Each element needs at least one byte, so a count
// above the remaining input is invalid.
func (c *coder) length(n int) int {
	codeNumber(c, &n)
	if c.decoding && (n < 0 || n > len(c.buf)) {
		c.buf, c.invalid = nil, true
		return 0
	}
	return n
}

func (c *coder) flag(value bool) bool {
	n := 0
	if value {
		n = 1
	}
	codeNumber(c, &n)
	return n != 0
}

func (c *coder) text(s *string) {
	if n := c.length(len(*s)); c.decoding {
		*s, c.buf = string(c.buf[:n]), c.buf[n:]
	} else {
		c.buf = append(c.buf, *s...)
	}
}

func codeList[S ~[]T, T any](c *coder, all *S, each func(*T, *coder)) {
	if n := c.length(len(*all)); c.decoding && n > 0 {
		*all = make(S, n)
	}
	for i := range *all {
		each(&(*all)[i], c)
	}
}

func codeOptional[T any](c *coder, x **T, code func(*T, *coder)) {
	if !c.flag(*x != nil) {
		return
	}
	if c.decoding {
		*x = new(T)
	}
	code(*x, c)
}

func (r *record) encodeOrDecode(c *coder) {
	codeList(c, &r.Days, (*dayRange).encodeOrDecode)
	codeList(c, &r.Instances, (*instance).encodeOrDecode)
	codeOptional(c, &r.Trouble, (*serviceFailures).encodeOrDecode)
	c.numbers(&r.Booked, &r.Present, &r.Wanted, &r.Serving)
	if ended := c.flag(r.Ended); c.decoding {
		r.Ended = ended
	}
}

func (r *dayRange) encodeOrDecode(c *coder) {
	c.numbers(&r.First, &r.Last, &r.Observed, &r.Down, &r.Outages, &r.Drops)
	r.Detect.encodeOrDecode(c)
	r.Notify.encodeOrDecode(c)
}

func (t *Timing) encodeOrDecode(c *coder) {
	mean, maxBits := math.Float32bits(t.Mean), math.Float32bits(t.Max)
	codeNumber(c, &t.Count)
	c.numbers(&mean, &maxBits)
	if c.decoding {
		t.Mean, t.Max = math.Float32frombits(mean), math.Float32frombits(maxBits)
	}
}

func (in *instance) encodeOrDecode(c *coder) {
	c.text(&in.IP)
	codeNumber(c, &in.Port)
	codeNumber(c, &in.First)
	codeOptional(c, &in.Past, (*instanceFailures).encodeOrDecode)
}

func (f *instanceFailures) encodeOrDecode(c *coder) {
	c.numbers(&f.Since, &f.Left)
	f.Recent.encodeOrDecode(c)
	codeList(c, &f.Days, func(d *failureDay, c *coder) { c.numbers(&d.Date, &d.Drops, &d.Down) })
}

func (d *dropTimes) encodeOrDecode(c *coder) {
	for i := range d {
		codeNumber(c, &d[i])
	}
}

func (f *serviceFailures) encodeOrDecode(c *coder) {
	c.numbers(&f.DownSince, &f.FlapUntil)
	f.Recent.encodeOrDecode(c)
	codeList(c, &f.Peaks, func(p *peak, c *coder) { c.numbers(&p.Serving, &p.Until) })
	codeList(c, &f.Outages, func(o *Outage, c *coder) { // stored outages are never ongoing
		codeNumber(c, &o.Start)
		codeNumber(c, &o.End)
		codeNumber(c, &o.Down)
	})
}
