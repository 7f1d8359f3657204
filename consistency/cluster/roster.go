package cluster

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"time"

	"github.com/pharos-registry/pharos/persistence/atomicfile"
)

// roster records the members that joined or were removed at run time. It is a last-writer-wins map
// keyed by member address. Every ping carries it, so a change spreads to all nodes, and each node
// saves it to a file.
type roster map[string]rosterEntry

type rosterEntry struct {
	Stamp int64  `json:"stamp"`          // time of the change in Unix ms; the latest wins
	Left  bool   `json:"left,omitempty"` // the member was removed
	ID    string `json:"id,omitempty"`
}

// supersedes reports whether e replaces old. On equal stamps, a removal wins, so that all nodes
// converge.
func (e rosterEntry) supersedes(old rosterEntry) bool {
	return e.Stamp > old.Stamp || (e.Stamp == old.Stamp && e.Left && !old.Left)
}

// set records a join or, if removed is true, a removal, with a stamp later than the previous one.
func (r roster) set(addr string, removed bool, id string) {
	r[addr] = rosterEntry{Stamp: max(time.Now().UnixMilli(), r[addr].Stamp+1), Left: removed, ID: id}
}

// merge adopts the newer entries of other, skipping invalid addresses, and reports whether r
// changed. Once r has maxMembers entries, merge ignores new addresses but still updates the
// existing entries.
func (r roster) merge(other roster) (changed bool) {
	for addr, e := range other {
		if _, err := parseAddr(addr, 0); err != nil {
			continue
		}
		if old, ok := r[addr]; (!ok && len(r) < maxMembers && !e.isExpired()) || (ok && e.supersedes(old)) {
			r[addr], changed = e, true
		}
	}
	return changed
}

func loadRoster(path string) (roster, error) {
	r := roster{}
	if path == "" {
		return r, nil
	}
	b, err := os.ReadFile(path) //nolint:gosec // the path is in the configured data directory
	if errors.Is(err, fs.ErrNotExist) {
		return r, nil
	}
	if err == nil {
		err = json.Unmarshal(b, &r)
	}
	if err != nil {
		return nil, fmt.Errorf("failed to read the saved member list %s: %w; restore or delete the file", path, err)
	}
	return r, nil
}

// saveRoster saves r. A stalled disk must not freeze the view, by which requests are routed.
func (m *Membership) saveRoster(r roster) {
	m.saves.Do(time.Second, func() {
		if err := r.save(m.opt.Roster); err != nil {
			m.opt.Logger.Error("failed to save cluster membership", "error", err)
		}
	})
}

func (r roster) save(path string) error {
	if path == "" {
		return nil
	}
	b, err := json.MarshalIndent(r, "", " ")
	if err != nil {
		return err
	}
	return atomicfile.Write(path, b)
}

// Known returns the sorted addresses in the roster file at path, except those of removed members. A
// missing file has no members.
func Known(path string) ([]string, error) {
	r, err := loadRoster(path)
	var out []string
	for addr, e := range r {
		if !e.Left {
			out = append(out, addr)
		}
	}
	slices.Sort(out)
	return out, err
}
