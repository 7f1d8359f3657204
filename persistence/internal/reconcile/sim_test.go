package reconcile

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"math"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/pharos-registry/pharos/test/support/schedule"
)

const (
	beta          = "beta"
	simulatedHold = 5 * time.Minute
)

// TestSchedules runs three trackers on one database.
func TestSchedules(t *testing.T) {
	t.Parallel()
	t.Run("races", testRaceSchedules)
	t.Run("holds", testHoldSchedules)
}

// testRaceSchedules interleaves writes, SQL and failures. Every version that stops being served must be
// in the history, all nodes must converge, and servers alone must cause no record.
func testRaceSchedules(t *testing.T) {
	regressions := []uint64{
		100311,     // a restore removes a publish before its node has read the history row, and the node restarts
		3315312923, // after a restore, a new history row has the ID and the time of the last row that a node has read
	}
	schedule.EachCheap(t, 200, func(t *testing.T, seed uint64) {
		t.Helper()
		s := &simulation{}
		if err := s.run(t.Context(), seed); err != nil {
			t.Fatalf("%s%v", &s.trace, err)
		}
	}, regressions...)
}

func TestSeedReplaysExactly(t *testing.T) {
	t.Parallel()
	for seed := range uint64(40) {
		var a, b simulation
		if err := errors.Join(a.run(t.Context(), seed), b.run(t.Context(), seed)); err != nil || a.trace.String() != b.trace.String() {
			t.Fatalf("seed %d: %v\n%s\nreplay:\n%s", seed, err, &a.trace, &b.trace)
		}
	}
}

func TestSimulationFindsABrokenRule(t *testing.T) {
	t.Parallel()
	for seed := range uint64(1000) {
		if errors.Is((&simulation{trustsReports: true}).run(t.Context(), seed), errLost) {
			return
		}
	}
	t.Fatal("nodes trusted reports without checking the history, but no seed lost content")
}

var errLost = errors.New("a served version is not in the history")

type revision struct {
	key             Key
	canary, content string
}

// simulation runs tasks as coroutines, one at a time, so its seed fixes every order.
type simulation struct {
	trustsReports bool // breaks rule 2
	holdTime      time.Duration

	rand  *rand.Rand
	now   time.Time
	trace strings.Builder
	steps int
	spawn func(func(context.Context))
	yield func() // suspends the running task
	tasks []func() (struct{}, bool)

	db, dump *memoryDB
	keys     []Key
	nodes    [3]*process
	contents int

	hasFaults, isLoading bool

	retired []revision        // no longer served by some node
	erased  map[revision]bool // was in the history until a DBA removed the row
	purged  map[Key]bool

	violation error // the first broken rule that a check during the run has found
}

func wholeSeconds(t time.Time) int64 { return t.Truncate(time.Second).UnixMilli() }

func (s *simulation) oneIn(n int) bool { return s.rand.IntN(n) == 0 }

func (s *simulation) logf(format string, args ...any) {
	fmt.Fprintf(&s.trace, "%d %v: %s\n", s.steps, s.now.Sub(start), fmt.Sprintf(format, args...))
}

// advance resumes random tasks up to limit times.
func (s *simulation) advance(limit int) {
	for ; limit > 0 && len(s.tasks) > 0; limit-- {
		s.steps++
		i := s.rand.IntN(len(s.tasks))
		if _, running := s.tasks[i](); !running {
			s.tasks = slices.Delete(s.tasks, i, i+1)
		}
	}
}

// settle lets every node work without faults, with the given pause between rounds.
func (s *simulation) settle(rounds int, pause time.Duration) {
	s.hasFaults = false
	for range rounds {
		for _, p := range s.nodes {
			if p.isKilled {
				s.start(p.number, p.disk)
			}
			p.Schedule(CompareAll)
			p.tick()
		}
		s.advance(math.MaxInt)
		s.now = s.now.Add(pause)
	}
	s.hasFaults = true
}

// prepare creates an empty database, and no nodes.
func (s *simulation) prepare(ctx context.Context, seed uint64, holdTime time.Duration) {
	s.holdTime = holdTime
	s.rand, s.now, s.db = rand.New(rand.NewPCG(seed, 0)), start, &memoryDB{configs: map[Key]Version{}}
	s.erased, s.purged = map[revision]bool{}, map[Key]bool{}
	s.spawn = func(fn func(context.Context)) {
		next, _ := iter.Pull(func(yield func(struct{}) bool) { // every task runs to its end
			s.yield = func() {
				own := s.yield
				yield(struct{}{})
				s.yield = own
			}
			fn(ctx)
		})
		s.tasks = append(s.tasks, next)
	}
}

