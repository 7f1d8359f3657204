package persistence

import (
	"encoding/json"
	"strings"
)

const opImportHistory opCode = 225

// ArrivalNote begins the note of a write that a move or a replication makes. The name of the
// other server follows.
const ArrivalNote = "from "

// arrivalID stands for that note in a history without ext_info. It is in the column id of the
// insert's row, where Nacos writes 0, so it needs no table of Pharos and is stored, backed up and
// pruned with the row. No config has such an id, and JavaScript still holds it exactly.
const arrivalID = 1<<53 - 1

// Arrived reports whether a move or a replication has written the row.
func (h *History) Arrived() bool { return notesArrival(h.ExtInfo) }

func notesArrival(info *string) bool {
	var ext struct{ Note string }
	_ = json.Unmarshal([]byte(deref(info)), &ext) // then it has no note
	return strings.HasPrefix(ext.Note, ArrivalNote)
}

// ImportHistory gives a config the history that it had on another server, oldest row first.
// It is refused with ErrExists if the config has history already, so it can be repeated.
type ImportHistory struct {
	ConfigKey

	Rows []History
}

func (ImportHistory) code() opCode { return opImportHistory }

func (o ImportHistory) run(tx *txn) (Result, error) {
	var nid int64
	found, err := tx.one("SELECT nid FROM his_config_info WHERE data_id = ? AND group_id = ? AND tenant_id = ? LIMIT 1",
		[]any{o.DataID, o.Group, tx.lay.tenant(o.Tenant)}, &nid)
	if err != nil || found {
		return Result{}, firstErr(err, ErrExists)
	}
	return moveHistory{ConfigKey: o.ConfigKey, Rows: o.Rows}.run(tx)
}
