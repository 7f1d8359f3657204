package persistence

import (
	"context"
	"sync/atomic"

	"github.com/pharos-registry/pharos/persistence/internal/limits"
)

// rowLoader inserts rows into one table with multi-row statements. A restore and a migration both use it.
type rowLoader struct {
	to       *txn
	table    string
	cols     []string
	suffix   string        // follows each INSERT
	progress *CopyProgress // counts the inserted rows; may be nil

	args []any // the rows that are not inserted yet
	size int
}

// add queues a row whose strings have rowBytes bytes. It does not retain the slice.
func (l *rowLoader) add(row []any, rowBytes int) (err error) {
	const maxStatementBytes = 256 << 10 // well below any max_allowed_packet
	if err := l.to.layout.checkPostgresRow(l.cols, row); err != nil {
		return err
	}
	if l.size+rowBytes > maxStatementBytes || len(l.args) >= limits.BatchRows*len(l.cols) {
		err = l.flush()
	}
	l.args = append(l.args, row...)
	l.size += rowBytes
	return err
}

// flush inserts the queued rows.
func (l *rowLoader) flush() error {
	rows := len(l.args) / len(l.cols)
	if rows == 0 {
		return nil
	}
	_, err := l.to.exec(insertInto(l.table, l.cols, rows)+l.suffix, l.args...)
	l.args, l.size = l.args[:0], 0
	l.progress.add(int64(rows), 0)
	return err
}

// CopyProgress counts the rows that [Image.Load] or [Move] copies. It is safe for concurrent use.
type CopyProgress struct{ done, total atomic.Int64 }

type copyProgressKey struct{}

// Track returns a context in which a restore or a migration updates p.
func (p *CopyProgress) Track(ctx context.Context) context.Context {
	return context.WithValue(ctx, copyProgressKey{}, p)
}

// Rows returns the number of processed rows and the total, which is 0 until the rows are counted.
func (p *CopyProgress) Rows() (done, total int64) { return p.done.Load(), p.total.Load() }

// copyProgressOf returns the progress that ctx tracks, or nil.
func copyProgressOf(ctx context.Context) *CopyProgress {
	p, _ := ctx.Value(copyProgressKey{}).(*CopyProgress)
	return p
}

func (p *CopyProgress) add(done, total int64) {
	if p != nil {
		p.done.Add(done)
		p.total.Add(total)
	}
}

// expect adds the row counts of tables to the total.
func (p *CopyProgress) expect(rowsByTable map[string]int64) {
	for _, rows := range rowsByTable {
		p.add(0, rows)
	}
}