func (s *simulation) run(ctx context.Context, seed uint64) error {
	s.prepare(ctx, seed, simulatedHold)
	for i := range holdThreshold + 6 {
		s.keys = append(s.keys, key(i))
		if i%5 != 0 {
			s.db.write(key(i), "", "initial", hourAgo+int64(i)*1000)
		}
	}
	for i := range s.nodes {
		s.start(i, &disk{configs: map[Key]Version{}})
	}
	s.settle(2, 0)

	events := slices.Repeat([]func(){s.write, s.write, s.write, s.tick, s.tick}, 2)
	events = append(events, s.writeByNacos, s.restart, s.scan)
	hasSQL := seed%4 != 0
	if hasSQL {
		events = append(events, s.edit, s.edit, s.edit, s.edit, s.move, s.exchange, s.adoptNewer)
	}
	events = append(events, [][]func(){{s.cleanUp}, {s.purge}, {s.deleteAll, s.accept}, {s.restore, s.accept}}[seed%4]...)
	for range 60 {
		events[s.rand.IntN(len(events))]()
		s.advance(s.rand.IntN(20))
		s.now = s.now.Add(time.Duration(s.rand.IntN(400)) * time.Millisecond)
	}
	s.settle(3, time.Second)
	s.settle(8, simulatedHold/2)
	return cmp.Or(s.violation, s.verify(hasSQL))
}

func (s *simulation) verify(hasSQL bool) error {
	for _, r := range s.db.history {
		if r.Direct && !hasSQL {
			return fmt.Errorf("false record %v", r)
		}
	}
	for _, v := range s.retired {
		has := func(r historyRow) bool { return r.Op != Insert && v == revision{r.key, r.Canary, r.MD5} }
		if v.content != "" && !s.erased[v] && !s.purged[v.key] && !slices.ContainsFunc(s.db.history, has) {
			return fmt.Errorf("%w: %v", errLost, v)
		}
	}
	for _, p := range s.nodes {
		for _, k := range s.keys {
			if !p.clients[k].sameContent(s.db.configs[k]) {
				return fmt.Errorf("node %d serves %v as %v, want %v", p.number, k, p.clients[k], s.db.configs[k])
			}
		}
	}
	return nil
}

func (s *simulation) anyNode() *process { return s.nodes[s.rand.IntN(len(s.nodes))] }

// anyKey prefers a few configs, so that changes collide.
func (s *simulation) anyKey() Key {
	if s.oneIn(6) {
		return s.keys[s.rand.IntN(len(s.keys))]
	}
	return s.keys[s.rand.IntN(3)]
}

func (s *simulation) anyRevision() revision {
	s.contents++
	r := revision{key: s.anyKey(), content: "v" + strconv.Itoa(s.contents)}
	if s.oneIn(5) {
		r.canary = beta
	}
	if s.oneIn(3) {
		r.content = []string{"", "initial"}[s.rand.IntN(2)]
	}
	return r
}

func (s *simulation) tick()   { s.anyNode().tick() }
func (s *simulation) scan()   { s.anyNode().Schedule(CompareAll) }
func (s *simulation) accept() { s.anyNode().tracker.Accept() }

func (s *simulation) write() {
	s.spawn(func(ctx context.Context) { s.anyNode().write(ctx, s.anyRevision()) })
}

// adoptNewer does what a node does while it cannot reach the database. After a crash, that can add a duplicate record.
func (s *simulation) adoptNewer() {
	if p, peer := s.anyNode(), s.anyNode(); p != peer {
		s.spawn(func(ctx context.Context) { _ = p.tracker.AdoptNewer(ctx, peer) })
	}
}

func (s *simulation) exchange() {
	if p, peer := s.anyNode(), s.anyNode(); p != peer && p.tracker.IsFilled() {
		s.spawn(func(ctx context.Context) {
			known := peer.tracker.state.Decisions
			if p.tracker.Exchange(ctx, peer, s.oneIn(2)) == nil && !p.isKilled {
				s.violation = cmp.Or(s.violation, checkAfterExchange(p, known))
			}
		})
	}
}

