package dbhost

import (
	"database/sql"
	"errors"
	"regexp"

	"github.com/go-sql-driver/mysql"
)

// driverErrors maps MySQL driver errors to messages for the operator.
//
//nolint:gochecknoglobals // a table
var driverErrors = map[error]PublicError{
	mysql.ErrNoTLS:             errNoTLS,
	mysql.ErrCleartextPassword: "the database server requires a cleartext password, which is sent only over TLS; set sslMode=REQUIRED in db.url",
	mysql.ErrUnknownPlugin:     "the db.user account uses an unsupported authentication plugin",
	mysql.ErrOldPassword:       "the db.user account uses the unsupported MySQL 4.0 password format; reset its password on the database server",
}

// mysqlErrors classifies MySQL error numbers. The names come from the MySQL 8.4 Error Message
// Reference (dev.mysql.com/doc/mysql-errors/8.4/en) and the MariaDB Error Codes
// (mariadb.com/kb/en/mariadb-error-codes).
//
//nolint:gochecknoglobals // a table
var mysqlErrors = map[uint16]errorInfo{
	1062: {class: Duplicate}, // ER_DUP_ENTRY
	1586: {class: Duplicate}, // ER_DUP_ENTRY_WITH_KEY_NAME

	1048: {class: BadValue}, // ER_BAD_NULL_ERROR
	1264: {class: BadValue}, // ER_WARN_DATA_OUT_OF_RANGE
	1265: {class: BadValue}, // WARN_DATA_TRUNCATED
	1267: {class: BadValue}, // ER_CANT_AGGREGATE_2COLLATIONS
	1292: {class: BadValue}, // ER_TRUNCATED_WRONG_VALUE
	1364: {class: BadValue}, // ER_NO_DEFAULT_FOR_FIELD
	1366: {class: BadValue}, // ER_TRUNCATED_WRONG_VALUE_FOR_FIELD, also characters that the column's character set lacks
	1406: {class: BadValue}, // ER_DATA_TOO_LONG
	3854: {class: BadValue}, // ER_CANNOT_CONVERT_STRING
	3988: {class: BadValue}, // ER_IMPOSSIBLE_STRING_CONVERSION

	1044: {class: Denied}, // ER_DBACCESS_DENIED_ERROR
	1142: {class: Denied}, // ER_TABLEACCESS_DENIED_ERROR
	1143: {class: Denied}, // ER_COLUMNACCESS_DENIED_ERROR
	1227: {class: Denied}, // ER_SPECIFIC_ACCESS_DENIED_ERROR

	1146: {class: NoTable},  // ER_NO_SUCH_TABLE
	1054: {class: NoColumn}, // ER_BAD_FIELD_ERROR

	1153: {class: TooLarge}, // ER_NET_PACKET_TOO_LARGE

	1020: {class: Conflict},                                // ER_CHECKREAD; MariaDB, innodb_snapshot_isolation: "treated in the same way as a deadlock", on by default from 11.6.2
	1205: {class: Conflict},                                // ER_LOCK_WAIT_TIMEOUT: "try restarting transaction"
	1213: {class: Conflict},                                // ER_LOCK_DEADLOCK; Galera: also a conflict with another node, at the commit too (galeracluster.com, "Deadlock found")
	1412: {class: Conflict},                                // ER_TABLE_DEF_CHANGED: a table was rebuilt after the transaction began
	1614: {class: Conflict},                                // ER_XA_RBDEADLOCK
	1637: {class: Conflict},                                // ER_TOO_MANY_CONCURRENT_TRXS
	3058: {class: Conflict},                                // ER_USER_LOCK_DEADLOCK
	3101: {class: Conflict},                                // ER_TRANSACTION_ROLLBACK_DURING_COMMIT; Group Replication: two members changed the same rows
	3572: {class: Conflict},                                // ER_LOCK_NOWAIT
	1180: {class: Conflict, reason: reasonClusterRejected}, // ER_ERROR_DURING_COMMIT; Galera: the node left its cluster during the commit
	3100: {class: Conflict, reason: reasonClusterRejected}, // ER_RUN_HOOK_ERROR; Group Replication: the member is leaving, or group_replication_transaction_size_limit is exceeded

	errorPinned: {class: Conflict, reason: "ProxySQL has pinned the connection to another host group; remove sessionVariables from db.url, or route all statements to the primary"},

	1290: {class: ReadOnly, reason: reasonReadOnly}, // ER_OPTION_PREVENTS_STATEMENT: --read-only, --super-read-only; Aurora during fail-over (go-sql-driver, rejectReadOnly)
	1792: {class: ReadOnly, reason: reasonReadOnly}, // ER_CANT_EXECUTE_IN_READ_ONLY_TRANSACTION
	1836: {class: ReadOnly, reason: reasonReadOnly}, // ER_READ_ONLY_MODE: innodb_read_only
	1874: {class: ReadOnly, reason: reasonReadOnly}, // ER_INNODB_READ_ONLY

	errorTableReadOnly: {class: ReadOnly, reason: reasonReadOnly},
	1881:               {class: Unavailable, reason: "the database server is read-only while innodb_force_recovery is set"}, // ER_INNODB_FORCED_RECOVERY

	3:    {class: Unavailable, reason: reasonDiskFull}, // EE_WRITE
	28:   {class: Unavailable, reason: reasonDiskFull}, // ENOSPC of the server's system
	1021: {class: Unavailable, reason: reasonDiskFull}, // ER_DISK_FULL
	1026: {class: Unavailable, reason: reasonDiskFull}, // ER_ERROR_ON_WRITE
	1030: {class: Unavailable, reason: reasonDiskFull}, // ER_GET_ERRNO: an error of the storage engine, mostly 28
	1114: {class: Unavailable, reason: reasonDiskFull}, // ER_RECORD_FILE_FULL

	1040: {class: Unavailable, reason: reasonConnLimit}, // ER_CON_COUNT_ERROR
	1203: {class: Unavailable, reason: reasonConnLimit}, // ER_TOO_MANY_USER_CONNECTIONS
	1226: {class: Unavailable, reason: reasonConnLimit}, // ER_USER_LIMIT_REACHED

	1045: {class: Misconfigured, reason: reasonLogin},                                                                  // ER_ACCESS_DENIED_ERROR
	1049: {class: Misconfigured, reason: reasonNoDatabase},                                                             // ER_BAD_DB_ERROR
	1698: {class: Misconfigured, reason: reasonLogin},                                                                  // ER_ACCESS_DENIED_NO_PASSWORD_ERROR
	1820: {class: Misconfigured, reason: "the db.user account's password has expired"},                                 // ER_MUST_CHANGE_PASSWORD
	1862: {class: Misconfigured, reason: "the db.user account's password has expired"},                                 // ER_MUST_CHANGE_PASSWORD_LOGIN
	3118: {class: Misconfigured, reason: "the db.user account is locked"},                                              // ER_ACCOUNT_HAS_BEEN_LOCKED
	4151: {class: Misconfigured, reason: "the db.user account is locked"},                                              // ER_ACCOUNT_HAS_BEEN_LOCKED of MariaDB
	1129: {class: Unavailable, reason: "the database server has blocked this host; run FLUSH HOSTS"},                   // ER_HOST_IS_BLOCKED
	1130: {class: Misconfigured, reason: "the database server does not allow connections from this host"},              // ER_HOST_NOT_PRIVILEGED
	3159: {class: Misconfigured, reason: "the database server requires TLS; set sslMode=REQUIRED in db.url"},           // ER_SECURE_TRANSPORT_REQUIRED
	1047: {class: Unavailable, reason: "the database server has lost quorum or is still syncing with its cluster"},     // ER_UNKNOWN_COM_ERROR; Galera: "WSREP has not yet prepared node for application use"
	3098: {class: Unavailable, reason: "a table does not meet a Group Replication requirement, such as a primary key"}, // ER_BEFORE_DML_VALIDATION_ERROR

	1053: {class: Unavailable}, // ER_SERVER_SHUTDOWN
	1152: {class: Unavailable}, // ER_ABORTING_CONNECTION
	1158: {class: Unavailable}, // ER_NET_READ_ERROR
	1159: {class: Unavailable}, // ER_NET_READ_INTERRUPTED
	1160: {class: Unavailable}, // ER_NET_ERROR_ON_WRITE
	1161: {class: Unavailable}, // ER_NET_WRITE_INTERRUPTED
	1184: {class: Unavailable}, // ER_NEW_ABORTING_CONNECTION
	1317: {class: Unavailable}, // ER_QUERY_INTERRUPTED
	1927: {class: Unavailable}, // ER_CONNECTION_KILLED of MariaDB
	1969: {class: Unavailable}, // ER_STATEMENT_TIMEOUT of MariaDB
	3024: {class: Unavailable}, // ER_QUERY_TIMEOUT
	3169: {class: Unavailable}, // ER_SESSION_WAS_KILLED
	4031: {class: Unavailable}, // ER_CLIENT_INTERACTION_TIMEOUT
}

