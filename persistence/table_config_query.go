package persistence

import (
	"context"
	"database/sql"
	"errors"
	"maps"
	"slices"
	"strings"

	"github.com/pharos-registry/pharos/persistence/internal/limits"
)

// configSource returns the FROM clause for config queries, and the keyword that appends a condition
// to it. It selects the served rows, which in the Nacos 3 layout exclude the compatibility rows under
// tenant "".
func (l *layout) configSource() (from, and string) {
	conds := l.withServedConfigs()
	if l.publicTenantID != "" {
		conds = append(conds, "c.tenant_id <> ''")
	}
	if len(conds) == 0 {
		return " FROM config_info c", " WHERE "
	}
	return " FROM config_info c" + whereClause(conds), " AND "
}

// withServedConfigs adds the condition of servedRows for config_info, aliased c, to conds.
func (l *layout) withServedConfigs(conds ...string) []string {
	if served := l.servedRows("config_info", "c"); served != "" {
		return append(conds, served)
	}
	return conds
}

// configCols returns the columns of a config query, with or without the content.
func (l *layout) configCols(content, tags bool) string {
	if content {
		return l.configColsWith("c.content", "c.md5", tags)
	}
	return l.configColsWith("''", l.digestColumn("c"), tags)
}

// configColsWith returns the select list of a config query, with the SQL expressions body and digest
// in place of the content and the MD5. It selects the tags only if tags is set.
func (l *layout) configColsWith(body, digest string, tags bool) string {
	tagCol := "NULL"
	if tags {
		tagCol = l.tagsQuery
	}
	return "c.id, c.data_id, c.group_id, c.tenant_id, " + body + ", " + digest + ", " + l.dataKeyColumn("c") +
		", c.app_name, c.type, c.src_user, c.src_ip, c.c_desc, c.c_use, c.effect, c.c_schema, c.gmt_create, c.gmt_modified, " + tagCol
}

func (q querier) scanConfig(r *sql.Rows, c *ConfigInfo) error {
	if err := q.scanRawConfig(r, c); err != nil {
		return err
	}
	c.Content, c.MD5, c.Err = q.open(c.ConfigKey, c.Content, c.MD5)
	return nil
}

// configScanner returns the function that scans the columns of configCols.
func (q querier) configScanner(content bool) func(*sql.Rows, *ConfigInfo) error {
	if content {
		return q.scanConfig
	}
	return q.scanRawConfig
}

// completeConfigs fills in the fields of scanned rows that need further queries.
func (q querier) completeConfigs(ctx context.Context, rows []ConfigInfo, content bool) error {
	if !content {
		if err := resolveDigests(ctx, q, "config_info", "id", rows); err != nil {
			return err
		}
	}
	return q.addDataKeys(ctx, rows)
}

// scanRawConfig scans a config row into c without decrypting the content.
func (q querier) scanRawConfig(r *sql.Rows, c *ConfigInfo) error {
	err := r.Scan(&c.ID, &c.DataID, stringScanner{&c.Group}, stringScanner{&c.Tenant}, stringScanner{&c.Content}, stringScanner{&c.MD5}, stringScanner{&c.EncryptedDataKey}, stringScanner{&c.AppName},
		&c.Type, &c.SrcUser, &c.SrcIP, &c.Desc, &c.Use, &c.Effect, &c.Schema, timeScanner{&c.Created}, timeScanner{&c.Modified}, &c.Tags)
	c.Tenant = q.layout.namespaceOf(c.Tenant)
	if c.Tags != nil {
		*c.Tags = distinctTags(*c.Tags)
	}
	return err
}

// configs lists the configs that match an SQL condition. tail holds ORDER BY and LIMIT clauses.
func (d *DB) configs(ctx context.Context, content, tags bool, cond string, args []any, tail string) ([]ConfigInfo, error) {
	s, err := d.querier(withHeld)
	if err != nil {
		return nil, err
	}
	return s.configs(ctx, content, tags, cond, args, tail)
}

func (q querier) configs(ctx context.Context, content, tags bool, cond string, args []any, tail string) ([]ConfigInfo, error) {
	from, and := q.layout.configSource()
	out, err := queryAll(ctx, q, "SELECT "+q.layout.configCols(content, tags)+from+and+cond+tail, args, q.configScanner(content))
	if err != nil {
		return nil, err
	}
	return out, q.completeConfigs(ctx, out, content)
}

// Config returns a config with its content and tags, or nil if it does not exist. If the database has
// other content than the node serves, Config first applies that change; see [DB.Sync].
func (d *DB) Config(ctx context.Context, k ConfigKey) (*ConfigInfo, error) {
	row, err := d.config(ctx, d.modeFor(k), k)
	if t := d.tracker(); err == nil && t != nil && t.isBehind(k, row) && t.CatchUp(ctx, writeTimeout/2, k) == nil {
		return d.config(OnPrimary(ctx), d.modeFor(k), k)
	}
	return row, err
}