// checkAfterExchange checks the rules that hold even if other work ran during an exchange. known has
// the peer's decisions from before the exchange. testHoldSchedules checks the remaining rules.
func checkAfterExchange(p *process, known Decisions) error {
	if own := p.tracker.state.Decisions; own.Merge(known) {
		return fmt.Errorf("node %d has ignored its peer's decisions %v", p.number, known)
	}
	for _, k := range p.tracker.Missing().Configs {
		if held, served := p.tracker.Served(k), p.clients[k]; !served.HasMain || served.MD5 != held.MD5 {
			return fmt.Errorf("node %d holds %v as %v, but its clients have %v", p.number, k, held, served)
		}
	}
	return nil
}

func (s *simulation) restart() {
	p := s.anyNode()
	s.logf("node %d is killed", p.number)
	p.isKilled = true
	if !s.oneIn(3) {
		s.logf("node %d starts", p.number)
		s.start(p.number, p.disk)
		s.nodes[p.number].tick()
	}
}

func (s *simulation) writeByNacos() {
	if r := s.anyRevision(); !s.isLoading && (r.content != "" || s.db.configs[r.key].md5Of(r.canary) != "") {
		s.logf("Nacos writes %v in row %v", r, s.db.write(r.key, r.canary, r.content, wholeSeconds(s.now)))
	}
}

// edit inserts, updates or deletes with SQL, and may leave the modification time unchanged.
func (s *simulation) edit() {
	r, at := s.anyRevision(), wholeSeconds(s.now)
	if s.oneIn(2) {
		at = cmp.Or(s.db.configs[r.key].Modified, at)
	}
	s.logf("SQL sets %v", r)
	s.db.set(r.key, r.canary, r.content, at)
}

func (s *simulation) move() {
	if from, to := s.anyKey(), s.anyKey(); s.db.configs[from].HasMain && !s.db.configs[to].Exists() {
		s.logf("SQL moves %v to %v", from, to)
		s.db.put(to, s.db.configs[from])
		s.db.put(from, Version{})
	}
}

func (s *simulation) deleteAll() {
	s.logf("SQL deletes all configs")
	s.db.configs = map[Key]Version{}
}

func (s *simulation) deleteHistory(match func(historyRow) bool) {
	s.db.history = slices.DeleteFunc(slices.Clone(s.db.history), func(r historyRow) bool {
		if match(r) && r.Op != Insert {
			s.erased[revision{r.key, r.Canary, r.MD5}] = true
		}
		return match(r)
	})
}

// cleanUp deletes the history that every node has read.
func (s *simulation) cleanUp() {
	last := s.db.lastNID
	for _, p := range s.nodes {
		last = min(last, p.checkpoint.Memory.Position.End.NID)
		for _, r := range p.unsent { // the node has yet to look for this content
			last = min(last, r.Position.End.NID)
		}
	}
	s.logf("the history is deleted up to row %d", last)
	s.deleteHistory(func(r historyRow) bool { return r.NID <= last && !r.Direct })
}

func (s *simulation) purge() {
	k := s.keys[2]
	s.logf("SQL purges %v", k)
	s.purged[k] = true
	s.deleteHistory(func(r historyRow) bool { return r.key == k })
	s.db.put(k, Version{})
}

// restore takes a dump, or loads it one table after another.
func (s *simulation) restore() {
	d := s.dump
	if d == nil && !s.isLoading {
		s.logf("dump")
		s.dump = s.db.clone()
	}
	if d == nil || s.isLoading {
		return
	}
	s.isLoading, s.dump = true, nil
	for _, p := range s.nodes {
		p.seesDump = true
	}
	s.spawn(func(context.Context) {
		for i, step := range []func(){
			func() { s.db.configs = map[Key]Version{} },
			func() { s.db.configs, s.db.lastID = d.configs, d.lastID },
			func() { s.deleteHistory(func(historyRow) bool { return true }) },
			func() { s.db.history, s.db.lastNID = d.history, d.lastNID },
		} {
			s.logf("load, step %d", i)
			for step(); !s.oneIn(4); {
				s.yield()
			}
		}
		s.isLoading = false
		for _, p := range s.nodes {
			p.seesDump = false
			p.tracker.Reconnected()
		}
	})
}