// errorTableReadOnly is ER_OPEN_AS_READONLY. MariaDB returns it with innodb_read_only, and MySQL with an
// innodb_force_recovery of 4 or more, which leaves all read-only variables off.
const errorTableReadOnly = 1036

// engineReadOnly matches HA_ERR_TABLE_READONLY in an error that quotes the storage engine's code.
var engineReadOnly = regexp.MustCompile(`(?:errno:|error) 165\b`)

// lookUpMySQLError describes a server error. With innodb_read_only, MySQL fails a write with
// ER_CANT_LOCK, and MariaDB fails CREATE TABLE with ER_CANT_CREATE_TABLE. Both have other causes too.
func lookUpMySQLError(m *mysql.MySQLError) errorInfo {
	const cannotCreateTable, cannotLock, engineError = 1005, 1015, 1030
	if n := m.Number; (n == cannotCreateTable || n == cannotLock || n == engineError) && engineReadOnly.MatchString(m.Message) {
		return mysqlErrors[errorTableReadOnly]
	}
	return mysqlErrors[m.Number]
}

// isolationFallback chooses the isolation level for the next attempt at a transaction. With
// innodb_snapshot_isolation, MariaDB aborts a transaction that locks any row changed since it
// began, even an adjacent row, so a writer can lose every attempt. Under READ COMMITTED, the writer
// waits for the lock instead.
type isolationFallback struct {
	next        sql.IsolationLevel
	unsupported bool
}

// classify returns the class of an attempt's error, and updates the level for the next attempt.
func (i *isolationFallback) classify(err error) Class {
	const checkRead, statementBinlog = 1020, 1665 // ER_CHECKREAD, ER_BINLOG_STMT_MODE_AND_ROW_ENGINE
	switch m, ok := errors.AsType[*mysql.MySQLError](err); {
	case ok && m.Number == checkRead && !i.unsupported:
		i.next = sql.LevelReadCommitted
	case ok && m.Number == statementBinlog && i.next == sql.LevelReadCommitted:
		*i = isolationFallback{unsupported: true}
		return Conflict
	}
	return ClassOf(err)
}
