package persistence

import (
	"cmp"
	"database/sql"
	"encoding/json"
	"fmt"
	"strings"
	"unicode/utf16"

	"github.com/pharos-registry/pharos/persistence/internal/limits"
	"github.com/pharos-registry/pharos/persistence/textutil"
)

// historyRow is a row of his_config_info that an op adds.
type historyRow struct {
	id            int64
	key           ConfigKey
	appName       string
	storedContent string
	md5           string
	dataKey       string
	writer        Writer
	op            string
	grayName      string // name of the canary version; "" for the main version
	extInfo       *string
	lacksAppName  bool // store NULL instead of appName
}

// creationRow returns the history row of a new config.
func (c PublishConfig) creationRow(sealed string) historyRow {
	return historyRow{
		key: c.ConfigKey, appName: textutil.Deref(c.AppName), storedContent: sealed, md5: c.MD5, dataKey: c.EncryptedDataKey,
		writer: c.Writer, op: "I", extInfo: c.extInfo(),
	}
}

// historyRow returns the row that copyToHistory would insert. The content of c must have been read.
func (c *storedConfig) historyRow(k ConfigKey, writer Writer, op string) historyRow {
	return historyRow{
		id: c.id, key: k, appName: c.appName, lacksAppName: c.lacksAppName, storedContent: *c.content, md5: c.md5, dataKey: c.dataKey,
		writer: writer, op: op, extInfo: c.extInfo(),
	}
}

// addHistory inserts a history row whose content the caller supplies. It skips a canary version's
// row if the history table has no publish_type column.
func (t *txn) addHistory(h historyRow) error {
	if h.grayName != "" && !t.layout.hasHistoryExt {
		return nil // without publish_type, the row would look like a change to the main version
	}
	query, values, args := t.historyInsert(&h)
	return t.insertHistory(h.id, h.writer.Time, t.layout.noteToStore(h.extInfo, h.writer), query+values, args...)
}

// addHistoryRows is addHistory for several rows, with as few statements as the database allows.
func (t *txn) addHistoryRows(rows []historyRow) (err error) {
	for len(rows) > 0 && err == nil {
		n := t.layout.historyBatchSize(rows)
		if n < 2 {
			rows, err = rows[1:], t.addHistory(rows[0])
			continue
		}
		query, values, args := t.historyInsert(&rows[0])
		for i := 1; i < n; i++ {
			_, _, more := t.historyInsert(&rows[i])
			args = append(args, more...)
		}
		err = t.withNotes(rows[:n], func() error {
			return t.insertHistory(rows[0].id, rows[0].writer.Time, "", query+values+strings.Repeat(","+values, n-1), args...)
		})
		rows = rows[n:]
	}
	return err
}

// historyBatchSize returns how many of the first rows can share an INSERT.
func (l *layout) historyBatchSize(rows []historyRow) int {
	const maxStatementBytes = 640 << 10 // holds a batch, and is well below the usual max_allowed_packet
	size := 0
	for i := range rows {
		h := &rows[i]
		size += len(h.storedContent) + len(textutil.Deref(h.extInfo))
		// In a history that is ordered by time, placeLast needs the ID of each row.
		if i == limits.BatchRows || size > maxStatementBytes || l.isHistoryByTime() || (h.grayName != "" && !l.hasHistoryExt) {
			return i
		}
	}
	return len(rows)
}

// historyInsert returns an INSERT up to VALUES, and the placeholders and arguments for h. It sets
// h.id to the value that is stored.
func (t *txn) historyInsert(h *historyRow) (query, values string, args []any) {
	if !t.layout.hasHistoryExt && h.op == "I" && hasArrivalNote(withNote(h.extInfo, h.writer)) {
		h.id = importedRowID
	}
	q := "INSERT INTO his_config_info (id, data_id, group_id, tenant_id, app_name, content, md5, src_ip, src_user, gmt_create, gmt_modified, op_type"
	at := t.layout.timeValue(t.layout.truncateTime(h.writer.Time))
	appName := sql.NullString{String: h.appName, Valid: !h.lacksAppName}
	args = append(make([]any, 0, 16), h.id, h.key.DataID, h.key.Group, t.layout.storedTenant(h.key.Tenant), appName, h.storedContent, h.md5, t.layout.truncateAddress(h.writer.SrcIP), h.writer.SrcUser, at, at, h.op)
	marks := "(?,?,?,?,?,?,?,?,?,?,?,?"
	if t.layout.hasHistoryDataKey {
		q, marks, args = q+", encrypted_data_key", marks+",?", append(args, h.dataKey)
	}
	if t.layout.hasHistoryExt {
		kind := "formal"
		if h.grayName != "" {
			kind = "gray"
		}
		q, marks, args = q+", publish_type, gray_name, ext_info", marks+",?,?,?", append(args, kind, h.grayName, withNote(h.extInfo, h.writer))
	}
	return q + ") VALUES ", marks + ")", args
}

