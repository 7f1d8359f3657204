package persistence

import (
	"cmp"
	"context"
	"database/sql"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"gorm.io/gorm"
)

// publicTenant is the tenant_id of the public namespace in Nacos 3. Nacos 1 and 2 use "", but some
// of their clients have written stray rows under this tenant too.
const publicTenant = "public"

// errAmbiguous is returned if the layout of a database cannot be detected reliably.
var errAmbiguous = errors.New("cannot determine whether the database uses the Nacos 2 or the Nacos 3 layout")

// publicRow is a config row under the tenant "" or "public". Its timestamps are sortable strings.
type publicRow struct {
	id                     int64
	md5, created, modified string
	isCompat               bool // a compatibility row, duplicated from the other tenant
}

// publicPair holds a config's rows under the tenants "" and "public". One of the rows may be nil.
type publicPair struct {
	name                      [2]string // group and data ID
	emptyTenant, publicTenant *publicRow
}

func (p publicPair) differs() bool {
	return p.emptyTenant == nil || p.publicTenant == nil || p.emptyTenant.md5 != p.publicTenant.md5
}

// isInconsistent reports whether Nacos 3, which keeps both rows in sync, cannot have produced this
// pair.
func (p publicPair) isInconsistent() bool {
	switch {
	case p.emptyTenant == nil:
		return p.publicTenant.isCompat
	case p.publicTenant == nil:
		return p.emptyTenant.isCompat
	default:
		return p.differs() && !p.emptyTenant.isCompat
	}
}

// publicPairs is a list of pairs, sorted by group and data ID.
type publicPairs []publicPair

// readPublicPairs lists the configs under the tenants "" and "public". The result is empty if
// "public" has no rows.
func readPublicPairs(ctx context.Context, g *gorm.DB, lay *layout) (publicPairs, error) {
	instant := lay.sortableTime
	query := "SELECT group_id, data_id, tenant_id, id, md5, " + instant.apply("gmt_create") + ", " + instant.apply("gmt_modified") + ", src_user FROM config_info c" +
		whereClause(lay.withServedConfigs(lay.exact("COALESCE(tenant_id, '')")+" IN ('', 'public')",
			"EXISTS (SELECT 1 FROM config_info p WHERE p.tenant_id = 'public' AND "+lay.exact("p.tenant_id")+" = 'public')"))
	all := map[[2]string]publicPair{}
	err := runQuery(ctx, g.Statement.ConnPool, query, nil, func(r *sql.Rows) error {
		var name [2]string
		var tenant, user string
		var row publicRow
		err := r.Scan(stringScanner{&name[0]}, &name[1], stringScanner{&tenant}, &row.id, stringScanner{&row.md5}, stringScanner{&row.created}, stringScanner{&row.modified}, stringScanner{&user})
		row.isCompat = user == compatRowUser
		p := all[name]
		p.name = name
		if tenant == "" {
			p.emptyTenant = &row
		} else {
			p.publicTenant = &row
		}
		all[name] = p
		return err
	})
	return slices.SortedFunc(maps.Values(all), func(a, b publicPair) int { return slices.Compare(a.name[:], b.name[:]) }), err
}

// summarize lists the names of the first five matching pairs and counts the rest. It returns "" if
// no pair matches.
func (ps publicPairs) summarize(match func(publicPair) bool) string {
	const limit = 5
	var names []string
	for _, p := range ps {
		if match(p) {
			names = append(names, p.name[0]+"/"+p.name[1])
		}
	}
	if len(names) > limit {
		names = append(names[:limit], "+"+strconv.Itoa(len(names)-limit))
	}
	return strings.Join(names, ", ")
}

func (ps publicPairs) hasCompatRows() bool {
	return slices.ContainsFunc(ps, func(p publicPair) bool {
		return (p.emptyTenant != nil && p.emptyTenant.isCompat) || (p.publicTenant != nil && p.publicTenant.isCompat)
	})
}

