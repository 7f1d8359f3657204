package selfcheck

import (
	"cmp"
	"context"
	"log/slog"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/service/config"
	"github.com/pharos-registry/pharos/service/monitoring/alarm"
	"github.com/pharos-registry/pharos/service/monitoring/doctor"
)

// Databases holds the open databases of a node.
type Databases struct {
	Embedded     *persistence.DB
	EmbeddedName string                // stands for the host of Embedded in findings
	Main         *persistence.DB       // external, or Embedded
	External     *persistence.External // Main if that is external, and otherwise nil
	Timeout      time.Duration         // limits the queries of CheckNacosDifferences
	Log          *slog.Logger
}

// checkDatabase reports the hosts' errors if no host accepts writes. If the primary is reachable, only the
// primary is checked.
func (c *Checker) checkDatabase(ctx context.Context, found *doctor.Findings) {
	hosts := c.o.Databases.Main.Health(ctx)
	for i, s := range hosts {
		if s.Master && s.Down == nil {
			hosts = hosts[i : i+1]
			break
		}
	}
	for _, s := range hosts {
		if err := cmp.Or(s.Down, s.Unwritable); err != nil {
			found.Add(alarm.DatabaseDown, c.o.Self, "host", cmp.Or(s.Addr, c.o.Databases.EmbeddedName), "error", err.Error())
		}
	}
}

func (c *Checker) checkStorage(ctx context.Context, details *Details, found *doctor.Findings) {
	if c.o.Databases.External == nil {
		c.checkDatabase(ctx, found)
	}
	if b := c.o.Backups.Schedule(); b.Error == "" && b.Foreign > 0 {
		found.Add("backups_foreign", c.o.Self, "target", b.Target, "count", strconv.Itoa(b.Foreign))
	}
	if c.o.Settings.BackupsBesideData {
		found.Add("backups_beside_data", "")
	}
	if c.o.Databases.External != nil {
		c.checkRecoveryCopy(details, found)
		if unmigrated, err := c.o.Databases.CountUnmigrated(ctx); err == nil {
			CheckUnmigrated(found, c.o.Self, unmigrated)
		}
	}
}

// checkRecoveryCopy reports a clone that is on hold, and a failed update of the copy.
func (c *Checker) checkRecoveryCopy(details *Details, found *doctor.Findings) {
	if c.o.Databases.Embedded.Standing().CloneHeld() {
		found.Add("clone_held", c.o.Self)
	}
	switch {
	case details.CopyForeign:
		found.Add("copy_foreign", c.o.Self)
	case details.CopyError != "":
		found.Add("copy_failing", c.o.Self, "error", details.CopyError)
	}
}

// CountUnmigrated counts the rows in the embedded database that are unused because an external
// database is configured. The counts are zero if any node has migrated those rows.
func (d Databases) CountUnmigrated(ctx context.Context) (none persistence.Contents, err error) {
	unmigrated, err := d.Embedded.Contents(ctx)
	if err != nil || unmigrated.Empty() {
		return none, err
	}
	// MovedTo records its result in the embedded database, so MovedAt works even while the external
	// database is unreachable.
	if _, err := persistence.MovedTo(ctx, d.Embedded, d.Main); err != nil {
		d.Log.Debug("failed to check whether embedded data was migrated to the external database", "error", err)
	}
	if moved, err := d.Embedded.MovedAt(ctx); err != nil || !moved.IsZero() {
		return none, err
	}
	return unmigrated, nil
}

// CheckUnmigrated reports the result of CountUnmigrated.
func CheckUnmigrated(found *doctor.Findings, self string, unmigrated persistence.Contents) {
	if !unmigrated.Empty() {
		found.Add("rows_left_behind", self, "configs", strconv.FormatInt(unmigrated.Configs, 10), "users", strconv.FormatInt(unmigrated.Users, 10))
	}
}

// checkLostData reports the configs and changes that the external database no longer has.
func (c *Checker) checkLostData(found *doctor.Findings) {
	m := c.o.Databases.Main.Missing()
	if !m.Until.IsZero() && !m.Restoring {
		found.Add("configs_vanished", c.o.Self, "count", strconv.Itoa(len(m.Configs)), "configs", summarizeConfigs(m.Configs),
			"tables", strings.Join(m.Tables, " "), "until", m.Until.Format(time.RFC3339))
	}
	if len(m.Lost) > 0 {
		found.Add("changes_lost", c.o.Self, "count", strconv.Itoa(len(m.Lost)), "configs", summarizeConfigs(m.Lost))
	}
}

// summarizeConfigs names the first few configs in alphabetical order.
func summarizeConfigs(keys []config.Key) string {
	const limit = 5
	names := make([]string, len(keys))
	for i, k := range keys {
		names[i] = cmp.Or(k.Tenant, "public") + "/" + k.Group + "/" + k.DataID
	}
	slices.Sort(names)
	if len(names) > limit {
		names[limit] = "…"
	}
	return cmp.Or(strings.Join(names[:min(len(names), limit+1)], ", "), "-")
}

// divergenceGracePeriod is how long a difference between nodes may last before it is reported.
const divergenceGracePeriod = 30 * time.Second

func (c *Checker) checkDivergence(found *doctor.Findings) {
	if c.o.Consistency == nil {
		return
	}
	keys := map[string]bool{}
	for _, d := range c.o.Consistency.Report().Differences {
		if time.Since(d.Since) > divergenceGracePeriod {
			keys[d.Key] = true
		}
	}
	if len(keys) > 0 {
		found.Add("data_differs", c.o.Self, "count", strconv.Itoa(len(keys)))
	}
}
