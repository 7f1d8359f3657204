package doctor

// databaseChecks has the checks for features that an external database or its proxy lacks.
//
//nolint:gochecknoglobals // read-only table
var databaseChecks = [...]Check{
	{
		"history_ids_unordered", Warn, "The database does not allocate config history IDs in order, so Pharos orders the history by time. A wrong clock or time zone can now make a rollback, an undo or a point-in-time restore select the wrong version.",
		"Keep the clocks synchronized. On TiDB, his_config_info needs AUTO_ID_CACHE 1, which cannot be added to an existing table: restore a new backup into an empty database, where Pharos creates the table with that option.",
		"Each server of a distributed database, such as TiDB, takes its own block of auto-increment IDs.",
	},
	{
		"no_transaction_timeout", Warn, "The database or its proxy does not support the session variables that limit idle transactions. If a node loses power during a write, its row locks block other writes until the database closes the connection.",
		"Limit idle transactions in the database or the proxy, such as with mysql-max_transaction_idle_time in ProxySQL. Alternatively, route all statements of db.user to the primary, and restart the nodes.",
		"The session variables for transaction timeouts were rejected, or made ProxySQL reject a later statement with error 9006.",
	},
	{
		"no_schema_lock", Note, "The database rejects GET_LOCK, so Pharos created its tables without a lock. Nothing prevents two restores into this database from running at the same time.",
		"Run one `pharos storage restore` at a time, and start the nodes after it has finished.",
		"The database rejected `GET_LOCK` when this node created the tables, as Percona XtraDB Cluster does in strict mode.",
	},
	{
		"no_read_only_transactions", Note, "The database rejects read-only transactions, so backups use an ordinary transaction. They are still consistent, but the database does not enforce that a backup only reads.",
		"No action is required.",
		"The database rejected `START TRANSACTION READ ONLY` during this node's last backup, as TiDB does by default.",
	},
}