// ConfigsByKeys is Config for several configs, with one query for each batch. The result lacks the configs
// that do not exist.
func (d *DB) ConfigsByKeys(ctx context.Context, keys []ConfigKey) (map[ConfigKey]*ConfigInfo, error) {
	q, err := d.querier(allowCache)
	if err != nil {
		return nil, err
	}
	all := make(map[ConfigKey]*ConfigInfo, len(keys))
	for part := range slices.Chunk(keys, limits.BatchRows) {
		cond, args := q.layout.matchKeys("c.", part)
		rows, err := q.configs(ctx, true, true, cond, args, "")
		if err != nil {
			return nil, err
		}
		for i := range rows {
			all[rows[i].ConfigKey] = new(rows[i]) // a copy does not keep the batch in memory
		}
	}
	for _, k := range keys {
		if t := d.tracker(); t == nil || !t.isBehind(k, all[k]) { // a held config counts as behind
			continue
		}
		if all[k], err = d.Config(ctx, k); err != nil {
			return nil, err
		}
	}
	maps.DeleteFunc(all, func(_ ConfigKey, row *ConfigInfo) bool { return row == nil })
	return all, nil
}

// LiveConfig returns a config with its content and tags, or nil if it does not exist. It never
// falls back to the local copy.
func (d *DB) LiveConfig(ctx context.Context, k ConfigKey) (*ConfigInfo, error) {
	return d.config(ctx, liveOnly, k)
}

func (d *DB) config(ctx context.Context, mode readMode, k ConfigKey) (*ConfigInfo, error) {
	s, err := d.querier(mode)
	if err != nil {
		return nil, err
	}
	return s.config(ctx, k)
}

func (q querier) config(ctx context.Context, k ConfigKey) (*ConfigInfo, error) {
	cond, args := q.layout.matchKey("c.", k)
	return firstOrNil(q.configs(ctx, true, true, cond, args, ""))
}

// ConfigsByIDs returns the configs with the given IDs, including content and tags. It ignores
// unknown IDs.
func (d *DB) ConfigsByIDs(ctx context.Context, ids []int64) ([]ConfigInfo, error) {
	var out []ConfigInfo
	for len(ids) > 0 {
		n := min(len(ids), 500)
		args := make([]any, n)
		for i, id := range ids[:n] {
			args[i] = id
		}
		part, err := d.configs(ctx, true, true, "c.id IN (?"+strings.Repeat(",?", n-1)+")", args, " ORDER BY c.id")
		if err != nil {
			return nil, err
		}
		out, ids = append(out, part...), ids[n:]
	}
	return out, nil
}

// ConfigPage returns up to limit configs whose ID is greater than afterID, in ID order. It reads
// content only if withContent is set, and never reads tags.
func (d *DB) ConfigPage(ctx context.Context, afterID int64, limit int, withContent bool) ([]ConfigInfo, error) {
	return d.configs(ctx, withContent, false, "c.id > ?", []any{afterID, limit}, " ORDER BY c.id LIMIT ?")
}

// ConfigsOf lists the configs of a namespace in ID order, without content.
func (d *DB) ConfigsOf(ctx context.Context, tenant string) ([]ConfigInfo, error) {
	s, err := d.querier(withHeld)
	if err != nil {
		return nil, err
	}
	cond, args := s.layout.match("c.tenant_id", s.layout.storedTenant(tenant))
	rows, err := s.configs(ctx, false, false, cond, args, " ORDER BY c.id")
	d.notice(rows)
	return rows, err
}

func (q querier) tagsBetween(ctx context.Context, first, last int64) (map[int64]string, error) {
	out := map[int64]string{}
	err := q.eachRow(ctx, "SELECT id, tag_name FROM config_tags_relation WHERE id BETWEEN ? AND ? ORDER BY id, nid", []any{first, last}, func(r *sql.Rows) error {
		var id int64
		var tag string
		if err := r.Scan(&id, stringScanner{&tag}); err != nil {
			return err
		}
		if all, ok := out[id]; ok {
			tag = distinctTags(all + "," + tag)
		}
		out[id] = tag
		return nil
	})
	return out, err
}

// ConfigSearch holds the criteria of a config search. Names must match exactly, unless Blur makes
// them patterns in which "*" is the only wildcard. An empty Group or DataID matches everything.
type ConfigSearch struct {
	Tenant  string // "" is the public namespace, not a wildcard
	Group   string
	DataID  string
	Blur    bool     // fuzzy search: "*" is a wildcard
	AppName string   // exact match
	Types   []string // a config must have one of these types
	Tags    []string // a config must have one of these tags
	// TagPatterns treats Tags as patterns, as Nacos 3 does. Without it, a config that has two of
	// the tags is returned twice, as in Nacos 2.5.
	TagPatterns bool
	Detail      string // content to search for: exact, or with Blur a substring that may contain "*"
	Content     bool   // include the content in the results
	TagColumn   bool   // include the tags in the results
}

