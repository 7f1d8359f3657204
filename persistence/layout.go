package persistence

import (
	"strings"
	"time"
)

// layout describes a database: its dialect, and which of the tables
// and columns that differ between versions of Nacos it has.
type layout struct {
	*dialect

	external bool
	loc      *time.Location // of the columns that have a time without a zone

	// public is the public namespace in tenant_id: "" for Nacos 1.x and 2.x,
	// "public" for 3.x, which keeps a copy under "" as well.
	public string

	configKey   bool // config_info.encrypted_data_key
	historyKey  bool // his_config_info.encrypted_data_key
	historyExt  bool // his_config_info.publish_type, gray_name, ext_info
	gray        bool // the table config_info_gray
	beta        bool // the table config_info_beta
	betaKey     bool // config_info_beta.encrypted_data_key
	tag         bool // the table config_info_tag
	aggr        bool // the table config_info_aggr
	third       bool // the table ai_resource, of Nacos 3.2; before it, 3.x has the schema of 2.5
	historyMost bool // max_history_count in the tables of capacity, which may have no default

	// The schemas for PostgreSQL differ in these, too.
	tenantTimes  bool     // tenant_info has times, not milliseconds
	addressWidth int      // of src_ip, if not every address fits
	serials      []serial // the columns that the database numbers

	own *own // the tables of Pharos; nil for SQLite, which has them all
}

// sqliteLayout returns the layout of the embedded schema.
func sqliteLayout() *layout {
	return &layout{dialect: sqliteDialect, configKey: true, historyKey: true, historyExt: true, gray: true, aggr: true}
}

// tenant returns a namespace as the database stores it.
func (l *layout) tenant(id string) string {
	if id == "" {
		return l.public
	}
	return id
}

// tenantOf returns the namespace of a stored tenant.
func (l *layout) tenantOf(stored string) string {
	if stored == l.public {
		return ""
	}
	return stored
}

// at returns a time as the database stores it.
func (l *layout) at(t time.Time) any {
	if l.external {
		return t.In(l.loc).Truncate(time.Millisecond)
	}
	return t.UnixMilli()
}

// second returns t as a column of configs keeps it: an external database's to the second, SQLite's to the millisecond.
func (l *layout) second(t time.Time) time.Time {
	if l.external {
		return t.Truncate(time.Second)
	}
	return t.Truncate(time.Millisecond)
}

// tenantAt returns a time as tenant_info stores it.
func (l *layout) tenantAt(t time.Time) any {
	if l.tenantTimes {
		return l.at(t)
	}
	return t.UnixMilli()
}

// widestAddress is how many characters the address of a writer may have.
const widestAddress = 50

// address returns that of a writer as src_ip holds it. A column that is too narrow for IPv6 gets
// its beginning, and a mark of that.
func (l *layout) address(ip string) string {
	const mark = "..."
	if l.addressWidth <= len(mark) || fit(ip, l.addressWidth) {
		return ip
	}
	return string([]rune(ip)[:l.addressWidth-len(mark)]) + mark
}

// like compares column with a text. In the text "*" is any text if star is set, and any
// text may stand around it if inside is set. All other characters stand for themselves,
// those with a meaning to the database included. It is case-sensitive.
func (l *layout) like(column, text string, star, inside bool) (clause, arg string) {
	operator, anything, escape := " GLOB ?", "*", escapeGlob
	if l.external {
		operator, anything, escape = " LIKE ?", "%", escapeLike
	}
	parts := []string{text}
	if star {
		parts = strings.Split(text, "*")
	}
	for i := range parts {
		parts[i] = escape.Replace(parts[i])
	}
	arg = strings.Join(parts, anything)
	if inside {
		arg = anything + arg + anything
	}
	return column + operator, arg
}

// SQLite's LIKE is case-insensitive, its GLOB is case-sensitive.
//
//nolint:gochecknoglobals // tables
var (
	escapeLike = strings.NewReplacer(`\`, `\\`, "%", `\%`, "_", `\_`)
	escapeGlob = strings.NewReplacer("*", "[*]", "?", "[?]", "[", "[[]")
)

// owns reports whether the database has this table of Pharos.
func (l *layout) owns(table string) bool { return !l.external || l.own.has(table) }