// hasEmptyTenantOriginals reports whether the tenant "" has rows other than compatibility rows.
// Without them, the Nacos 2 layout has nothing of its own to serve.
func (ps publicPairs) hasEmptyTenantOriginals() bool {
	return slices.ContainsFunc(ps, func(p publicPair) bool { return p.emptyTenant != nil && !p.emptyTenant.isCompat })
}

// fitsNacos3 reports whether the Nacos 3 layout can serve the content of every row. If inUse is set,
// other nodes may serve the tenant "", so no row may need to be copied from it.
func (ps publicPairs) fitsNacos3(inUse bool) bool {
	return !slices.ContainsFunc(ps, func(p publicPair) bool {
		conflicts := p.emptyTenant != nil && p.publicTenant != nil && p.differs()
		needsCopy := p.emptyTenant != nil && p.publicTenant == nil
		return conflicts || (needsCopy && inUse)
	})
}

// isMisdetected reports whether the oldest compatibility row was written by an earlier Pharos
// version, which treated any row under publicTenant as a sign of Nacos 3. Unlike Nacos, that
// version gave the row the creation time of its original. In a schema without config_info_gray,
// which predates Nacos 3, any compatibility row under publicTenant counts.
func (ps publicPairs) isMisdetected(lay *layout) bool {
	if !lay.hasGray {
		return slices.ContainsFunc(ps, func(p publicPair) bool { return p.publicTenant != nil && p.publicTenant.isCompat })
	}
	var oldestID int64 // of the oldest compatibility row so far; 0 if there is none
	byPharos := false  // Pharos wrote that row
	isOldest := func(r *publicRow) bool { return oldestID == 0 || r.id < oldestID }
	for _, p := range ps {
		switch {
		case p.emptyTenant == nil: // ignored: the pair has no row under ""
		case p.emptyTenant.isCompat && isOldest(p.emptyTenant): // a copy under "" is no sign of the mistake
			oldestID = p.emptyTenant.id
			byPharos = false
		case !p.emptyTenant.isCompat && p.publicTenant != nil && p.publicTenant.isCompat && isOldest(p.publicTenant):
			oldestID = p.publicTenant.id
			byPharos = p.publicTenant.created == p.emptyTenant.created
		}
	}
	return byPharos
}

// lastModified returns the latest modification times under the tenants "" (blank) and "public". A result is ""
// only if its tenant has no rows; a row without a time counts as "0".
func (ps publicPairs) lastModified() (blank, public string) {
	for _, p := range ps {
		if p.emptyTenant != nil {
			blank = max(blank, p.emptyTenant.modified, "0")
		}
		if p.publicTenant != nil {
			public = max(public, p.publicTenant.modified, "0")
		}
	}
	return blank, public
}

// isMostlyPublic reports whether the tenant "public" has more rows than "", in which case the rows
// under "" may be the stray ones.
func (ps publicPairs) isMostlyPublic() bool {
	lead := 0
	for _, p := range ps {
		switch {
		case p.emptyTenant == nil:
			lead++
		case p.publicTenant == nil:
			lead--
		}
	}
	return lead > 0
}

// wasServedAsPublic reports whether this server last served the rows under the tenant "public",
// judging by the IDs and MD5 digests in its local copy. The digests alone may not match, because the
// md5 column can be stale.
func (ps publicPairs) wasServedAsPublic(served map[[2]string]publicRow) bool {
	if slices.ContainsFunc(ps, func(p publicPair) bool {
		_, ok := served[p.name]
		return ok && p.publicTenant == nil
	}) {
		return false // the server would have created a compatibility row
	}
	if blank, _ := ps.lastModified(); blank == "" { // the tenant "" has no rows
		return len(served) > 0
	}
	return slices.ContainsFunc(ps, func(p publicPair) bool {
		row, ok := served[p.name]
		if !ok || p.publicTenant == nil {
			return false
		}
		if p.emptyTenant == nil { // the served config can only have come from "public"
			return true
		}
		matchesPublicRow := row.id == p.publicTenant.id || row.md5 == p.publicTenant.md5
		return p.differs() && matchesPublicRow
	})
}

