// Package copyrow encodes the rows of the recovery copy.
//
// A row is encoded as tab-separated fields: the table name, then each column's name and value. A value is NULL, a
// number or a quoted string. Because some tables are created on first use, table and index definitions are copied
// too, as rows of [SchemaTable].
package copyrow

import (
	"errors"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// SchemaTable is the table whose rows are definitions.
const SchemaTable = "sqlite_master"

// HeldPrefix precedes the stored ID of a persistent instance that a clone has inherited. Registering
// the instance again replaces the row, and thereby removes the prefix.
const HeldPrefix = "held:"

// ErrCorrupt is the error for a row that is not in this encoding.
var ErrCorrupt = errors.New("the copy in the external database contains a corrupt row")

var identifierPattern = regexp.MustCompile(`^\w+$`)

// AppendValue appends the encoding of a column's value to text.
func AppendValue(text []byte, v any) []byte {
	switch v := v.(type) {
	case int64:
		return strconv.AppendInt(text, v, 10)
	case float64:
		return strconv.AppendFloat(text, v, 'e', -1, 64)
	case string:
		return strconv.AppendQuote(text, v)
	default:
		return append(text, "NULL"...)
	}
}

// Parse decodes a row.
func Parse(row string) (table string, cols []string, values []any, _ error) {
	fields := strings.Split(row, "\t")
	if len(fields) < 3 || len(fields)%2 == 0 || !identifierPattern.MatchString(fields[0]) {
		return "", nil, nil, ErrCorrupt
	}
	for pair := range slices.Chunk(fields[1:], 2) {
		var v any
		var err error
		switch text := pair[1]; {
		case text == "NULL": // v stays nil
		case strings.HasPrefix(text, `"`):
			v, err = strconv.Unquote(text)
		case strings.ContainsAny(text, "eI"): // an exponent, or "Inf"
			v, err = strconv.ParseFloat(text, 64)
		default:
			v, err = strconv.ParseInt(text, 10, 64)
		}
		if err != nil || !identifierPattern.MatchString(pair[0]) {
			return "", nil, nil, ErrCorrupt
		}
		cols, values = append(cols, pair[0]), append(values, v)
	}
	return fields[0], cols, values, nil
}

// Sort moves table definitions before indexes and data.
func Sort(rows []string) {
	rank := func(row string) int {
		if strings.HasPrefix(row, SchemaTable+"\t") && strings.Contains(row, "\tsql\t\"CREATE TABLE ") {
			return 0
		}
		return 1
	}
	slices.SortStableFunc(rows, func(a, b string) int { return rank(a) - rank(b) })
}
