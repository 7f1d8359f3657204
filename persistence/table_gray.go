package persistence

import (
	"encoding/json"
	"errors"
	"strings"

	"github.com/pharos-registry/pharos/persistence/textutil"
)

// Names and rule values of canary versions, as Nacos 2.5 stores them.
const (
	// BetaName is the name of the canary version that targets a list of IP addresses.
	BetaName = "beta"
	// TagPrefix is the name prefix of canary versions that target a tag.
	TagPrefix = "tag_"

	grayVersion  = "1.0.0"
	betaPriority = 2147483647
	tagPriority  = 2147483646
)

// GrayRule selects the clients that receive a canary version.
type GrayRule struct {
	Type     string `json:"type"`
	Version  string `json:"version"`
	Expr     string `json:"expr"`
	Priority int64  `json:"priority"`
}

// BetaRule returns a rule that matches a comma-separated list of IP addresses.
func BetaRule(ips string) GrayRule { return GrayRule{"beta", grayVersion, ips, betaPriority} }

// TagRule returns a rule that matches clients with the given tag.
func TagRule(tag string) GrayRule { return GrayRule{"tag", grayVersion, tag, tagPriority} }

// ParseGrayRule parses the gray_rule column or the rule in a history row. As in Nacos, the priority
// is a number in the column and a string in the history.
func ParseGrayRule(s string) (GrayRule, error) {
	var r struct {
		GrayRule

		Priority json.Number `json:"priority"`
	}
	err := json.Unmarshal([]byte(s), &r)
	if err == nil && r.Priority != "" {
		r.GrayRule.Priority, err = r.Priority.Int64()
	}
	return r.GrayRule, err
}

// String encodes the rule for the gray_rule column, with the same escapes as Nacos.
func (r GrayRule) String() string {
	b, err := json.Marshal(r) // escapes <, > and &
	if err != nil {
		return "" // a struct of strings and a number always encodes
	}
	return strings.NewReplacer("=", `\u003d`, "'", `\u0027`).Replace(string(b))
}

// extInfo returns the ext_info value for a canary version's history row.
func (r GrayRule) extInfo(name string, user *string) *string {
	rule, err := json.Marshal(struct {
		Type     string `json:"type"`
		Expr     string `json:"expr"`
		Version  string `json:"version"`
		Priority int64  `json:"priority,string"`
	}{r.Type, r.Expr, r.Version, r.Priority})
	if err != nil {
		return nil // a struct of strings and a number always encodes
	}
	return extInfo("gray_name", name, "src_user", textutil.Deref(user), "gray_rule", string(rule))
}

// PublishGray inserts or replaces a canary version and adds a history row. The config itself need
// not exist.
//
// The op fails with ErrConflict if CAS does not match or if UpdateOnly is set and the version is
// missing, with ErrExists if InsertOnly is set and the version exists, with ErrValue if a value is
// too long, and with ErrTooMany if the version is new and the config already has Max canary
// versions.
type PublishGray struct {
	ConfigKey
	Writer

	Name             string // BetaName, or TagPrefix followed by the tag
	Rule             GrayRule
	Content          string
	MD5              string
	EncryptedDataKey string
	AppName          string
	CAS              string `json:",omitempty"` // MD5 that an existing version must have; "" matches any
	InsertOnly       bool   `json:",omitempty"`
	UpdateOnly       bool   `json:",omitempty"`
	Max              int    `json:",omitempty"` // maximum canary versions per config; 0 means no limit
}

func (g PublishGray) code() opCode {
	if g.InsertOnly || g.UpdateOnly {
		return opPublishGrayIf
	}
	return opPublishGray
}

// Earlier downgrades the op to log version 1, which lacks InsertOnly and UpdateOnly.
func (g PublishGray) Earlier() Op {
	g.InsertOnly, g.UpdateOnly = false, false
	return g
}

// rejectsEarly implements earlyRejecter.
func (PublishGray) rejectsEarly() {}

func (g PublishGray) run(tx *txn) (Result, error) {
	if !fitsColumns(g) {
		return Result{}, ErrValue
	}
	old, err := tx.lockGray(g.ConfigKey, g.Name)
	switch {
	case err != nil:
		return Result{}, err
	case old == nil && g.UpdateOnly, old != nil && g.CAS != "" && old.MD5 != "" && old.MD5 != g.CAS:
		return Result{}, ErrConflict
	case old != nil && g.InsertOnly:
		return Result{}, ErrExists
	case old == nil && g.Max > 0:
		if n, err := tx.countGray(g.ConfigKey); err != nil || n >= g.Max {
			return Result{}, firstErr(err, ErrTooMany)
		}
	}
	res, err := g.upsert(tx, old)
	if err != nil {
		return Result{}, err
	}
	res.NoHistory = !tx.layout.hasHistoryExt
	return res, g.addHistory(tx, old)
}

// upsert writes the canary version to config_info_gray and to the legacy tables, whichever exist.
func (g PublishGray) upsert(tx *txn, old *Gray) (res Result, err error) {
	sealed, err := tx.encrypt(g.ConfigKey, g.Content)
	if err != nil {
		return Result{}, err
	}
	res = Result{Created: old == nil, Time: g.Time}
	if !tx.layout.hasGray {
		res.ID, res.Time, err = g.writeLegacy(tx, sealed)
		return res, err
	}
	if res.ID, err = g.upsertGrayRows(tx, old, sealed); err != nil {
		return Result{}, err
	}
	if _, _, err := g.writeLegacy(tx, sealed); err != nil && !errors.Is(err, ErrUnsupported) {
		return Result{}, err
	}
	return res, nil
}

