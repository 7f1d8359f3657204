// Package merge performs a line-based three-way merge of config content.
//
// It uses the diff of go-udiff, but not its Merge function, which accepts overlapping deletions and
// different insertions at the same position instead of reporting a conflict.
package merge

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/aymanbagabas/go-udiff/lcs"

	"github.com/pharos-registry/pharos/service/config/keypaths"
)

const (
	// maxLines limits the lines of a text that is merged without a user's review.
	maxLines = 100_000
	// diffBudget limits the lines that are compared again because a diff was too coarse.
	diffBudget = 4 * maxLines
	// coarseLines is the size above which a hunk may be the result of the diff's search limit.
	coarseLines = 32
)

// Excerpt is a range of lines in a text. From and To are zero-based, and To is exclusive.
type Excerpt struct {
	Text     string // the whole text, which is needed to find its secrets
	From, To int
}

// ConflictError describes changes that cannot be combined. Its Error method returns no content.
type ConflictError struct {
	Reason         string
	Current, Other Excerpt
	WithStable     bool // Other is a rollout and Current is its config's main version; set by the caller
}

// Error returns the reason.
func (c *ConflictError) Error() string { return c.Reason }

// Differing returns a conflict that covers everything between the common first and last lines of two texts.
func Differing(reason, current, other string) *ConflictError {
	a, b := splitLines(current, false).lines, splitLines(other, false).lines
	from, endA, endB := 0, len(a), len(b)
	for from < min(endA, endB) && a[from] == b[from] {
		from++
	}
	for from < min(endA, endB) && a[endA-1] == b[endB-1] {
		endA, endB = endA-1, endB-1
	}
	return &ConflictError{Reason: reason, Current: Excerpt{current, from, endA}, Other: Excerpt{other, from, endB}}
}

// Content is the content of a config.
type Content struct {
	Text    string
	DataKey string // set if the client encrypted the text
}

// Encrypted reports whether a client encrypted the named config: its name starts with "cipher-", or
// any of the contents has a data key.
func Encrypted(name string, contents ...Content) bool {
	return strings.HasPrefix(name, "cipher-") || slices.ContainsFunc(contents, func(c Content) bool { return c.DataKey != "" })
}

// Config performs a three-way merge of a config with the given type and name: it applies the
// difference between base and other to the current content. It reports a conflict if the changes
// overlap, if encrypted content changed differently on both sides, or if the merge would yield
// empty content, turn two valid texts into an invalid one, or change a value that neither side
// changed in that way.
func Config(kind, name string, base, current, other Content) (Content, *ConflictError) {
	switch {
	case base == other, current == other:
		return current, nil
	case base == current:
		return other, nil
	case Encrypted(name, base, current, other):
		return Content{}, &ConflictError{Reason: "content that the client encrypted cannot be merged"}
	}
	text, conflict := Lines(base.Text, current.Text, other.Text)
	if conflict != nil {
		return Content{}, conflict
	}
	valid := func(text string) bool {
		return strings.TrimSpace(text) != "" && len(keypaths.Check(kind, name, text)) == 0
	}
	// Blank content is always rejected. A syntax error is rejected only if both sides were valid.
	if !valid(text) && (strings.TrimSpace(text) == "" || (valid(current.Text) && valid(other.Text))) {
		return Content{}, Differing("the merged content would not be valid", current.Text, text)
	}
	keys, err := keypaths.MergeConflicts(keypaths.Format(kind, name), base.Text, current.Text, other.Text, text)
	if len(keys) > 0 || errors.Is(err, keypaths.ErrUnsafe) {
		return Content{}, Differing("combining the changes would override a value or move it to another key or profile", current.Text, text)
	}
	return Content{Text: text}, nil
}

// Lines performs a three-way merge by line: it applies the difference between base and other to the
// current text. Changes to adjacent lines do not conflict. The line ending style and the final
// newline are merged separately from the lines.
func Lines(base, current, other string) (string, *ConflictError) {
	if slices.ContainsFunc([]string{base, current, other}, isTooLong) {
		return "", &ConflictError{Reason: fmt.Sprintf("content with more than %d lines cannot be merged", maxLines)}
	}
	text, conflicts := Resolve(base, current, other, nil)
	if len(conflicts) == 0 {
		return text, nil
	}
	c := conflicts[0]
	return "", &ConflictError{
		Reason:  fmt.Sprintf("both changes affect line %d", c.currentFrom+1),
		Current: Excerpt{current, c.currentFrom, c.currentFrom + len(c.Current)},
		Other:   Excerpt{other, c.otherFrom, c.otherFrom + len(c.Other)},
	}
}

func isTooLong(text string) bool { return strings.Count(text, "\n") > maxLines }

