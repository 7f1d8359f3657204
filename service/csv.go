package service

import (
	"encoding/csv"
	"io"
	"strings"
)

// WriteCSV writes rows for a spreadsheet. A cell that it would run as a formula gets a leading
// apostrophe, in rows too.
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
