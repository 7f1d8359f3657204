package reconcile

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"strconv"
	"testing"
	"time"

	"github.com/pharos-registry/pharos/test/support/schedule"
)

const (
	// singleConfigs is the number of configs that change one at a time. The others form a block that
	// is large enough to start a hold.
	singleConfigs = 3
	// witness is the node that never stops, and therefore sees every deletion.
	witness = 0
)

// testHoldSchedules checks rule 5 against a model of what the cluster should serve. Events run one
// at a time, because the model needs their order. Nodes disagree after one has been stopped, has lost
// its local copy, or has missed an operator's decision. The rules for each exchange are:
//
//   - A node that agrees with the model still does afterward, whatever its peer holds.
//   - A node that serves an older version than its peer holds, or none, adopts the peer's version.
//   - A node that asks the witness, or the node that has ended the hold, agrees with the model.
func testHoldSchedules(t *testing.T) {
	regressions := []uint64{
		108, // a node without a local copy joins a hold after the history was emptied and written to
	}
	schedule.EachCheap(t, 50, func(t *testing.T, seed uint64) {
		t.Helper()
		s := &holdSimulation{held: map[Key]string{}}
		if err := s.run(t.Context(), seed); err != nil {
			t.Fatalf("%s%v", &s.trace, err)
		}
	}, regressions...)
}

type holdSimulation struct {
	simulation

	held map[Key]string // the model: the content that the cluster should serve without a row
}

func (s *holdSimulation) run(ctx context.Context, seed uint64) error {
	s.prepare(ctx, seed, 24*time.Hour)
	for i := range singleConfigs + holdThreshold {
		s.keys = append(s.keys, key(i))
		s.db.write(key(i), "", s.newContent(), hourAgo)
	}
	for i := range s.nodes {
		s.start(i, &disk{configs: map[Key]Version{}})
	}
	s.catchUp()
	s.now = s.now.Add(time.Hour)
	events := []func(){
		s.publish, s.loseOne, s.loseBlock, s.loseBlock, s.deleteBlock, s.writeBlock, s.writeBlock, s.writeBlock,
		s.truncateHistory, s.truncateHistory, s.stopOrStart, s.stopOrStart, s.stopOrStart, s.acceptLoss, s.expire,
	}
	for i := 0; i < 25 && s.violation == nil; i++ {
		events[s.rand.IntN(len(events))]()
		s.catchUp()
		for _, p := range s.running() {
			s.expect(p, "a poll", s.keys)
		}
		s.exchangeAndCheck(s.anyRunning(), s.anyRunning())
	}
	return s.violation
}

func (s *holdSimulation) block() []Key { return s.keys[singleConfigs:] }

func (s *holdSimulation) hasBlock() bool { return s.db.configs[s.block()[0]].HasMain }

func (s *holdSimulation) newContent() string {
	s.contents++
	return "v" + strconv.Itoa(s.contents)
}

func (s *holdSimulation) running() (nodes []*process) {
	for _, p := range s.nodes {
		if !p.isKilled {
			nodes = append(nodes, p)
		}
	}
	return nodes
}

func (s *holdSimulation) anyRunning() *process {
	nodes := s.running()
	return nodes[s.rand.IntN(len(nodes))]
}

// complete runs fn, and all work that it causes, to the end.
func (s *holdSimulation) complete(fn func(context.Context)) {
	s.spawn(fn)
	s.advance(math.MaxInt)
}

// catchUp lets the running nodes read the database until a rewind has settled. They do not exchange holds.
func (s *holdSimulation) catchUp() {
	for range 3 {
		for _, p := range s.running() {
			p.Schedule(CompareAll)
			s.complete(p.poll)
			s.complete(p.runTasks)
		}
		s.now = s.now.Add(settleTime)
	}
}

// agreeing returns the configs that a node serves as the model says.
func (s *holdSimulation) agreeing(p *process) (keys []Key) {
	for _, k := range s.keys {
		if p.clients[k].MD5 == s.want(k) {
			keys = append(keys, k)
		}
	}
	return keys
}

func (s *holdSimulation) want(k Key) string { return cmp.Or(s.db.configs[k].MD5, s.held[k]) }

// expect notes a violation unless a node serves the given configs as the model says.
func (s *holdSimulation) expect(p *process, after string, keys []Key) {
	for _, k := range keys {
		if got := p.clients[k].MD5; got != s.want(k) && s.violation == nil {
			s.violation = fmt.Errorf("after %s at step %d, node %d serves %v as %q, want %q", after, s.steps, p.number, k, got, s.want(k))
		}
	}
}

