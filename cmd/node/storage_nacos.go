package node

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"path/filepath"
	"strings"

	"github.com/pharos-registry/pharos/cmd/internal/datadir"
	"github.com/pharos-registry/pharos/cmd/node/internal/nacosdata"
	"github.com/pharos-registry/pharos/cmd/settings"
	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/service/monitoring/doctor"
)

// checkNacosSettings fails the first startup if this server would use different data or credentials
// than the Nacos server that it replaces. It runs before anything is written, so the next attempt
// is again a first startup.
func checkNacosSettings(l *settings.Loaded) error {
	if l == nil || len(l.Former) == 0 || datadir.Exists(filepath.Join(l.Settings.Data.Dir, datadir.Database)) {
		return nil
	}
	var all []string
	for _, s := range l.Former {
		all = append(all, s.What+": "+s.Cure)
	}
	return fmt.Errorf("the settings do not match the Nacos server that this server replaces: %s", strings.Join(all, "; "))
}

// checkNacosData fails the first startup if the Nacos server that this server replaces has stored
// service discovery data in its directory, because this server would silently serve without it.
func (s *startup) checkNacosData() {
	l := s.env.loaded
	if l == nil || datadir.Exists(filepath.Join(l.Settings.Data.Dir, datadir.Database)) {
		return
	}
	var findings, paths []string
	for _, dir := range l.NacosDataDirs {
		for _, d := range nacosdata.Find(dir) {
			finding := d.Path + " contains " + strings.Join(d.Kinds, ", ")
			if len(d.Kinds) == 0 {
				finding = fmt.Sprintf("%s may contain persistent instances or overrides, but is unreadable (%v)", d.Path, d.Err)
			}
			findings, paths = append(findings, finding), append(paths, d.Path)
		}
	}
	if len(findings) == 0 {
		return
	}
	found, dirs := strings.Join(findings, "; "), strings.Join(paths, " and ")
	err := fmt.Errorf("this server would start without the data that Nacos stores outside its database: %s; "+
		`to keep the data, run Nacos, start Pharos in another directory, copy the services and persistent instances with "pharos migrate --from", `+
		"and set the overrides of ephemeral instances again; to continue without the data, stop Nacos and move %s aside", found, dirs)
	s.addAs("nacos_naming_data", err, "found", found, "dirs", dirs)
}

// resolveNacosVersion completes the settings with the Nacos version of the external database. Call
// it before any part reads the authentication modes. db is nil if the server would create the tables.
func (e *env) resolveNacosVersion(db *persistence.External) {
	if e.loaded == nil { // only loaded settings get the defaults of Nacos
		return
	}
	var detected, recorded bool
	if db != nil {
		detected, recorded = db.Nacos3()
	}
	e.loaded.ResolveNacosVersion(detected, recorded)
	from, a := &e.loaded.Settings, &e.settings.Auth
	a.Admin, a.Console = cmp.Or(a.Admin, from.Auth.Admin), cmp.Or(a.Console, from.Auth.Console)
	e.settings.NacosVersion = from.NacosVersion
}

// warnOfNacosDifferences logs each difference from the Nacos server that this server replaces.
func (p *storagePart) warnOfNacosDifferences(ctx context.Context) {
	var found doctor.Findings
	p.checkedDatabases().CheckNacosDifferences(ctx, new(p.env.nacosSettings()), "", &found)
	for _, f := range found.Sorted(nil) {
		p.env.log.Log(ctx, warnIf(!f.Optional), "found a compatibility issue in the settings or the database", "check", f.Check, "finding", f.Text, "fix", f.Cure)
	}
}

// hasNacosNamingFiles reports whether dir has the service discovery stores of Nacos, even if they are unused.
func hasNacosNamingFiles(dir string) bool {
	return datadir.Exists(filepath.Join(dir, "protocol", "raft")) || datadir.Exists(filepath.Join(dir, "naming", "data"))
}

// warnIf returns the log level of an event that is a warning only if it needs action.
func warnIf(needsAction bool) slog.Level {
	if needsAction {
		return slog.LevelWarn
	}
	return slog.LevelInfo
}