// Conflict has the lines of both sides in a region that they changed differently.
type Conflict struct {
	Current, Other []string

	currentFrom, otherFrom int // the zero-based number of the first line
}

// Choice selects the sides of a [Conflict] that a merge keeps.
type Choice struct{ Current, Other bool }

// Resolve is like [Lines], but returns all conflicts, and applies the choices to them in order. The text
// omits the lines of a conflict that has no choice.
func Resolve(base, current, other string, choices []Choice) (string, []Conflict) {
	uniform := !slices.ContainsFunc([]string{base, current, other}, hasMixedEndings)
	b, c, o := splitLines(base, uniform), splitLines(current, uniform), splitLines(other, uniform)
	m := merger{base: b.lines, current: side{lines: c.lines}, other: side{lines: o.lines}, choices: choices}
	m.current.hunks, m.other.hunks = diff(b.lines, c.lines), diff(b.lines, o.lines)
	text := document{m.merge(), Value(b.crlf, c.crlf, o.crlf), Value(b.finalNewline, c.finalNewline, o.finalNewline)}.String()
	return text, m.conflicts
}

// Value performs a three-way merge of a single value. It returns the other value if that differs
// from the base, and the current value otherwise.
func Value[T comparable](base, current, other T) T {
	if other != base {
		return other
	}
	return current
}

type document struct {
	lines              []string
	crlf, finalNewline bool
}

func hasMixedEndings(text string) bool {
	n := strings.Count(text, "\r\n")
	return n > 0 && n < strings.Count(text, "\n")
}

// splitLines splits a text into lines. Unless the line endings are uniform, lines keep their
// carriage returns.
func splitLines(text string, uniform bool) (d document) {
	if text == "" {
		return d
	}
	d.crlf = uniform && strings.Contains(text, "\r\n")
	text, d.finalNewline = strings.CutSuffix(text, d.lineEnding())
	d.lines = strings.Split(text, d.lineEnding())
	return d
}

func (d document) lineEnding() string {
	if d.crlf {
		return "\r\n"
	}
	return "\n"
}

func (d document) String() string {
	text := strings.Join(d.lines, d.lineEnding())
	if d.finalNewline && len(d.lines) > 0 {
		text += d.lineEnding()
	}
	return text
}

// A hunk replaces the lines Start to End of the base by the lines ReplStart to ReplEnd of a side.
type hunk = lcs.Diff

// diff returns the hunks that turn a into b, in order.
func diff(a, b []string) []hunk {
	d := differ{a: a, b: b, budget: diffBudget}
	d.compare(hunk{End: len(a), ReplEnd: len(b)})
	return d.hunks
}

type differ struct {
	a, b   []string
	budget int
	hunks  []hunk
}

func hunkSize(h hunk) int { return h.End - h.Start + h.ReplEnd - h.ReplStart }

func offsetHunk(outer, h hunk) hunk {
	return hunk{Start: outer.Start + h.Start, End: outer.Start + h.End, ReplStart: outer.ReplStart + h.ReplStart, ReplEnd: outer.ReplStart + h.ReplEnd}
}

// compare adds the hunks of a region. The library bounds its search, and returns the part that it
// did not reach as one hunk, so large hunks are compared again.
func (d *differ) compare(region hunk) {
	d.budget -= hunkSize(region)
	for _, h := range lcs.DiffLines(d.a[region.Start:region.End], d.b[region.ReplStart:region.ReplEnd]) {
		h = offsetHunk(region, h)
		if hunkSize(h) > coarseLines && hunkSize(h) < hunkSize(region) && d.budget > 0 {
			d.compare(h)
		} else {
			d.alignKeys(h)
		}
	}
}

// alignKeys adds a hunk, split so that each line whose key stays the same is a hunk by itself.
func (d *differ) alignKeys(region hunk) {
	if region.Start == region.End || region.ReplStart == region.ReplEnd {
		d.hunks = append(d.hunks, region)
		return
	}
	i, j := region.Start, region.ReplStart // the next line of d.a and of d.b
	// pairUntil advances i to end, through lines that correspond one to one, and adds a hunk for each pair
	// that differs.
	pairUntil := func(end int) {
		for ; i < end; i, j = i+1, j+1 {
			if d.a[i] != d.b[j] {
				d.hunks = append(d.hunks, hunk{Start: i, End: i + 1, ReplStart: j, ReplEnd: j + 1})
			}
		}
	}
	if hunkSize(region) > 2 { // otherwise one line replaces another
		for _, h := range lcs.DiffLines(lineKeys(d.a[i:region.End]), lineKeys(d.b[j:region.ReplEnd])) {
			h = offsetHunk(region, h)
			pairUntil(h.Start)
			d.hunks = append(d.hunks, h)
			i, j = h.End, h.ReplEnd
		}
	}
	pairUntil(region.End)
}

