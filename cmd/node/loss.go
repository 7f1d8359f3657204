package node

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/pharos-registry/pharos/persistence"
)

const (
	// lossFile is in the data directory while kinds of data that were lost have not come back.
	// It has one on each line.
	lossFile = "lost.txt"

	inventoryEvery = time.Second
)

func lossPath(n *Node) string { return filepath.Join(n.set.Data.Dir, lossFile) }

// inventory notes in the MySQL which kinds of data only the data directory has, so that a server
// which takes this one's place with an empty directory can say what is lost.
type inventory struct {
	n       *Node
	place   string // tells this server from others on the same MySQL
	changed atomic.Bool
	read    bool     // the note of the last run was judged
	noted   []string // what the MySQL has
}

func (n *Node) openLoss() {
	host, _ := os.Hostname() // without it, port and directory tell the servers apart
	dir, _ := filepath.Abs(n.set.Data.Dir)
	v := &inventory{n: n, place: host + " " + strconv.Itoa(n.set.Server.Port) + " " + dir}
	v.changed.Store(true)
	n.db.Observe(func(persistence.Op, persistence.Result) { v.changed.Store(true) })
	n.db.ObserveRestore(func() { v.changed.Store(true) })
	n.loops = append(n.loops, v.run)
}

func (v *inventory) run(ctx context.Context) error {
	tick := time.NewTicker(inventoryEvery)
	defer tick.Stop()
	for {
		v.look(ctx)
		select {
		case <-tick.C:
		case <-ctx.Done():
			last, cancel := context.WithTimeout(context.WithoutCancel(ctx), inventoryEvery)
			v.look(last)
			cancel()
			return nil
		}
	}
}

func (v *inventory) look(ctx context.Context) {
	if v.n.raft != nil && !v.n.founded.Load() || !v.changed.Swap(false) {
		return
	}
	if err := v.note(ctx); err != nil && !errors.Is(err, persistence.ErrUnsupported) {
		v.n.log.Debug("what the data directory holds is noted in the MySQL later", "err", err)
		v.changed.Store(true)
	}
}

func (v *inventory) note(ctx context.Context) (err error) {
	n := v.n
	var now persistence.Inventory
	if now.Kinds, err = n.db.Kinds(ctx); err != nil {
		return err
	}
	if n.raft != nil {
		now.Index = n.raft.Applied()
	}
	if !v.read {
		if err := v.judge(ctx, now); err != nil {
			return err
		}
	}
	if slices.Equal(now.Kinds, v.noted) {
		return nil
	}
	if exists(lossPath(n)) { // what has come back is not lost if it is deleted later
		if err := n.saveLost(n.lost(ctx)); err != nil {
			return err
		}
	}
	if err = n.rows.SetInventory(ctx, v.place, now); err == nil {
		v.noted = now.Kinds
	}
	return err
}

// judge compares the node with its last run. Data is lost if the directory or the log is a new
// one, and nothing came from other nodes or a backup. Services do not count, as clients register
// them again by themselves.
func (v *inventory) judge(ctx context.Context, now persistence.Inventory) error {
	n := v.n
	was, err := n.rows.Inventory(ctx, v.place)
	if err != nil {
		return err
	}
	anew := now.Index < was.Index || was.Index == 0 && !n.used
	if anew && !slices.ContainsFunc(now.Kinds, func(k string) bool { return k != "services" && k != "persistent instances" }) {
		if err := n.saveLost(without(was.Kinds, now.Kinds)); err != nil {
			return err
		}
	}
	if lost := n.lost(ctx); len(lost) > 0 {
		n.log.Error("this server began with an empty data directory, and has lost what the MySQL does not hold: "+
			"restore a backup with \"pharos restore BACKUP --keep-mysql\", or set it up again; to go on without it, delete the file",
			"lost", strings.Join(lost, ", "), "file", lossPath(n))
	}
	v.read, v.noted = true, was.Kinds
	return nil
}

func without(kinds, others []string) []string {
	return slices.DeleteFunc(slices.Clone(kinds), func(k string) bool { return slices.Contains(others, k) })
}

func (n *Node) saveLost(kinds []string) error {
	if len(kinds) == 0 {
		return os.RemoveAll(lossPath(n))
	}
	return writeSynced(lossPath(n), strings.Join(kinds, "\n")+"\n")
}

// lost names the kinds of data that were lost with a directory, and of which there is none yet.
func (n *Node) lost(ctx context.Context) []string {
	text, err := os.ReadFile(lossPath(n))
	if err != nil {
		return nil
	}
	has, _ := n.db.Kinds(ctx) // if it cannot be read, nothing counts as back
	return without(strings.FieldsFunc(string(text), func(r rune) bool { return r == '\n' }), has)
}