// copyToHistory inserts a history row with the config's state before the op. The content is copied
// within the database.
func (t *txn) copyToHistory(old *storedConfig, writer Writer, op string) error {
	at := t.layout.timeValue(t.layout.truncateTime(writer.Time))
	q := t.layout.insertSelect + " his_config_info (id, data_id, group_id, tenant_id, app_name, content, md5, src_ip, src_user, gmt_create, gmt_modified, op_type"
	sel := ") SELECT id, data_id, group_id, COALESCE(tenant_id, ''), app_name, COALESCE(content, ''), " + t.layout.copiedDigest() + ", ?, ?, ?, ?, ?"
	args := append(make([]any, 0, 10), t.layout.truncateAddress(writer.SrcIP), writer.SrcUser, at, at, op)
	if t.layout.hasHistoryDataKey {
		q += ", encrypted_data_key"
		if t.layout.hasConfigDataKey {
			sel += ", COALESCE(encrypted_data_key, '')"
		} else {
			sel, args = sel+", ?", append(args, old.dataKey)
		}
	}
	if t.layout.hasHistoryExt {
		q += ", publish_type, gray_name, ext_info"
		sel, args = sel+", 'formal', '', ?", append(args, withNote(old.extInfo(), writer))
	}
	return t.insertHistory(old.id, writer.Time, t.layout.noteToStore(old.extInfo(), writer), q+sel+" FROM config_info WHERE id = ?", append(args, old.id)...)
}

// extInfo returns the ext_info value for the history row of a new config.
func (c PublishConfig) extInfo() *string {
	return extInfo("src_user", textutil.Deref(c.SrcUser), "c_schema", textutil.Deref(c.Schema), "c_use", textutil.Deref(c.Use), "effect", textutil.Deref(c.Effect),
		"type", textutil.Deref(c.Type), "config_tags", textutil.Deref(c.Tags), "c_desc", textutil.Deref(c.Desc))
}

// extInfo returns the ext_info value that records the config's attributes before a change.
func (c *storedConfig) extInfo() *string {
	return extInfo("type", textutil.Deref(c.typ), "config_tags", textutil.Deref(c.tags), "effect", textutil.Deref(c.effect), "src_user", textutil.Deref(c.srcUser),
		"c_desc", textutil.Deref(c.desc), "c_use", textutil.Deref(c.use), "c_schema", textutil.Deref(c.schema))
}

// extInfo encodes name-value pairs as a JSON object, preserving their order and omitting blank
// values. It returns nil if all values are blank.
func extInfo(pairs ...string) *string {
	var b strings.Builder
	for i := 0; i < len(pairs); i += 2 {
		v := strings.TrimSpace(pairs[i+1]) //nolint:gosec // pairs has an even length
		if v == "" {
			continue
		}
		if b.Len() == 0 {
			b.WriteByte('{')
		} else {
			b.WriteByte(',')
		}
		b.WriteString(quoteJSON(pairs[i]))
		b.WriteByte(':')
		b.WriteString(quoteJSON(v))
	}
	if b.Len() == 0 {
		return nil
	}
	b.WriteByte('}')
	s := b.String()
	return &s
}

// withNote adds the writer's note and message to an ext_info value, so that the Nacos table needs
// no extra column.
func withNote(ext *string, writer Writer) *string {
	note := extInfo("note", writer.Note, "change_message", writer.Message)
	if note == nil || ext == nil {
		return cmp.Or(note, ext)
	}
	s := strings.TrimSuffix(*ext, "}") + "," + (*note)[1:]
	return &s
}

// quoteJSON returns s as a JSON string, without escaping "<", ">" and "&".
func quoteJSON(s string) string {
	var b strings.Builder
	e := json.NewEncoder(&b)
	e.SetEscapeHTML(false)
	if err := e.Encode(s); err != nil {
		return `""` // a string always encodes
	}
	return escapeAstral(strings.TrimSuffix(b.String(), "\n"))
}

// escapeAstral replaces characters above U+FFFF in JSON with surrogate pair escapes, because a
// MySQL utf8 column cannot store them.
func escapeAstral(text string) string {
	if strings.IndexFunc(text, func(r rune) bool { return r > 0xffff }) < 0 {
		return text
	}
	var b strings.Builder
	for _, r := range text {
		if r <= 0xffff {
			b.WriteRune(r)
			continue
		}
		high, low := utf16.EncodeRune(r)
		fmt.Fprintf(&b, `\u%04x\u%04x`, high, low)
	}
	return b.String()
}
