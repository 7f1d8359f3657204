package persistence

import "strings"

// sqlStates classifies PostgreSQL SQLSTATE codes. A two-character key covers a whole class of
// codes. The names come from "Appendix A. PostgreSQL Error Codes" in the PostgreSQL manual, which
// is also installed as errcodes.txt.
//
//nolint:gochecknoglobals // a table
var sqlStates = map[string]errorInfo{
	"23505": {class: classDuplicate}, // unique_violation
	"42P07": {class: classDuplicate}, // duplicate_table: a concurrent CREATE TABLE IF NOT EXISTS won the race
	"42710": {class: classDuplicate}, // duplicate_object: a concurrent CREATE TABLE has created the table's row type

	"22":    {class: classBadValue}, // data_exception, such as string_data_right_truncation and character_not_in_repertoire
	"23":    {class: classBadValue}, // integrity_constraint_violation, such as not_null_violation
	"54000": {class: classBadValue}, // program_limit_exceeded: a key is too long for its index

	"42501": {class: classDenied}, // insufficient_privilege

	"42P01": {class: classNoTable}, // undefined_table

	"40001": {class: classConflict}, // serialization_failure
	"40P01": {class: classConflict}, // deadlock_detected
	"55P03": {class: classConflict}, // lock_not_available: lock_timeout has passed
	"0A000": {class: classConflict}, // feature_not_supported: a column's type changed, so the statement must be prepared again

	"25006": {class: classReadOnly, reason: reasonReadOnly}, // read_only_sql_transaction: a standby, or default_transaction_read_only

	"53100": {class: classUnavailable, reason: reasonDiskFull},  // disk_full
	"53300": {class: classUnavailable, reason: reasonConnLimit}, // too_many_connections
	"26000": {class: classUnavailable, reason: reasonPooler},    // invalid_sql_statement_name
	"42P05": {class: classUnavailable, reason: reasonPooler},    // duplicate_prepared_statement

	"28P01": {class: classMisconfigured, reason: reasonLogin},                                                     // invalid_password
	"28":    {class: classMisconfigured, reason: "authentication failed; check db.user, sslmode and pg_hba.conf"}, // invalid_authorization_specification
	"3D":    {class: classMisconfigured, reason: reasonNoDatabase},                                                // invalid_catalog_name
	"3F":    {class: classMisconfigured, reason: "db.user has no usable schema; check currentSchema in db.url"},   // invalid_schema_name

	"08":    {class: classUnavailable}, // connection_exception: a commit may have happened, so it is not retried
	"40003": {class: classUnavailable}, // statement_completion_unknown: may have committed, so it is not retried
	"25P03": {class: classUnavailable}, // idle_in_transaction_session_timeout
	"25P04": {class: classUnavailable}, // transaction_timeout, since PostgreSQL 17
	"53":    {class: classUnavailable}, // insufficient_resources, such as out_of_memory
	"57":    {class: classUnavailable}, // operator_intervention, such as query_canceled, admin_shutdown and cannot_connect_now
	"58":    {class: classUnavailable}, // system_error, such as io_error
}

const reasonPooler = "the connection pooler does not support prepared statements; add prepareThreshold=0 to db.url"

// lookUpPostgresError describes an error of PostgreSQL or PgBouncer. PgBouncer uses one code for all
// of its own errors.
func lookUpPostgresError(code, message string) errorInfo {
	const protocolViolation = "08P01"
	switch {
	case code != protocolViolation:
	case strings.HasSuffix(message, "authentication failed"):
		return errorInfo{classMisconfigured, reasonLogin}
	case strings.HasPrefix(message, "unsupported startup parameter"):
		return errorInfo{classMisconfigured, "the connection pooler rejects currentSchema and options in db.url; set them with ALTER ROLE instead"}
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