// detectPublicTenant returns the tenant_id under which the database stores the public namespace. It
// returns "" for the Nacos 2 layout, and publicTenant for the Nacos 3 layout.
//
// It writes nothing, and both the server and the commands use it. It never returns errAmbiguous to a
// server that has used the database before.
func (e *externalDB) detectPublicTenant(ctx context.Context, s *dataSource, lay *layout) (string, error) {
	switch cmp.Or(s.layoutSetting, e.layoutSetting) {
	case "2":
		return "", nil
	case "3":
		return publicTenant, nil
	}
	all, err := readPublicPairs(ctx, s.db, lay)
	if err != nil {
		return "", err
	}
	hasNacos3Tables := lay.hasAIResource && lay.hasGray // only Nacos 3 creates ai_resource
	if len(all) == 0 {
		// The tenant "public" has no rows. A database that a restore has emptied keeps its previous layout.
		if hasNacos3Tables || e.wasNacos3.Load() {
			return publicTenant, nil
		}
		return "", nil
	}
	if all.hasCompatRows() {
		return publicTenant, e.checkCompatRows(ctx, lay, all)
	}
	// With its compatibility mode off, Nacos 3 writes no compatibility rows, but it then writes
	// nothing under "" either.
	emptyModified, publicModified := all.lastModified()
	hasEmptyTenantRows := emptyModified != ""
	switch {
	case !lay.hasGray && hasEmptyTenantRows: // the schema predates Nacos 3
		return "", nil
	case hasNacos3Tables && !hasEmptyTenantRows:
		return publicTenant, nil
	case e.wasUsedBefore(ctx): // keep the layout that this server last served
		served, err := e.cache.publicDigests(ctx)
		if err != nil || !all.wasServedAsPublic(served) {
			return "", err
		}
		return publicTenant, nil
	case !hasEmptyTenantRows, e.nacosVersion == 3 && all.fitsNacos3(lay.pharosTables.hasAny()):
		return publicTenant, nil
	case !lay.hasAIResource && (e.nacosVersion == 2 || (emptyModified >= publicModified && !all.isMostlyPublic())):
		// The schema lacks the Nacos 3 table. In addition, either the settings belong to Nacos 1 or 2, or the
		// rows under "public" look stray: they are neither newer nor more numerous than the rows under "".
		return "", nil
	default:
		return "", e.ambiguityError("these configs are stored under the tenant 'public' without the copy that Nacos 3 writes under ''", all.summarize(func(p publicPair) bool { return p.publicTenant != nil }))
	}
}

// checkCompatRows returns errAmbiguous if the rows under the tenants "" and "public" contradict
// each other. It skips the check if Pharos has served the database before, unless the database is
// opened as another server's.
func (e *externalDB) checkCompatRows(ctx context.Context, lay *layout, all publicPairs) error {
	if !e.foreign && (e.wasUsedBefore(ctx) || slices.ContainsFunc(onDemandTables, lay.pharosTables.has) || all.isMisdetected(lay)) {
		return nil // DB.Doubts reports the differences
	}
	mayBeNacos2 := e.nacosVersion != 3 && all.hasEmptyTenantOriginals()
	isSuspect := func(p publicPair) bool {
		if p.emptyTenant == nil { // either Nacos 2 deleted the original, or a dump omits the tenant ""
			return p.isInconsistent() && mayBeNacos2
		}
		return p.isInconsistent() || (e.foreign && p.publicTenant == nil) // rows of a foreign database are not migrated
	}
	if names := all.summarize(isSuspect); names != "" {
		return e.ambiguityError("these configs differ between the tenants '' and 'public'", names)
	}
	return nil
}

