package persistence

import (
	"encoding/json"
	"strings"

	"github.com/pharos-registry/pharos/persistence/textutil"
)

const opImportHistory opCode = 225

// ArrivalNote is the prefix of the change note on imported configs, which were migrated or
// replicated from another server. The server's name follows it.
const ArrivalNote = "from "

// importedRowID marks an imported config in a history table that has no ext_info column for
// ArrivalNote. It is stored in the id column of the history row that records the insert, where
// Nacos writes 0. The mark thus needs no extra table, and is backed up and purged with the row. No
// config has this ID, and JavaScript can represent it exactly.
const importedRowID = 1<<53 - 1

// Arrived reports whether the row records a migration or replication from another server.
func (h *History) Arrived() bool { return hasArrivalNote(h.ExtInfo) }

func hasArrivalNote(info *string) bool {
	var ext struct{ Note string }
	_ = json.Unmarshal([]byte(textutil.Deref(info)), &ext) // invalid JSON has no note
	return strings.HasPrefix(ext.Note, ArrivalNote)
}

// ImportHistory inserts a config's history from another server. Rows must be oldest first. The op
// fails with ErrExists if the config already has history, so it is safe to retry.
type ImportHistory struct {
	ConfigKey

	Rows []History
}

func (ImportHistory) code() opCode { return opImportHistory }

func (h ImportHistory) run(tx *txn) (Result, error) {
	var nid int64
	cond, args := tx.layout.matchKey("", h.ConfigKey)
	found, err := tx.queryRow("SELECT nid FROM his_config_info WHERE "+cond+" ORDER BY "+tx.layout.withinConfig("nid")+" LIMIT 1", args, &nid)
	if err != nil || found {
		return Result{}, firstErr(err, ErrExists)
	}
	return moveHistory{ConfigKey: h.ConfigKey, Rows: h.Rows}.run(tx)
}
