package reconcile

import (
	"log/slog"
	"testing"
	"time"
)

// tableNode is a Node for a tracker that serves only tables.
type tableNode struct {
	Node

	now time.Time
}

func (n *tableNode) Now() time.Time                      { return n.now }
func (*tableNode) StoreTable(string, [][]string, []Edit) {}
func (*tableNode) Schedule(Task)                         {}

// passwordTable is a tracker that serves the row of one user.
type passwordTable struct {
	*Tracker

	clock *tableNode
}

func newPasswordTable() passwordTable {
	n := &tableNode{now: time.UnixMilli(1_700_000_000_000)}
	t := NewTracker(nil, n, slog.New(slog.DiscardHandler), 0)
	t.state.Trusted = true
	return passwordTable{t, n}
}

func (p passwordTable) write(password string) []Edit {
	p.clock.now = p.clock.now.Add(time.Second)
	edits := []Edit{{Table: "users", Key: []string{"ann"}, Rows: [][]string{{"ann", password}}}}
	p.StampEdits(edits)
	p.CommitEdits(edits)
	return edits
}

func (p passwordTable) finishRead(t *testing.T, start ReadStart, password string) {
	t.Helper()
	if _, err := p.ApplyTables(t.Context(), []Table{{Name: "users", Rows: [][]string{{"ann", password}}}}, start, nil); err != nil {
		t.Fatal(err)
	}
}

func (p passwordTable) expect(t *testing.T, password string) {
	t.Helper()
	if got := p.tables["users"]; !equalRows(got, [][]string{{"ann", password}}) {
		t.Errorf("rows are %q, want the password %q", got, password)
	}
}

func TestReadKeepsLaterEdit(t *testing.T) {
	p := newPasswordTable()
	start := p.BeginRead()
	p.write("new")
	if p.DiffersFrom(lookupOfAnn("old")[0], start) {
		t.Error("a lookup has taken the edit for a difference")
	}
	p.finishRead(t, start, "old")
	p.expect(t, "new")
	p.finishRead(t, p.BeginRead(), "from SQL")
	p.expect(t, "from SQL")
}

func lookupOfAnn(password string) []Lookup {
	return []Lookup{{Table: "users", Values: []string{"ann"}, Rows: [][]string{{"ann", password}}}}
}

func TestLaterReadOrLookupWins(t *testing.T) {
	p := newPasswordTable()
	first, second, third := p.BeginRead(), p.BeginRead(), p.BeginRead()
	p.ApplyLookups(lookupOfAnn("third"), third)
	p.ApplyLookups(lookupOfAnn("second"), second)
	p.finishRead(t, first, "first")
	p.expect(t, "third")

	fourth := p.BeginRead()
	p.finishRead(t, p.BeginRead(), "fifth")
	p.ApplyLookups(lookupOfAnn("fourth"), fourth)
	p.expect(t, "fifth")
}

func TestLookupLeavesDeletionsAndHoldsToARead(t *testing.T) {
	p := newPasswordTable()
	p.write("served")
	if _, needsRead := p.ApplyLookups([]Lookup{{Table: "users", Values: []string{"ann"}}}, p.BeginRead()); !needsRead {
		t.Error("a missing row needs no read")
	}
	p.state.HeldTables = []string{"users"}
	if _, needsRead := p.ApplyLookups(lookupOfAnn("restored"), p.BeginRead()); !needsRead {
		t.Error("a row of a held table needs no read")
	}
	p.expect(t, "served")
}

func TestConcurrentEditsNeedARead(t *testing.T) {
	a, b := newPasswordTable(), newPasswordTable()
	b.clock.now = b.clock.now.Add(time.Millisecond)
	fromA, fromB := a.write("a"), b.write("b")
	if a.ApplyEdits(fromB) || b.ApplyEdits(fromA) {
		t.Error("the clocks have decided the order")
	}
	a.clock.now = a.clock.now.Add(-time.Minute)
	if !b.ApplyEdits(a.write("next")) {
		t.Error("a later write with a slow clock needs a read")
	}
	b.expect(t, "next")
}

func TestLateEditDoesNotUndoARead(t *testing.T) {
	a, b := newPasswordTable(), newPasswordTable()
	late := a.write("old")
	b.clock.now = b.clock.now.Add(time.Minute)
	b.finishRead(t, b.BeginRead(), "from SQL")
	if b.ApplyEdits(late) {
		t.Error("a late edit needs no read")
	}
	b.expect(t, "from SQL")
}

func TestPeersAgreeOnTheLaterRows(t *testing.T) {
	for _, want := range []string{"edited", "read"} {
		a, b := newPasswordTable(), newPasswordTable()
		a.write("edited")
		if want == "read" {
			b.clock.now = b.clock.now.Add(time.Minute)
		}
		b.finishRead(t, b.BeginRead(), "read")
		for _, pair := range [][2]passwordTable{{a, b}, {b, a}} {
			for _, table := range pair[1].DifferingTables(pair[0].TableChecksums([]string{"users"})) {
				pair[0].AdoptNewerRows(&table)
			}
			pair[0].expect(t, want)
		}
	}
}