func (s *holdSimulation) exchangeAndCheck(p, peer *process) {
	if p == peer {
		return
	}
	s.logf("node %d asks node %d", p.number, peer.number)
	keys := s.agreeing(p)
	for _, k := range s.agreeing(peer) {
		if s.held[k] != "" {
			keys = append(keys, k)
		}
	}
	s.complete(func(ctx context.Context) { s.violation = cmp.Or(s.violation, p.tracker.Exchange(ctx, peer, true)) })
	s.expect(p, "an exchange", keys)
}

// publish writes or deletes one config through a node, which ends the hold of that config.
func (s *holdSimulation) publish() {
	r := revision{key: s.keys[s.rand.IntN(singleConfigs)], content: s.newContent()}
	if s.oneIn(5) {
		r.content = ""
	}
	before := s.db
	s.complete(func(ctx context.Context) { s.anyRunning().write(ctx, r) })
	if isCommitted := s.db != before; isCommitted {
		delete(s.held, r.key)
	}
}

// loseOne deletes one config with SQL. The config joins a hold, but does not start one.
func (s *holdSimulation) loseOne() {
	k := s.keys[s.rand.IntN(singleConfigs)]
	isHolding := len(s.held) > 0
	if !s.db.configs[k].HasMain || (!isHolding && len(s.db.configs) == 1) { // losing the last config can start a hold
		return
	}
	s.logf("SQL deletes %v", k)
	if isHolding {
		s.held[k] = s.db.configs[k].MD5
	}
	s.db.put(k, Version{})
}

func (s *holdSimulation) loseBlock() {
	if !s.hasBlock() {
		return
	}
	s.logf("SQL deletes the block")
	for _, k := range s.block() {
		s.held[k] = s.db.configs[k].MD5
		s.db.put(k, Version{})
	}
}

// deleteBlock deletes with history. If that history is truncated, a stopped node mistakes the deletion for a loss.
func (s *holdSimulation) deleteBlock() {
	if !s.hasBlock() {
		return
	}
	s.logf("Nacos deletes the block")
	for _, k := range s.block() {
		s.db.write(k, "", "", wholeSeconds(s.now))
	}
}

// writeBlock updates or creates the block. A creation starts all nodes first, so that each node has
// enough configs to recognize the next loss.
func (s *holdSimulation) writeBlock() {
	if len(s.held) > 0 {
		return
	}
	for _, p := range s.nodes {
		if p.isKilled && !s.hasBlock() {
			s.startAndJoin(p.number, p.disk)
		}
	}
	s.logf("Nacos writes the block")
	for _, k := range s.block() {
		s.db.write(k, "", s.newContent(), wholeSeconds(s.now))
	}
}

func (s *holdSimulation) truncateHistory() {
	s.logf("SQL deletes the history")
	s.deleteHistory(func(historyRow) bool { return true })
}

func (s *holdSimulation) stopOrStart() {
	switch p := s.nodes[witness+1+s.rand.IntN(len(s.nodes)-1)]; {
	case !p.isKilled:
		s.logf("node %d is killed", p.number)
		p.isKilled = true
	case s.oneIn(4):
		s.logf("node %d loses its local copy", p.number)
		s.startAndJoin(p.number, &disk{configs: map[Key]Version{}})
	default:
		s.startAndJoin(p.number, p.disk)
	}
}

// startAndJoin starts a node as package dbsync does: it reads the database, and then asks every peer.
func (s *holdSimulation) startAndJoin(number int, d *disk) {
	s.logf("node %d starts", number)
	s.start(number, d)
	p := s.nodes[number]
	s.complete(p.poll)
	if s.oneIn(2) {
		s.exchangeAndCheck(s.nodes[witness], p)
	}
	peers := s.running()
	for _, i := range s.rand.Perm(len(peers)) {
		s.exchangeAndCheck(p, peers[i])
		if peers[i].number == witness {
			s.expect(p, "an exchange with the witness", s.keys)
		}
	}
}

// acceptLoss ends the hold on one node. The other nodes learn of the decision by asking that node.
func (s *holdSimulation) acceptLoss() {
	decider := s.anyRunning()
	s.logf("node %d accepts the loss", decider.number)
	decider.tracker.Accept()
	s.complete(decider.poll)
	clear(s.held)
	for _, p := range s.running() {
		s.exchangeAndCheck(p, decider)
		s.expect(p, "a decision", s.keys)
	}
}

func (s *holdSimulation) expire() {
	s.logf("the hold expires")
	s.now = s.now.Add(s.holdTime)
	clear(s.held)
}