// upsertSkippingLegacy writes the canary version to config_info_gray but not to the legacy beta and
// tag tables, and returns the row's ID.
func (g PublishGray) upsertSkippingLegacy(tx *txn, old *Gray) (int64, error) {
	sealed, err := tx.encrypt(g.ConfigKey, g.Content)
	if err != nil {
		return 0, err
	}
	return g.upsertGrayRows(tx, old, sealed)
}

// addHistory records the new state for an insert, or the previous state for an update.
func (g PublishGray) addHistory(tx *txn, old *Gray) error {
	if old != nil {
		return tx.addHistory(old.toHistoryRow(g.Writer, "U"))
	}
	sealed, err := tx.encrypt(g.ConfigKey, g.Content)
	if err != nil {
		return err
	}
	return tx.addHistory(historyRow{
		key: g.ConfigKey, appName: g.AppName, storedContent: sealed, md5: g.MD5, dataKey: g.EncryptedDataKey,
		writer: g.Writer, op: "I", grayName: g.Name, extInfo: g.Rule.extInfo(g.Name, g.SrcUser),
	})
}

// toHistoryRow returns a history row for this state of the canary version. g.Content must be in its
// stored form.
func (g *Gray) toHistoryRow(writer Writer, op string) historyRow {
	h := historyRow{
		id: g.ID, key: g.ConfigKey, appName: g.AppName, storedContent: g.Content, md5: g.MD5, dataKey: g.EncryptedDataKey,
		writer: writer, op: op, grayName: g.Name,
	}
	if r, err := ParseGrayRule(g.Rule); err == nil {
		h.extInfo = r.extInfo(g.Name, g.SrcUser)
	}
	return h
}

// upsertGrayRows writes the row in config_info_gray and, in the Nacos 3 layout, its compatibility
// row under tenant "".
func (g PublishGray) upsertGrayRows(tx *txn, old *Gray, sealed string) (id int64, err error) {
	id, err = g.writeRow(tx, tx.layout.storedTenant(g.Tenant), old, sealed)
	needsCompatRow := tx.layout.publicTenantID != "" && g.Tenant == ""
	if err != nil || !needsCompatRow {
		return id, err
	}
	compat, err := tx.rowIDs("config_info_gray", "", keyPairs("", g.ConfigKey, "", "gray_name", g.Name))
	if err != nil {
		return 0, err
	}
	user := compatRowUser
	g.SrcUser = &user
	if len(compat) > 0 {
		_, err = g.writeRow(tx, "", &Gray{ID: compat[0]}, sealed)
	} else {
		_, err = g.writeRow(tx, "", nil, sealed)
	}
	return id, err
}

func (g PublishGray) writeRow(tx *txn, tenant string, old *Gray, sealed string) (int64, error) {
	at := tx.layout.timeValue(g.Time)
	if old == nil {
		id, err := tx.insert("INSERT INTO config_info_gray (data_id, group_id, tenant_id, gray_name, gray_rule, app_name, content, md5, encrypted_data_key, src_ip, src_user, gmt_create, gmt_modified) VALUES (?,?,?,?,?,?,?,?,?,?,?,?,?)",
			g.DataID, g.Group, tenant, g.Name, g.Rule.String(), g.AppName, sealed, g.MD5, g.EncryptedDataKey, g.SrcIP, g.SrcUser, at, at)
		return id, tx.explainDuplicate(err, "config_info_gray", keyPairs("", g.ConfigKey, tenant, "gray_name", g.Name))
	}
	_, err := tx.exec("UPDATE config_info_gray SET gray_rule = ?, app_name = ?, content = ?, md5 = ?, encrypted_data_key = ?, src_ip = ?, src_user = ?, gmt_modified = ? WHERE id = ?",
		g.Rule.String(), g.AppName, sealed, g.MD5, g.EncryptedDataKey, g.SrcIP, g.SrcUser, at, old.ID)
	return old.ID, err
}

// RemoveGray deletes a canary version and adds a history row. It fails with ErrNotFound if the
// version does not exist.
type RemoveGray struct {
	ConfigKey
	Writer

	Name string
	CAS  string `json:",omitempty"` // required MD5, or the op fails with ErrConflict; "" matches any
}

func (g RemoveGray) code() opCode {
	if g.CAS != "" {
		return opRemoveGrayIf
	}
	return opRemoveGray
}

// Earlier downgrades the op to log version 1, which lacks CAS.
func (g RemoveGray) Earlier() Op {
	g.CAS = ""
	return g
}

func (RemoveGray) rejectsEarly() {}

func (g RemoveGray) run(tx *txn) (Result, error) {
	old, err := tx.lockGray(g.ConfigKey, g.Name)
	if err != nil {
		return Result{}, err
	}
	if old == nil {
		return Result{}, ErrNotFound
	}
	if g.CAS != "" && old.MD5 != g.CAS {
		return Result{}, ErrConflict
	}
	if tx.layout.hasGray {
		if err := tx.deleteRows("config_info_gray", keyPairs("", g.ConfigKey, tx.layout.storedTenant(g.Tenant), "gray_name", g.Name)); err != nil {
			return Result{}, err
		}
		if tx.layout.publicTenantID != "" && g.Tenant == "" {
			if err := tx.deleteRows("config_info_gray", keyPairs("", g.ConfigKey, "", "gray_name", g.Name)); err != nil {
				return Result{}, err
			}
		}
	}
	if err := tx.removeLegacyGray(g.ConfigKey, g.Name); err != nil {
		return Result{}, err
	}
	return Result{ID: old.ID, N: 1, Time: g.Time, NoHistory: !tx.layout.hasHistoryExt}, tx.addHistory(old.toHistoryRow(g.Writer, "D"))
}

// firstErr returns err, or fallback if err is nil.
func firstErr(err, fallback error) error {
	if err != nil {
		return err
	}
	return fallback
}
