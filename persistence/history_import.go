package persistence

const opImportHistory opCode = 225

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
