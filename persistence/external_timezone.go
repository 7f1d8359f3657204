package persistence

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/pharos-registry/pharos/persistence/internal/dbhost"
	"github.com/pharos-registry/pharos/persistence/jdbc"
)

const (
	zoneMark  = "layout:zone"
	localZone = "Local" // the process's time zone, which earlier versions always used
)

// zoneResolver determines the time zone of timestamp columns if the URL specifies none. The zone is
// chosen once per database, because a change would shift all history. It is recorded in
// pharos_marks for other nodes, and in a local file in case the database user cannot create tables.
type zoneResolver struct {
	configured string // the zone in which Nacos ran, from ExternalOptions.Zone; may be ""
	file       string // local record of the zone; "" without a local copy
	previous   string // zone that this server has used; "" on first startup
	chosen     atomic.Pointer[time.Location]
}

// loadZone reads the locally recorded time zone and attaches the resolver to hosts whose URL has no
// zone. It runs before the first connection.
func (e *externalDB) loadZone(ctx context.Context, o ExternalOptions) error {
	z := &e.zone
	z.configured = o.Zone
	if o.LocalCopy != "" {
		z.file = o.LocalCopy + ".zone"
		name, err := os.ReadFile(z.file)
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		z.previous = strings.TrimSpace(string(name))
	}
	if z.previous == "" && z.configured == "" && e.foreign {
		return nil
	}
	if z.previous == "" && z.configured != "" && e.wasUsedBefore(ctx) {
		z.previous = localZone
	}
	for _, s := range e.sources {
		s.SetDefaultZone(func(ctx context.Context, query dbhost.StringQuery) (*time.Location, error) {
			return z.choose(ctx, query, dialectOf(s.db))
		})
	}
	return nil
}

// choose returns the database's time zone, determining it on the first call. In order of
// precedence, it uses the zone recorded in the database, the local zone if an earlier version
// evidently used it, this server's previous zone, the configured zone, and the local zone.
func (z *zoneResolver) choose(ctx context.Context, query dbhost.StringQuery, d *dialect) (*time.Location, error) {
	if loc := z.chosen.Load(); loc != nil {
		return loc, nil
	}
	found, err := query(ctx, "SELECT "+d.joinWithCommas.apply("LOWER(table_name)")+" FROM information_schema.tables WHERE "+d.schemaFilter+" AND (table_name LIKE 'pharos%' OR table_name = 'his_config_info')")
	name, tables := "", strings.Split(found, ",")
	switch {
	case slices.Contains(tables, marksTable):
		name, err = query(ctx, "SELECT MAX(value) FROM pharos_marks WHERE name = '"+zoneMark+"'")
	case z.previous == "" && slices.ContainsFunc(onDemandTables, func(t string) bool { return slices.Contains(tables, t) }):
		name = localZone // an earlier version served it, but its local disk is lost
	case z.previous == "" && slices.Contains(tables, "his_config_info") && d == mysqlDialect: // earlier versions supported only MySQL
		name, err = z.inferFromLastWrite(ctx, query)
	}
	if err != nil {
		return nil, err
	}
	name = cmp.Or(name, z.previous, z.configured, localZone)
	loc := time.Local //nolint:gosmopolitan // the Java driver's default
	if name != localZone {
		loc = jdbc.Zone(name)
		if loc == nil {
			return nil, fmt.Errorf("unknown time zone %.64q in TIME_ZONE or user.timezone; use a name such as Asia/Shanghai, or set the time zone in db.url", name)
		}
	}
	z.chosen.Store(loc)
	return loc, nil
}

// inferFromLastWrite returns localZone if the last change was written in the process's time zone,
// as an earlier version would have done, and "" without such evidence. It compares the last history
// row with the tables' update_time, which the server retains until it restarts.
func (z *zoneResolver) inferFromLastWrite(ctx context.Context, query dbhost.StringQuery) (string, error) {
	const skew = 30 * time.Second
	last, err := query(ctx, "SELECT CAST(MAX(gmt_modified) AS CHAR) FROM his_config_info WHERE nid = (SELECT MAX(nid) FROM his_config_info)")
	if err != nil {
		return "", err
	}
	// Check both tables, because a history purge or a canary release changes only one of them.
	changes, err := query(ctx, "SELECT GROUP_CONCAT(FLOOR(UNIX_TIMESTAMP(update_time))) FROM information_schema.tables"+
		" WHERE table_schema = DATABASE() AND table_name IN ('config_info', 'his_config_info')")
	// fits reports whether the last history row, read in loc, was written when one of the tables last changed.
	fits := func(loc *time.Location) bool {
		written, parseErr := time.ParseInLocation(time.DateTime, last, loc)
		return parseErr == nil && slices.ContainsFunc(strings.Split(changes, ","), func(change string) bool {
			second, parseErr := strconv.ParseInt(change, 10, 64)
			return parseErr == nil && time.Unix(second, 0).Sub(written).Abs() <= skew
		})
	}
	// A match is no evidence if the configured zone fits too.
	if configured := jdbc.Zone(z.configured); fits(time.Local) && (configured == nil || !fits(configured)) { //nolint:gosmopolitan // see localZone
		return localZone, err
	}
	return "", err
}

// saveZone records the chosen time zone in the database and in the local file. It does nothing if
// the zone was neither configured nor used before, or if the database is another server's. Without
// a local file, it records the zone only in an empty database.
func (e *externalDB) saveZone(ctx context.Context) error {
	z := &e.zone
	loc := z.chosen.Load()
	if loc == nil || e.foreign || (z.previous == "" && z.configured == "") {
		return nil
	}
	if z.file == "" { // a command cannot know the servers' zone, so it decides only for an empty database
		// Any config or namespace predates a time that is a year ahead.
		if used, err := e.db.Predates(ctx, time.Now().AddDate(1, 0, 0)); used || err != nil {
			return err
		}
	}
	name := loc.String()
	if loc == time.Local { //nolint:gosmopolitan // the name of time.Local depends on the machine
		name = localZone
	}
	if _, err := e.db.setMark(ctx, zoneMark, name); err != nil && !errors.Is(err, ErrUnsupported) {
		e.db.log.Warn("failed to record time zone in database; will retry at next startup", "error", err)
	}
	e.db.log.Info("db.url specifies no time zone; using this zone for database timestamps", "zone", name)
	if z.previous == name || z.file == "" {
		return nil
	}
	return os.WriteFile(z.file, []byte(name+"\n"), 0o600)
}

// mismatchedOffset returns the UTC offset of the zone in use if it differs from the configured
// zone's, and "" otherwise.
func (z *zoneResolver) mismatchedOffset() string {
	loc, configured := z.chosen.Load(), jdbc.Zone(z.configured)
	if now := time.Now(); loc != nil && configured != nil && now.In(loc).Format(time.DateTime) != now.In(configured).Format(time.DateTime) {
		return now.In(loc).Format("UTC-07:00")
	}
	return ""
}
