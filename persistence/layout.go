package persistence

import (
	"strings"
	"time"
)

// layout describes a database: its dialect, and which of the tables
// and columns that differ between versions of Nacos it has.
type layout struct {
	mysql bool
	loc   *time.Location // of the DATETIME columns

	// public is the public namespace in tenant_id: "" for Nacos 1.x and 2.x,
	// "public" for 3.x, which keeps a copy under "" as well.
	public string

	configKey  bool // config_info.encrypted_data_key
	historyKey bool // his_config_info.encrypted_data_key
	historyExt bool // his_config_info.publish_type, gray_name, ext_info
	gray       bool // the table config_info_gray
	beta       bool // the table config_info_beta
	betaKey    bool // config_info_beta.encrypted_data_key
	tag        bool // the table config_info_tag
	aggr       bool // the table config_info_aggr
	third      bool // the table ai_resource, of Nacos 3.2; before it, 3.x has the schema of 2.5

	own *own // the tables of Pharos; nil for SQLite, which has them all
}

// sqliteLayout returns the layout of the embedded schema.
func sqliteLayout() *layout {
	return &layout{configKey: true, historyKey: true, historyExt: true, gray: true, aggr: true}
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
	if l.mysql {
		return t.In(l.loc).Truncate(time.Millisecond)
	}
	return t.UnixMilli()
}

// second returns t as a column of configs keeps it: MySQL's to the second, SQLite's to the millisecond.
func (l *layout) second(t time.Time) time.Time {
	if l.mysql {
		return t.Truncate(time.Second)
	}
	return t.Truncate(time.Millisecond)
}

// like compares column with a text. In the text "*" is any text if star is set, and any
// text may stand around it if inside is set. All other characters stand for themselves,
// those with a meaning to the database included. It is case-sensitive.
func (l *layout) like(column, text string, star, inside bool) (clause, arg string) {
	operator, anything, escape := " GLOB ?", "*", escapeGlob
	if l.mysql {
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

// orSkip ends an INSERT that changes nothing where the row exists; column is any one of
// the table's.
func (l *layout) orSkip(column string) string {
	if l.mysql {
		return " ON DUPLICATE KEY UPDATE " + column + " = " + column
	}
	return " ON CONFLICT DO NOTHING"
}

// owns reports whether the database has this table of Pharos.
func (l *layout) owns(table string) bool { return !l.mysql || l.own.has(table) }
