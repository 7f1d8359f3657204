package service

import (
	"encoding/csv"
	"io"
	"strings"
)

// WriteCSV writes rows as CSV. It prefixes an apostrophe to each cell that a spreadsheet would
// evaluate as a formula, and modifies rows in place to do so.
func WriteCSV(w io.Writer, rows [][]string) error {
	for _, row := range rows {
		for i, cell := range row {
			if strings.IndexAny(cell, "=+-@\t\r") == 0 {
				row[i] = "'" + cell
			}
		}
	}
	return csv.NewWriter(w).WriteAll(rows)
}
