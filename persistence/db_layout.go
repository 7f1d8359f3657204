package persistence

import (
	"strings"
	"time"
)

// layout describes a database's dialect and the schema features that vary between Nacos versions.
type layout struct {
	*dialect

	external bool
	loc      *time.Location // time zone of timestamp columns that store no zone

	// publicTenantID is the tenant_id of the public namespace: "" in Nacos 1 and 2, and "public" in Nacos
	// 3, which also keeps a compatibility row under "".
	publicTenantID string

	hasConfigDataKey  bool // config_info.encrypted_data_key
	hasHistoryDataKey bool // his_config_info.encrypted_data_key
	hasHistoryExt     bool // his_config_info.publish_type, gray_name, ext_info
	hasGray           bool // the table config_info_gray
	hasBeta           bool // the table config_info_beta
	hasBetaDataKey    bool // config_info_beta.encrypted_data_key
	hasTag            bool // the table config_info_tag
	hasAggr           bool // the table config_info_aggr
	hasAIResource     bool // the table ai_resource from Nacos 3.2; earlier 3.x has the 2.5 schema
	hasMaxHistory     bool // the capacity tables have max_history_count, which may lack a default

	absentTables []string // account tables that were missing at connection time

	traits              map[string]tableTraits // by table; nil for SQLite
	hasTenantTimestamps bool                   // tenant_info stores timestamps instead of milliseconds
	srcIPWidth          int                    // width of src_ip if it is below maxAddressLength; otherwise 0
	serials             []serialColumn         // auto-increment columns; only for PostgreSQL

	hash    contentHash // the function with which an external database hashes content
	digests *digestMemo // may be nil

	historyIDs *historyIDs // only for MySQL

	pharosTables *pharosTables // nil for SQLite, which has all Pharos tables
}

// sqliteLayout returns the layout of the embedded schema.
func sqliteLayout() *layout {
	return &layout{dialect: sqliteDialect, hasConfigDataKey: true, hasHistoryDataKey: true, hasHistoryExt: true, hasGray: true, hasAggr: true}
}

// storedTenant converts a namespace ID to its tenant_id value.
func (l *layout) storedTenant(id string) string {
	if id == "" {
		return l.publicTenantID
	}
	return id
}

// namespaceOf converts a tenant_id value to its namespace ID.
func (l *layout) namespaceOf(stored string) string {
	if stored == l.publicTenantID {
		return ""
	}
	return stored
}

// timeValue converts t to a query argument: a timestamp for an external database, or Unix
// milliseconds for SQLite.
func (l *layout) timeValue(t time.Time) any {
	if l.external {
		return t.In(l.loc).Truncate(time.Millisecond)
	}
	return t.UnixMilli()
}

// truncateTime truncates t to the precision of config timestamps: seconds in an external database,
// and milliseconds in SQLite.
func (l *layout) truncateTime(t time.Time) time.Time {
	if l.external {
		return t.Truncate(time.Second)
	}
	return t.Truncate(time.Millisecond)
}

// tenantTimeValue converts t to a query argument for tenant_info.
func (l *layout) tenantTimeValue(t time.Time) any {
	if l.hasTenantTimestamps {
		return l.timeValue(t)
	}
	return t.UnixMilli()
}

// maxAddressLength is the maximum length of a writer's IP address, in characters.
const maxAddressLength = 50

// truncateAddress shortens ip to fit a src_ip column that is too narrow for IPv6, and marks the
// truncation with "...".
func (l *layout) truncateAddress(ip string) string {
	const mark = "..."
	if l.srcIPWidth <= len(mark) || fitsWidth(ip, l.srcIPWidth) {
		return ip
	}
	return string([]rune(ip)[:l.srcIPWidth-len(mark)]) + mark
}

// like returns a case-sensitive SQL condition that matches column against text, and its argument.
// If wildcards is true, "*" in text matches anything. If substring is true, text may match part of
// the value. All other characters match literally.
func (l *layout) like(column, text string, wildcards, substring bool) (clause, arg string) {
	operator, anything, escape := " GLOB ?", "*", escapeGlob
	if l.external {
		operator, anything, escape = " LIKE ? ESCAPE '!'", "%", escapeLike
	}
	parts := []string{text}
	if wildcards {
		parts = strings.Split(text, "*")
	}
	for i := range parts {
		parts[i] = escape.Replace(parts[i])
	}
	arg = strings.Join(parts, anything)
	if substring {
		arg = anything + arg + anything
	}
	return column + operator, arg
}

// These escape pattern metacharacters. SQLite uses GLOB, because its LIKE is case-insensitive.
// LIKE names its escape character, because MySQL has none in the mode NO_BACKSLASH_ESCAPES.
//
//nolint:gochecknoglobals // constant tables
var (
	escapeLike = strings.NewReplacer("!", "!!", "%", "!%", "_", "!_")
	escapeGlob = strings.NewReplacer("*", "[*]", "?", "[?]", "[", "[[]")
)

// hasPharosTable reports whether the given Pharos table exists.
func (l *layout) hasPharosTable(table string) bool { return !l.external || l.pharosTables.has(table) }
