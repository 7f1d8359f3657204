package selfcheck

import (
	"context"
	"strconv"

	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/service/monitoring/alarm"
	"github.com/pharos-registry/pharos/service/monitoring/doctor"
)

// NacosSettings describes how the settings differ from those of the Nacos server that a node replaces.
type NacosSettings struct {
	Former        []Sign            // a former Nacos setup, and settings that Nacos would apply and Pharos does not
	Ambiguous     []Sign            // the Nacos version is ambiguous
	PublicSecrets string            // the keys whose values are publicly known
	Plugins       map[string]string // maps the ID of a check to the setting that enables a Nacos plugin
	Zone          string            // the time zone that Nacos used in the database
}

// Sign is a difference from Nacos, with its fix.
type Sign struct{ What, Cure string }

// Check adds a finding for each difference.
func (s *NacosSettings) Check(self string, found *doctor.Findings) {
	addSigns(found, "former_nacos", self, s.Former)
	addSigns(found, "settings_ambiguous", self, s.Ambiguous)
	if s.PublicSecrets != "" {
		found.Add(alarm.PublicSecret, self, "keys", s.PublicSecrets)
	}
	for check, key := range s.Plugins {
		found.Add(check, self, "key", key)
	}
}

func addSigns(found *doctor.Findings, check, self string, signs []Sign) {
	for _, s := range signs {
		found.Add(check, self, "sign", s.What, "cure", s.Cure)
	}
}

// CheckNacosDifferences adds a finding for each difference from the Nacos server that this server
// replaces or shares a database with.
func (d Databases) CheckNacosDifferences(ctx context.Context, set *NacosSettings, self string, found *doctor.Findings) {
	set.Check(self, found)
	ctx, cancel := context.WithTimeout(ctx, d.Timeout)
	defer cancel()
	CheckInheritedData(ctx, d.Main, d.External, set.Zone, self, found)
}

// CheckInheritedData adds a finding for each kind of data in db that Pharos does not serve, or may
// read differently than Nacos does. external is nil unless db is external.
func CheckInheritedData(ctx context.Context, db *persistence.DB, external *persistence.External, formerZone, self string, found *doctor.Findings) {
	defer checkAIData(ctx, db, found) // last, so that it cannot use up the timeout
	if external == nil {
		return
	}
	d, err := external.Doubts(ctx)
	if err != nil {
		return // the database_down check reports this error
	}
	if db.HistoryByTime() {
		found.Add("history_ids_unordered", "")
	}
	if statements, _ := external.MissingHistoryIndexes(ctx); statements != "" { // database_down reports an error
		found.Add("history_unindexed", "", "statements", statements)
	}
	if d.NoIdleTimeout {
		found.Add("no_transaction_timeout", self)
	}
	if d.NoSchemaLock {
		found.Add("no_schema_lock", "")
	}
	if d.NoReadOnly {
		found.Add("no_read_only_transactions", "")
	}
	if d.Mistaken {
		found.Add("layout_mistaken", "")
	}
	if d.Hidden != "" {
		found.Add("rows_hidden", "", "tenant", d.Tenant, "configs", d.Hidden)
	}
	if d.Unserved != "" {
		found.Add("rows_unserved", "", "ids", d.Unserved)
	}
	if d.CaseInsensitive != "" {
		found.Add("names_ignore_case", "", "tables", d.CaseInsensitive)
	}
	if d.Zone != "" {
		found.Add("zone_kept", self, "zone", d.Zone, "former", formerZone)
	}
	if d.Ahead > 0 {
		found.Add("history_ahead", self, "offset", d.Ahead.String())
	}
}

// checkAIData adds a finding if db holds data of the Nacos 3 AI registry other than MCP servers.
func checkAIData(ctx context.Context, db *persistence.DB, found *doctor.Findings) {
	if n, err := db.AIData(ctx); err == nil && n != (persistence.AIData{}) { // other checks report an outage
		found.Add("nacos_ai_data", "", "resources", strconv.FormatInt(n.Resources, 10), "configs", strconv.FormatInt(n.Configs, 10))
	}
}
