package reconcile

import (
	"strconv"
	"strings"
	"testing"
	"time"
)

const configs = 20

var (
	start   = time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	hourAgo = start.Add(-time.Hour).UnixMilli()
	first   = Mark{NID: 1, At: hourAgo - 1000}

	intact    = History{First: first, Intact: true, Reached: configs}
	loading   = History{First: first, Intact: true, Reached: configs, Loading: true}
	truncated = History{Next: 1}
	cleanedUp = History{First: first, Reached: 5, Next: configs + 1}
	restored  = History{First: first, Reached: 5, Next: 6}
	refilled  = History{First: Mark{NID: 1, At: start.UnixMilli()}, Next: 2} // truncated, and then written to
)

func key(i int) Key { return Key{DataID: strconv.Itoa(i)} }

func version(i int, md5 string) Version {
	return Version{HasMain: true, ID: int64(i), Created: hourAgo, Modified: hourAgo, MD5: md5}
}

// node serves the configs 1 to 20, which the history rows with the same numbers have created.
type node struct {
	*state

	now time.Time
}

func newNode() *node {
	n := &node{newState(30 * time.Minute), start}
	for i := 1; i <= configs; i++ {
		n.Set(key(i), version(i, "old"))
		n.Remember(key(i), Mark{NID: int64(i), At: hourAgo})
	}
	n.Trusted, n.Floor, n.Position = true, first, After(Mark{NID: configs, At: hourAgo})
	return n
}

// observe carries out a step. The configs that the plan asks for are still missing.
func (n *node) observe(h History, seen ...Config) plan {
	p := n.Step(&observation{Now: n.now, Position: n.Position, Configs: seen, History: &h, Complete: true})
	for i := range p.Actions {
		n.Apply(&p.Actions[i], n.now)
	}
	for _, k := range p.Recheck {
		n.observe(h, Config{Key: k})
	}
	return p
}

// setSince sets the history row that wrote config 1.
func (n *node) setSince(m Mark) {
	v := n.Served[key(1)]
	v.Since = m
	n.Set(key(1), v)
}

func (n *node) poll(h History, d time.Duration) {
	for end := n.now.Add(d); n.now.Before(end); n.now = n.now.Add(time.Second) {
		n.observe(h)
	}
}

// newest returns the last count configs as missing.
func newest(count int) (all []Config) {
	for i := range count {
		all = append(all, Config{Key: key(configs - i)})
	}
	return all
}

// recorded returns the unread history after a peer has recorded a change that was made with SQL.
func recorded(op, md5 string) []Row {
	return []Row{{NID: configs + 1, At: start.UnixMilli(), Op: op, MD5: md5, Direct: true}}
}

func TestRecordWithAReusedIDIsNotRepeated(t *testing.T) {
	t.Parallel()
	n := newNode()
	n.setSince(Mark{NID: configs + 1, At: hourAgo}) // the dump lacks this row
	a := n.observe(loading, Config{Key: key(1), Stored: version(1, "dumped"), Rows: recorded("U", "old")}).Actions[0]
	if len(a.Records) > 0 {
		t.Errorf("records = %v, want none", a.Records)
	}
}

func TestOnlyAHistoryThatWasReadCanBePurged(t *testing.T) {
	t.Parallel()
	const published, justPublished, publishedDuringPoll, copied = 1, 2, 3, 99
	for id, wantContent := range map[int]bool{published: false, justPublished: true, publishedDuringPoll: true, copied: true} {
		for _, stored := range []Version{{}, version(id, "edited")} {
			n := newNode()
			n.Remember(key(publishedDuringPoll), Mark{At: start.UnixMilli()})
			n.Advance(n.Position, nil, n.Unread())
			n.Remember(key(justPublished), Mark{At: start.UnixMilli()})
			n.Set(key(id), version(id, "old"))
			record := n.observe(intact, Config{Key: key(id), Stored: stored}).Actions[0].Records[0]
			if _, withContent := record.resolve(stored.HasMain, false); withContent != wantContent {
				t.Errorf("config %d, operation %s: content kept = %t", id, record.Op, withContent)
			}
		}
	}
}

