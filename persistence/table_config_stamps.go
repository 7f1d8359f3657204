package persistence

import (
	"context"
	"database/sql"
	"strconv"
	"time"
)

// stampRangeSize is the number of consecutive config IDs that share a Stamp.
const stampRangeSize = 128

// IDRange selects the configs with IDs from First to Last inclusive or, if Grays is set, all canary
// versions.
type IDRange struct {
	First, Last int64
	Grays       bool
}

// Stamp summarizes the modification times of a range of rows.
type Stamp struct {
	Sum    string // changes if a row is added or deleted, or if its time changes in either direction
	Latest time.Time
}

// Stamps returns the stamp of every nonempty range of rows in an external database. Comparing stamps
// relies on no clock or time zone, and reads no content.
func (d *DB) Stamps(ctx context.Context) (map[IDRange]Stamp, error) {
	s, err := d.querier(liveOnly)
	if err != nil {
		return nil, err
	}
	offset := "MOD(id, " + strconv.Itoa(stampRangeSize) + ")"
	// The weights keep the changes of two rows from canceling each other.
	cols := "SUM((COALESCE(" + s.layout.numericTime.apply("gmt_modified") + ", 0) + 1) * (" + offset + " + 1)), MAX(gmt_modified)"
	out := map[IDRange]Stamp{}
	err = s.eachRow(ctx, "SELECT id - "+offset+", "+cols+" FROM config_info GROUP BY 1", nil, func(r *sql.Rows) error {
		var first int64
		var stamp Stamp
		err := r.Scan(&first, stringScanner{&stamp.Sum}, timeScanner{&stamp.Latest})
		out[IDRange{First: first, Last: first + stampRangeSize - 1}] = stamp
		return err
	})
	if err != nil {
		return nil, err
	}
	var grays Stamp
	_, err = s.queryRow(ctx, "SELECT "+cols+" FROM "+s.layout.graySource(), nil, stringScanner{&grays.Sum}, timeScanner{&grays.Latest})
	if grays.Sum != "" {
		out[IDRange{Grays: true}] = grays
	}
	return out, err
}

// StampRange returns the range whose [Stamp] covers the config with the given ID.
func StampRange(id int64) IDRange {
	first := id - id%stampRangeSize
	return IDRange{First: first, Last: first + stampRangeSize - 1}
}
