// Package limits has the size limits of queries, which package persistence shares with the packages built on it.
package limits

// Rows limits the rows in one page of results, as in Nacos. Internal queries and ops use it as
// their row limit too.
const Rows = 50000

// A batch of rows is full when it reaches either of these limits.
const (
	BatchRows  = 200
	BatchBytes = 4 << 20
)

// ScanPage is the number of rows per query of a scan.
const ScanPage = 1000