func TestVerdicts(t *testing.T) {
	t.Parallel()
	row := func(op, md5 string) []Row {
		return []Row{{NID: 21, At: start.UnixMilli(), Op: op, MD5: md5}}
	}
	edited, published := version(1, "new"), version(1, "new")
	own := row("U", "old")
	own[0].NID++
	published.Modified = start.UnixMilli()
	for _, tt := range []struct {
		name    string
		seen    []Config
		want    verdict
		records string
	}{
		{"unchanged", []Config{{Key: key(1), Stored: version(1, "old")}}, verdictWritten, ""},
		{"report without history", []Config{{Key: key(1), Stored: edited, Written: true}}, verdictEdited, "U"},
		{"publish in the history", []Config{{Key: key(1), Stored: edited, Rows: row("U", "old")}}, verdictWritten, ""},
		{"publish by Nacos over an edit", []Config{{Key: key(1), Stored: published, Rows: row("U", "other")}}, verdictEdited, "U"},
		{"deletion by a server after an edit", []Config{{Key: key(1), Rows: row("D", "other")}}, verdictEdited, "D"},
		{"deletion in the history", []Config{{Key: key(1), Rows: row("D", "old")}}, verdictWritten, ""},
		{"edit", []Config{{Key: key(1), Stored: edited}}, verdictEdited, "U"},
		{"edit right after a publish", []Config{{Key: key(1), Stored: edited, Rows: row("U", "older")}}, verdictEdited, "U"},
		{"edit right after this node republished the content", []Config{{Key: key(1), Stored: published, Rows: own}}, verdictEdited, "U"},
		{"insert", []Config{{Key: key(99), Stored: version(99, "new")}}, verdictEdited, ""},
		{"move", []Config{{Key: key(1)}, {Key: key(99), Stored: edited}}, verdictMoved, "DI"},
		{"move of encrypted content", []Config{{Key: key(1)}, {Key: key(99), Stored: edited, Unreadable: true}}, verdictDeleted, "D"},
		{"reused ID", []Config{{Key: key(1)}, {Key: key(99), Stored: edited, Rows: row("I", "new")}}, verdictDeleted, "D"},
		{"deletion of a version that only a peer has read", []Config{{Key: key(1), Written: true, Rows: row("U", "old")}}, verdictDeleted, ""},
		{"deletion that a peer has recorded", []Config{{Key: key(1), Rows: recorded("D", "old")}}, verdictWritten, ""},
		{"second deletion of a reused name", []Config{{Key: key(1), Rows: recorded("D", "older")}}, verdictEdited, "D"},
		{"nine deletions", newest(9), verdictDeleted, "D"},
		{"ten deletions", newest(10), verdictHeld, ""},
	} {
		n := newNode()
		n.setSince(own[0].Mark)
		a := n.observe(intact, tt.seen...).Actions[0]
		var ops strings.Builder
		for _, r := range a.Records {
			ops.WriteString(r.Op)
		}
		if a.Verdict != tt.want || ops.String() != tt.records {
			t.Errorf("%s: verdict %d with records %q, want %d with %q", tt.name, a.Verdict, &ops, tt.want, tt.records)
		}
	}
}

func TestHoldsAndLosses(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		name         string
		missing      int
		first, later History
		after        time.Duration
		held, lost   int
	}{
		{"deletion is held", 12, intact, intact, 29 * time.Minute, 12, 0},
		{"hold expires", 12, intact, intact, 31 * time.Minute, 0, 0},
		{"restore settles", 12, restored, restored, 14 * time.Second, 12, 0},
		{"restore completes", 12, restored, restored, 17 * time.Second, 0, 12},
		{"history loads last", 12, truncated, restored, 17 * time.Second, 0, 12},
		{"small restore", 2, restored, restored, time.Second, 0, 2},
		{"loss expires", 2, restored, restored, 25 * time.Hour, 0, 0},
		{"cleanup of the newest configs", 3, cleanedUp, cleanedUp, time.Minute, 0, 0},
		{"deletion and truncated history", 3, truncated, refilled, time.Minute, 0, 0},
		{"empty history is no restore", 12, truncated, truncated, time.Minute, 12, 0},
		{"new history is no restore", 12, truncated, refilled, time.Minute, 12, 0},
		{"loading dump", 1, loading, loading, time.Minute, 1, 0},
		{"loaded dump", 1, loading, intact, 17 * time.Second, 0, 0},
	} {
		n := newNode()
		n.observe(tt.first, newest(tt.missing)...)
		n.poll(tt.later, tt.after)
		if held, lost := len(n.Held), len(n.Losses(n.now)); held != tt.held || lost != tt.lost || len(n.Served) != configs-tt.missing+held {
			t.Errorf("%s: %d held, %d lost and %d served, want %d held and %d lost", tt.name, held, lost, len(n.Served), tt.held, tt.lost)
		}
	}
}

