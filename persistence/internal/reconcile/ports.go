package reconcile

import (
	"context"
	"errors"
	"time"
)

// ErrTooLarge means that configs must be read in smaller batches.
var ErrTooLarge = errors.New("batch is full")

// Content holds the rows of a config. The tracker only passes it on.
type Content any

// RowReader reads the history of configs.
type RowReader interface {
	// Rows returns the rows that follow p, oldest first. With verify, it selects them by time if the
	// row at p is gone, because the table may then have reused IDs.
	Rows(ctx context.Context, keys []Key, p Position, verify bool) (map[Key][]Row, error)
}

// Database reads the primary of the external database.
type Database interface {
	RowReader

	// Snapshot calls read with a context whose reads all see the same state. It may repeat the call.
	Snapshot(ctx context.Context, read func(context.Context) error) error
	// Configs returns an element for each key, or ErrTooLarge.
	Configs(ctx context.Context, keys []Key) ([]Config, error)
	// Digests is like Configs, but reads only enough to compare content.
	Digests(ctx context.Context, keys []Key) (map[Key]Version, error)
	// KeysOf returns the configs that have the given row IDs.
	KeysOf(ctx context.Context, ids []int64) ([]Key, error)
	// CompareNames adds the configs whose rows have appeared or vanished to found.
	CompareNames(ctx context.Context, found Hints) error
	// History describes the history table. Next is needed only with needsNext or a missing anchor.
	History(ctx context.Context, anchor Mark, needsNext bool) (*History, error)
}

// Ledger reads in the transaction that adds records. Only one node at a time has such a transaction.
type Ledger interface {
	RowReader

	// Exist reports which configs have a main version.
	Exist(ctx context.Context, keys []Key) (map[Key]bool, error)
	// HaveHistory reports which configs have any history row.
	HaveHistory(ctx context.Context, keys []Key) (map[Key]bool, error)
}

// Node carries out decisions. Except for Lock, Emit and HeldContent, its methods may be called with the
// tracker's mutex held, and must not block.
type Node interface {
	Now() time.Time
	// Lock blocks the node's writes to a config. A write holds that lock while it waits for the database.
	Lock(k Key) (unlock func())
	// Emit passes a change to the clients.
	Emit(c Change)
	// HeldContent reads a held config from the local copy. It returns nil if that fails.
	HeldContent(ctx context.Context, k Key) Content
	// Store queues a change for the local copy, which first moves the content of c.Records to its
	// outbox. It reports whether the records were accepted.
	Store(c Change) bool
	// StoreTable queues the rows of a table for the local copy. edits, if not nil, lead to them from the
	// previous rows.
	StoreTable(name string, rows [][]string, edits []Edit)
	// Lacks reports whether the local copy needs the whole config.
	Lacks(k Key) bool
	// ParkedID returns the ID of a config while it is held. The database may reuse the former ID.
	ParkedID(k Key) int64
	// Schedule starts a task in the background, and repeats it until it succeeds.
	Schedule(task Task)
}

// Task is background work of a node.
type Task uint8

// The tasks.
const (
	LookAtRequested Task = iota // call [Tracker.LookAtRequested]
	CompareAll                  // look at every config and table that differs
	SendRecords                 // empty the outbox; see [Tracker.Resolve]
	ReopenRecords               // mark the outbox as unsent, because a restore may have removed its records
	SaveCheckpoint              // store the result of [Tracker.Checkpoint]
)

// Change is a change of a served config.
type Change struct {
	Key     Key
	Part    Part
	Content Content // may be nil after a deletion
	Found   bool    // the content is new, and no peer has reported it
	Records []Record

	// Superseded marks a write of this node that a peer's later write has already replaced. Clients must not
	// receive it.
	Superseded bool
}

// Part is the part of a config that changes.
type Part uint8

// The parts.
const (
	Whole Part = iota
	Main
	OneCanary
	Metadata // without Content, the config gets its parked ID
	Nothing  // only records are added
)