// ErrSealed is returned for a search by content while encryption at rest is enabled.
var ErrSealed = errors.New("configs cannot be searched by content because they are encrypted at rest")

// Sealed reports whether content is encrypted at rest.
func (d *DB) Sealed() bool { return d.keyring.Seals() }

// SearchConfigs returns one page of matching configs, in ID order.
func (d *DB) SearchConfigs(ctx context.Context, q ConfigSearch, pageNo, size int) (Page[ConfigInfo], error) {
	s, err := d.querier(withHeld)
	if err != nil {
		return Page[ConfigInfo]{}, err
	}
	if q.Detail != "" && d.Sealed() {
		return Page[ConfigInfo]{}, ErrSealed
	}
	from, w, args := q.where(s.layout)
	p, err := queryPage(ctx, s, s.layout.configCols(q.Content, q.TagColumn), from+whereClause(w), args, " ORDER BY c.id", pageNo, size, s.configScanner(q.Content))
	if err != nil {
		return p, err
	}
	defer d.notice(p.Items)
	return p, s.completeConfigs(ctx, p.Items, q.Content)
}

func (s ConfigSearch) where(l *layout) (from string, w []string, args []any) {
	from, w = " FROM config_info c", l.withServedConfigs()
	tenant := l.storedTenant(s.Tenant)
	for _, f := range []struct{ column, value string }{{"c.tenant_id", tenant}, {"c.data_id", s.DataID}, {"c.group_id", s.Group}} {
		switch {
		case f.value == "" && f.column != "c.tenant_id":
		case s.Blur && f.value != "":
			c, a := l.like(l.exact(f.column), f.value, true, false)
			w, args = append(w, c), append(args, a)
		default:
			c, a := l.match(f.column, f.value)
			w, args = append(w, c), append(args, a...)
		}
	}
	if s.AppName != "" {
		w, args = append(w, l.padInsensitive.apply("c.app_name")+" = ?"), append(args, s.AppName)
	}
	if len(s.Types) > 0 {
		w = append(w, "c.type IN (?"+strings.Repeat(",?", len(s.Types)-1)+")")
		for _, t := range s.Types {
			args = append(args, t)
		}
	}
	if s.Detail != "" {
		c, a := l.like("c.content", s.Detail, s.Blur, s.Blur)
		w, args = append(w, c), append(args, a)
	}
	if len(s.Tags) > 0 {
		from, w, args = s.whereTags(l, from, w, args)
	}
	return from, w, args
}

func (s ConfigSearch) whereTags(l *layout, from string, w []string, args []any) (string, []string, []any) {
	if !s.TagPatterns {
		w = append(w, l.padInsensitive.apply("r.tag_name")+" IN (?"+strings.Repeat(",?", len(s.Tags)-1)+")")
		for _, t := range s.Tags {
			args = append(args, t)
		}
		return from + " JOIN config_tags_relation r ON r.id = c.id", w, args
	}
	or := make([]string, 0, len(s.Tags))
	for _, t := range s.Tags {
		c, a := l.like("r.tag_name", t, true, false)
		or, args = append(or, c), append(args, a)
	}
	return from, append(w, "c.id IN (SELECT r.id FROM config_tags_relation r WHERE "+strings.Join(or, " OR ")+")"), args
}

// CountOf counts the configs of a namespace.
func (d *DB) CountOf(ctx context.Context, tenant string) (n int64, err error) {
	s, err := d.querier(withHeld)
	if err != nil {
		return 0, err
	}
	from, and := s.layout.configSource()
	cond, args := s.layout.match("c.tenant_id", s.layout.storedTenant(tenant))
	_, err = s.queryRow(ctx, "SELECT COUNT(*)"+from+and+cond, args, &n)
	return n, err
}

// CountByTenant counts the configs of every namespace that has some.
func (d *DB) CountByTenant(ctx context.Context) (map[string]int64, error) {
	s, err := d.querier(withHeld)
	if err != nil {
		return nil, err
	}
	from, _ := s.layout.configSource()
	out := map[string]int64{}
	err = s.eachRow(ctx, "SELECT c.tenant_id, COUNT(*)"+from+" GROUP BY "+s.layout.exactGroups("c.tenant_id"), nil, func(r *sql.Rows) error {
		var t string
		var n int64
		if err := r.Scan(stringScanner{&t}, &n); err != nil {
			return err
		}
		out[s.layout.namespaceOf(t)] += n
		return nil
	})
	return out, err
}