func TestAcceptanceEndsOnlyEarlierHolds(t *testing.T) {
	t.Parallel()
	n := newNode()
	for _, missing := range []int{10, 20} {
		n.observe(intact, newest(missing)...)
		n.poll(intact, time.Minute)
		held := len(n.Held)
		n.Merge(Decisions{Accepted: n.now.Add(time.Second)})
		n.observe(intact)
		if held != 10 || n.IsHolding() {
			t.Errorf("%d configs were held, and %d still are", held, len(n.Held))
		}
	}
}

func TestEmptiedTables(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		name       string
		history    History
		table      Table
		now, later bool
	}{
		{"by a DBA", intact, Table{Essential: true}, false, false},
		{"by a node", loading, Table{Written: true}, false, false},
		{"permissions, by a dump", loading, Table{}, true, false},
		{"users, by a dump", loading, Table{Essential: true}, true, true},
	} {
		n := newNode()
		tt.table.Emptied = true
		n.Step(&observation{Now: start, History: &tt.history, Tables: []Table{tt.table}})
		now := n.IsHolding()
		n.Step(&observation{Now: start.Add(time.Minute), Tables: []Table{tt.table}})
		if now != tt.now || n.IsHolding() != tt.later {
			t.Errorf("%s: held = %v, and %v a minute later", tt.name, now, n.IsHolding())
		}
	}
}

func TestHoldEndsOnAllNodesTogether(t *testing.T) {
	t.Parallel()
	a, b := newNode(), newNode()
	a.observe(restored, newest(12)...)
	b.observe(restored, newest(12)...)
	a.poll(restored, time.Minute)
	b.Merge(a.Decisions)
	b.poll(restored, 2*time.Second)
	if b.IsHolding() || len(b.Losses(b.now)) != 12 {
		t.Errorf("%d held and %d lost", len(b.Held), len(b.Losses(b.now)))
	}
}

// A dump empties the history before the node has read the row of its own write.
func TestUnreadWriteIsLost(t *testing.T) {
	t.Parallel()
	n, empty, loaded := newNode(), History{Loading: true}, intact
	n.Remember(key(configs), Mark{At: start.UnixMilli()})
	n.observe(empty)
	n.observe(empty, newest(1)...)
	n.Advance(After(Mark{}), nil, n.Unread())
	loaded.Next = configs + 1
	n.poll(loaded, time.Minute)
	if len(n.Losses(n.now)) != 1 {
		t.Errorf("losses: %v", n.Losses(n.now))
	}
}

// A stopped node has missed a publish, and a cleanup has deleted the history up to First.
func TestCleanupCausesNoRecord(t *testing.T) {
	t.Parallel()
	for modified, want := range map[int64]int{refilled.First.At - 1000: 0, refilled.First.At + 1000: 1} {
		stored := version(1, "new")
		stored.Modified = modified
		if got := newNode().observe(refilled, Config{Key: key(1), Stored: stored}).Actions[0].Records; len(got) != want {
			t.Errorf("change at %d: records %v, want %d", modified, got, want)
		}
	}
}

func TestEditAfterACleanupIsRecorded(t *testing.T) {
	t.Parallel()
	n, edited := newNode(), version(99, "edited")
	n.Set(key(99), version(99, "old"))
	n.running, edited.Modified = true, start.UnixMilli()
	records := n.observe(refilled, Config{Key: key(99), Stored: edited}).Actions[0].Records
	if len(records) != 1 || records[0].MD5 != "old" || records[0].MayBePurged {
		t.Errorf("records = %+v, want one that keeps the old content", records)
	}
}