// lineKeys returns the part of each line before its first colon or equals sign.
func lineKeys(lines []string) []string {
	out := slices.Clone(lines)
	for i, line := range lines {
		if n := strings.IndexAny(line, ":="); n >= 0 {
			out[i] = line[:n]
		}
	}
	return out
}

// side is one of the two changed texts, with the hunks that are not merged yet.
type side struct {
	lines  []string
	hunks  []hunk
	offset int // net number of lines that the merged hunks have added
}

func (s *side) pop() hunk {
	h := s.hunks[0]
	s.hunks = s.hunks[1:]
	s.offset = h.ReplEnd - h.End
	return h
}

type merger struct {
	base           []string
	current, other side
	choices        []Choice
	conflicts      []Conflict
}

// nextSide returns the side whose next hunk comes first, and the opposite side.
func (m *merger) nextSide() (first, second *side) {
	c, o := m.current.hunks, m.other.hunks
	currentFirst := len(o) == 0
	if len(c) > 0 && len(o) > 0 { // order by start, then by end; the current side wins a tie
		currentFirst = c[0].Start < o[0].Start || (c[0].Start == o[0].Start && c[0].End <= o[0].End)
	}
	if currentFirst {
		return &m.current, &m.other
	}
	return &m.other, &m.current
}

// merge applies the hunks of both sides to the base, in order, and returns the resulting lines.
func (m *merger) merge() (out []string) {
	done := 0 // number of base lines processed
	for len(m.current.hunks)+len(m.other.hunks) > 0 {
		first, second := m.nextSide()
		start := first.hunks[0].Start
		out = append(out, m.base[done:start]...)
		c, o := Excerpt{From: start + m.current.offset}, Excerpt{From: start + m.other.offset}
		h := first.pop()
		done = h.End
		if len(second.hunks) == 0 || !m.collides(h, first, second.hunks[0], second) {
			out = append(out, first.lines[h.ReplStart:h.ReplEnd]...)
			continue
		}
		// The hunks collide. Find the whole region that the overlapping hunks cover, as the excerpt c of the
		// current text and o of the other text. It is a conflict unless both have the same lines there.
		done = m.extend(max(done, second.pop().End))
		c.To, o.To = done+m.current.offset, done+m.other.offset
		out = append(out, m.choose(Conflict{m.current.lines[c.From:c.To], m.other.lines[o.From:o.To], c.From, o.From})...)
	}
	return append(out, m.base[done:]...)
}

// choose returns the merged lines of a region that both sides changed, and records it if the sides differ.
func (m *merger) choose(c Conflict) (lines []string) {
	if slices.Equal(c.Current, c.Other) {
		return c.Current
	}
	var choice Choice
	if len(m.conflicts) < len(m.choices) {
		choice = m.choices[len(m.conflicts)]
	}
	m.conflicts = append(m.conflicts, c)
	if choice.Current {
		lines = append(lines, c.Current...)
	}
	if choice.Other {
		lines = append(lines, c.Other...)
	}
	return lines
}

// extend consumes the hunks that overlap a region of the base, and returns the region's new end.
func (m *merger) extend(end int) int {
	for len(m.current.hunks)+len(m.other.hunks) > 0 {
		s, _ := m.nextSide()
		if s.hunks[0].Start >= end {
			break
		}
		end = max(end, s.pop().End)
	}
	return end
}

// collides reports whether two hunks cannot be applied independently. x must not start after y.
func (m *merger) collides(x hunk, xs *side, y hunk, ys *side) bool {
	if y.Start != x.End {
		return y.Start < x.End
	}
	// y starts where x ends. Such hunks can collide only if at least one of them is a pure insertion.
	removed := m.base[x.Start:x.End]
	xAdded := xs.lines[x.ReplStart:x.ReplEnd]
	yAdded := ys.lines[y.ReplStart:y.ReplEnd]
	switch xInserts, yInserts := x.Start == x.End, y.Start == y.End; {
	case xInserts && yInserts: // their order is unknown
		return true
	case xInserts && y.ReplStart < y.ReplEnd:
		return xAdded[0] == yAdded[0] // both may have added the same lines
	case yInserts && len(xAdded) > 0:
		return xAdded[len(xAdded)-1] == yAdded[len(yAdded)-1]
	case yInserts: // lines that were added to a removed block would become part of the previous block
		return slices.ContainsFunc(removed, func(line string) bool {
			return strings.TrimSpace(line) != "" && indentWidth(line) < indentWidth(yAdded[0])
		})
	}
	return false
}

func indentWidth(line string) int { return len(line) - len(strings.TrimLeft(line, " \t")) }
