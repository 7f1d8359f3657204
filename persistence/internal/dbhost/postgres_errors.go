package dbhost

import "strings"

// sqlStates classifies PostgreSQL SQLSTATE codes. A two-character key covers a whole class of
// codes. The names come from "Appendix A. PostgreSQL Error Codes" in the PostgreSQL manual, which
// is also installed as errcodes.txt.
//
//nolint:gochecknoglobals // a table
var sqlStates = map[string]errorInfo{
	"23505": {class: Duplicate}, // unique_violation
	"42P07": {class: Duplicate}, // duplicate_table: a concurrent CREATE TABLE IF NOT EXISTS won the race
	"42710": {class: Duplicate}, // duplicate_object: a concurrent CREATE TABLE has created the table's row type

	"22":    {class: BadValue}, // data_exception, such as string_data_right_truncation and character_not_in_repertoire
	"23":    {class: BadValue}, // integrity_constraint_violation, such as not_null_violation
	"54000": {class: BadValue}, // program_limit_exceeded: a key is too long for its index

	"42501": {class: Denied}, // insufficient_privilege

	"42P01": {class: NoTable},  // undefined_table
	"42703": {class: NoColumn}, // undefined_column

	"40001": {class: Conflict}, // serialization_failure
	"40P01": {class: Conflict}, // deadlock_detected
	"55P03": {class: Conflict}, // lock_not_available: lock_timeout has passed
	"0A000": {class: Conflict}, // feature_not_supported: a column's type changed, so the statement must be prepared again

	"25006": {class: ReadOnly, reason: reasonReadOnly}, // read_only_sql_transaction: a standby, or default_transaction_read_only

	"53100": {class: Unavailable, reason: reasonDiskFull},  // disk_full
	"53300": {class: Unavailable, reason: reasonConnLimit}, // too_many_connections
	"26000": {class: Unavailable, reason: reasonPooler},    // invalid_sql_statement_name
	"42P05": {class: Unavailable, reason: reasonPooler},    // duplicate_prepared_statement

	"28P01": {class: Misconfigured, reason: reasonLogin},                                                     // invalid_password
	"28":    {class: Misconfigured, reason: "authentication failed; check db.user, sslmode and pg_hba.conf"}, // invalid_authorization_specification
	"3D":    {class: Misconfigured, reason: reasonNoDatabase},                                                // invalid_catalog_name
	"3F":    {class: Misconfigured, reason: "db.user has no usable schema; check currentSchema in db.url"},   // invalid_schema_name

	"08":    {class: Unavailable}, // connection_exception: a commit may have happened, so it is not retried
	"40003": {class: Unavailable}, // statement_completion_unknown: may have committed, so it is not retried
	"25P03": {class: Unavailable}, // idle_in_transaction_session_timeout
	"25P04": {class: Unavailable}, // transaction_timeout, since PostgreSQL 17
	"53":    {class: Unavailable}, // insufficient_resources, such as out_of_memory
	"57":    {class: Unavailable}, // operator_intervention, such as query_canceled, admin_shutdown and cannot_connect_now
	"58":    {class: Unavailable}, // system_error, such as io_error
}

const reasonPooler = "the connection pooler does not support prepared statements; add prepareThreshold=0 to db.url"

// lookUpPostgresError describes an error of PostgreSQL or PgBouncer. PgBouncer uses one code for all
// of its own errors.
func lookUpPostgresError(code, message string) errorInfo {
	const protocolViolation = "08P01"
	switch {
	case code != protocolViolation:
	case strings.HasSuffix(message, "authentication failed"):
		return errorInfo{Misconfigured, reasonLogin}
	case strings.HasPrefix(message, "unsupported startup parameter"):
		return errorInfo{Misconfigured, "the connection pooler rejects currentSchema and options in db.url; set them with ALTER ROLE instead"}
	}
	return lookUpSQLState(code)
}

// lookUpSQLState describes an SQLSTATE code, falling back to its two-character class.
func lookUpSQLState(code string) errorInfo {
	if known, ok := sqlStates[code]; ok {
		return known
	}
	return sqlStates[code[:min(2, len(code))]]
}