// onDemandTables are created when a feature first needs them, so their presence shows that Pharos
// has served the database.
//
//nolint:gochecknoglobals // a table
var onDemandTables = []string{"pharos_data_keys", "pharos_ended_sessions", "pharos_namespace_policies", "pharos_preferences", "pharos_revocations"}

func (e *externalDB) ambiguityError(what, names string) error {
	how := "set pharos.db.layout"
	if e.foreign {
		how = "set the database URL parameter pharosLayout"
	}
	return fmt.Errorf("%w: %s: %s; nothing was written; %s=2 to serve the tenant '' (if Nacos 1 or 2 last used the database), or =3 to serve the tenant 'public'",
		errAmbiguous, what, names, how)
}

// wasUsedBefore reports whether this server has ever filled its local copy from an external
// database.
func (e *externalDB) wasUsedBefore(ctx context.Context) bool {
	return e.cache != nil && !e.cache.isUnfilled(ctx)
}

// publicDigests returns the IDs and MD5 digests of the cached public configs, by group and data ID.
func (c *LocalCopy) publicDigests(ctx context.Context) (map[[2]string]publicRow, error) {
	s, err := c.db.querier(allowCache)
	if err != nil {
		return nil, err
	}
	all := map[[2]string]publicRow{}
	return all, s.eachRow(ctx, "SELECT group_id, data_id, id, md5 FROM config_info WHERE tenant_id = ''", nil, func(r *sql.Rows) error {
		var name [2]string
		var row publicRow
		err := r.Scan(stringScanner{&name[0]}, &name[1], &row.id, stringScanner{&row.md5})
		all[name] = row
		return err
	})
}

// migrateCompatRows does the startup migration of Nacos 3. It copies public configs that exist only
// under "" to "public", and updates compatibility rows whose original is newer.
func migrateCompatRows(ctx context.Context, s *dataSource, lay *layout) error {
	cols := strings.Fields("content md5 src_ip app_name c_desc c_use effect type c_schema gmt_modified")
	if lay.hasConfigDataKey {
		cols = append(cols, "encrypted_data_key")
	}
	const hasCompat = "p.data_id = c.data_id AND p.group_id = c.group_id AND p.tenant_id = 'public'"
	inEmptyTenant, args := lay.match("c.tenant_id", "")
	missing := "SELECT c.id FROM config_info c LEFT JOIN config_info p ON " + hasCompat + whereClause(lay.withServedConfigs(inEmptyTenant, "p.id IS NULL"))
	// The new row gets its own creation time, as in Nacos. isMisdetected relies on that. A strict
	// MySQL server rejects the copy of a zero date.
	values := strings.Replace("c."+strings.Join(cols, ", c."), "c.gmt_modified", "CASE WHEN c.gmt_modified > '1970-01-02' THEN c.gmt_modified ELSE '1970-01-02' END", 1)
	insert := "INSERT INTO config_info (data_id, group_id, tenant_id, src_user, gmt_create, " + strings.Join(cols, ", ") +
		") SELECT c.data_id, c.group_id, 'public', ?, ?, " + values + " FROM config_info c WHERE c.id IN "
	update := lay.copyColumnsSQL(cols, hasCompat+" AND "+lay.sameName("p.data_id", "c.data_id")+" AND "+lay.sameName("p.group_id", "c.group_id")+
		" AND c.tenant_id = '' AND p.src_user = ? AND COALESCE(c.src_user, '') <> p.src_user AND p.md5 <> c.md5 AND p.gmt_modified <= c.gmt_modified")
	return s.transact(ctx, func(g *gorm.DB) error {
		tx := &txn{g, lay, nil}
		ids, err := queryAll(ctx, tx.querier(), missing, args, scanID)
		if err != nil {
			return err
		}
		for part := range slices.Chunk(ids, 512) {
			in, ids := idPlaceholders(part)
			if _, err := tx.exec(insert+in, append([]any{compatRowUser, lay.truncateTime(time.Now())}, ids...)...); err != nil {
				return err
			}
		}
		_, err = tx.exec(update, compatRowUser)
		return err
	})
}
