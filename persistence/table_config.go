package persistence

import (
	"cmp"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/pharos-registry/pharos/persistence/textutil"
)

// Op codes for configs. They are stored in the Raft log and must never change.
const (
	opPublishConfig         opCode = 200
	opRemoveConfig          opCode = 201
	opRemoveConfigs         opCode = 202
	opUpdateMetadata        opCode = 203
	opPublishConfigKeep     opCode = 204 // PublishConfig with Keep
	opRemoveConfigAndGrays  opCode = 205 // RemoveConfig with Grays
	opRemoveConfigsAndGrays opCode = 206 // RemoveConfigs with Grays
	opPublishUnmodified     opCode = 207 // PublishConfig with LastModified
	opRemoveUnmodified      opCode = 208 // RemoveConfig with LastModified
	opPublishGray           opCode = 210
	opRemoveGray            opCode = 211
	opPublishGrayIf         opCode = 212 // PublishGray with InsertOnly or UpdateOnly
	opRemoveGrayIf          opCode = 213 // RemoveGray with CAS
	opPurgeHistory          opCode = 220
	opEnsureCapacity        opCode = 230
	opUpdateCapacity        opCode = 231
	opCorrectUsage          opCode = 232
	opInitCapacity          opCode = 233
	opMergeAggregate        opCode = 240
)

// maxNoteLength is the maximum length of a change note, in characters. The database does not enforce it.
const maxNoteLength = 1024

// Writer records who made a change, from which address and when.
type Writer struct {
	SrcUser *string   // nil is stored as NULL
	SrcIP   string    // client address of the request
	Time    time.Time // time of the request
	Note    string    `json:",omitempty"` // reason for the change
	// Message is a change note from an application, stored under the key that Nacos 3.3 reads.
	Message string `json:",omitempty"`
}

// PublishConfig inserts or replaces a config and adds a history row.
//
// The Result has the config's ID, whether the config was created, and its modification time. The op
// fails with ErrConflict if CAS does not match or if UpdateOnly is set and the config is missing,
// with ErrExists if InsertOnly is set and the config exists, and with ErrValue if a value is too
// long, a tag is repeated, or the database cannot distinguish the name from an existing one.
type PublishConfig struct {
	ConfigKey
	Writer

	Content          string
	MD5              string  // lowercase hex digest of the UTF-8 content
	EncryptedDataKey string  // empty unless the client encrypted the content
	AppName          *string // nil keeps the stored value
	Tags             *string // comma-separated; nil keeps the stored tags, "" removes them
	Type             *string // for this and the next four fields, nil stores NULL unless Keep is set
	Desc             *string
	Use              *string
	Effect           *string
	Schema           *string

	CAS        string  `json:",omitempty"` // MD5 that an existing config must have; "" matches any; ignored on insert
	InsertOnly bool    `json:",omitempty"`
	UpdateOnly bool    `json:",omitempty"` // fail with ErrConflict if the config does not exist
	Count      *Quotas `json:",omitempty"` // default quotas; if not nil, the usage counters are updated

	Keep    bool   `json:",omitempty"` // merge mode: nil fields retain their stored values; requires log version 2
	NewType string `json:",omitempty"` // type of a new config if Type is nil; "" stores NULL

	// LastModified, if set, is the modification time that an existing config must have. Unlike CAS, it
	// detects that the same content was published again. It requires log version 10.
	LastModified time.Time `json:",omitzero"`
}

func (c PublishConfig) code() opCode {
	if !c.LastModified.IsZero() {
		return opPublishUnmodified
	}
	if c.Keep {
		return opPublishConfigKeep
	}
	return opPublishConfig
}

// Earlier downgrades the op by one step, for a cluster in which some members do not support it. The
// first step drops LastModified. The second yields log version 1, which stores NULL for a nil Type, Desc,
// Use, Effect or Schema instead of keeping the stored value.
func (c PublishConfig) Earlier() Op {
	if !c.LastModified.IsZero() {
		c.LastModified = time.Time{}
		return c
	}
	if c.Type == nil && c.NewType != "" {
		c.Type = &c.NewType
	}
	c.Keep, c.NewType = false, ""
	return c
}

func (PublishConfig) rejectsEarly() {}

func (c PublishConfig) run(tx *txn) (Result, error) {
	if !c.isStorable() {
		return Result{}, ErrValue
	}
	old, err := tx.lockConfig(c.ConfigKey)
	if err != nil {
		return Result{}, err
	}
	if err := c.check(tx, old); err != nil {
		return Result{}, err
	}
	sealed, err := tx.encrypt(c.ConfigKey, c.Content)
	if err != nil {
		return Result{}, err
	}
	if old == nil {
		return c.completed(nil).insert(tx, sealed)
	}
	return c.completed(old).update(tx, old, sealed, c.Tags != nil)
}

// isStorable enforces the column limits of an external database.
func (c PublishConfig) isStorable() bool { return fitsColumns(c) && areTagsValid(c.Tags) }

// check returns a Refusal if the locked row, which may be nil, does not meet the precondition.
func (c PublishConfig) check(tx *txn, old *storedConfig) error {
	switch {
	case old == nil && c.UpdateOnly:
		return ErrConflict
	case old == nil:
	case c.InsertOnly:
		return ErrExists
	case old.isModifiedSince(c.LastModified):
		return ErrConflict
	case c.CAS != "":
		// A row without an MD5 matches any CAS.
		if ok, err := tx.hasDigest(c.ConfigKey, old, c.CAS); err != nil || (!ok && old.md5 != "") {
			return firstErr(err, ErrConflict)
		}
	}
	return nil
}

// completed returns c with the values that the config has after the write. old is nil for a new config.
func (c PublishConfig) completed(old *storedConfig) PublishConfig {
	if old == nil {
		if c.Type == nil && c.NewType != "" {
			c.Type = new(c.NewType)
		}
		return c
	}
	c.AppName, c.Tags = cmp.Or(c.AppName, &old.appName), cmp.Or(c.Tags, old.tags)
	if c.Keep {
		c.fillFromStored(old)
	}
	return c
}

// result returns the Result of a completed op. old is nil for a new config.
func (c PublishConfig) result(tx *txn, id int64, old *storedConfig) Result {
	res := Result{
		ID: id, Created: old == nil, Time: tx.layout.truncateTime(c.Time),
		AppName: textutil.Deref(c.AppName), Tags: normalizeTags(c.Tags), Type: c.Type, Desc: c.Desc,
	}
	created := res.Time
	if old != nil {
		created, res.ReplacedMD5 = old.created, old.md5
	}
	res.Row = c.writtenRow(tx, &res, created)
	return res
}

func (c PublishConfig) insert(tx *txn, sealed string) (Result, error) {
	id, err := c.insertRow(tx, tx.layout.storedTenant(c.Tenant), sealed)
	if err != nil {
		return Result{}, err
	}
	if err := tx.writeCompatRow(c, sealed); err != nil {
		return Result{}, err
	}
	if err := tx.addHistory(c.creationRow(sealed)); err != nil {
		return Result{}, err
	}
	return c.result(tx, id, nil), c.Count.adjustUsage(tx, c.ConfigKey, 1, c.Time)
}

func (c PublishConfig) insertRow(tx *txn, tenant, sealed string) (int64, error) {
	id, err := tx.insert(tx.layout.configInsert(1), c.insertedValues(tx.layout, tenant, sealed)...)
	if err != nil {
		return 0, tx.explainDuplicate(err, "config_info", keyPairs("", c.ConfigKey, tenant))
	}
	if err := tx.removeOrphanedTags(id); err != nil {
		return 0, err
	}
	if err := tx.setDataKey(c.ConfigKey, "", c.EncryptedDataKey); err != nil {
		return 0, err
	}
	return id, tx.addTags(id, tenant, c.ConfigKey, c.Tags)
}

// update replaces the row old, and also its tags if setTags is true.
func (c PublishConfig) update(tx *txn, old *storedConfig, sealed string, setTags bool) (Result, error) {
	if err := tx.copyToHistory(old, c.Writer, "U"); err != nil {
		return Result{}, err
	}
	query := "UPDATE config_info SET " + strings.Join(tx.layout.updatedColumns(), " = ?, ") + " = ? WHERE id = ?"
	if _, err := tx.exec(query, append(c.updatedValues(tx.layout, sealed), old.id)...); err != nil {
		return Result{}, err
	}
	if err := tx.setDataKey(c.ConfigKey, old.dataKey, c.EncryptedDataKey); err != nil {
		return Result{}, err
	}
	if setTags && old.tags != nil {
		if _, err := tx.exec("DELETE FROM config_tags_relation WHERE id = ?", old.id); err != nil {
			return Result{}, err
		}
	}
	if setTags {
		if err := tx.addTags(old.id, tx.layout.storedTenant(c.Tenant), c.ConfigKey, c.Tags); err != nil {
			return Result{}, err
		}
	}
	return c.result(tx, old.id, old), tx.writeCompatRow(c, sealed)
}

// fillFromStored sets each of Type, Desc, Use, Effect and Schema that is nil to its stored value.
func (c *PublishConfig) fillFromStored(old *storedConfig) {
	for _, f := range []struct {
		info   **string
		stored *string
	}{{&c.Type, old.typ}, {&c.Desc, old.desc}, {&c.Use, old.use}, {&c.Effect, old.effect}, {&c.Schema, old.schema}} {
		if *f.info == nil {
			*f.info = f.stored
		}
	}
}

// RemoveConfig deletes a config and adds a history row. It fails with ErrNotFound if the config
// does not exist.
type RemoveConfig struct {
	ConfigKey
	Writer

	Count *Quotas `json:",omitempty"` // default quotas; if not nil, the usage counters are updated
	CAS   string  `json:",omitempty"` // MD5 that the config must have; "" matches any
	Grays bool    `json:",omitempty"` // also delete its canary versions; requires log version 2

	LastModified time.Time `json:",omitzero"` // as in PublishConfig
}

func (c RemoveConfig) code() opCode {
	if !c.LastModified.IsZero() {
		return opRemoveUnmodified
	}
	if c.Grays {
		return opRemoveConfigAndGrays
	}
	return opRemoveConfig
}

// Earlier downgrades the op by one step. The first drops LastModified. The second yields log version 1,
// which leaves canary versions in place.
func (c RemoveConfig) Earlier() Op {
	if !c.LastModified.IsZero() {
		c.LastModified = time.Time{}
		return c
	}
	c.Grays = false
	return c
}

func (RemoveConfig) rejectsEarly() {}

func (c RemoveConfig) run(tx *txn) (Result, error) {
	old, err := tx.lockConfig(c.ConfigKey)
	if err != nil {
		return Result{}, err
	}
	if err := c.check(tx, old); err != nil {
		return Result{}, err
	}
	return Result{ID: old.id, N: 1, Time: tx.layout.truncateTime(c.Time), ReplacedMD5: old.md5}, tx.removeConfig(old, c.ConfigKey, c.Writer, c.Count, c.Grays)
}

// check returns a Refusal if the locked row, which may be nil, does not meet the precondition.
func (c RemoveConfig) check(tx *txn, old *storedConfig) error {
	if old == nil {
		return ErrNotFound
	}
	if old.isModifiedSince(c.LastModified) {
		return ErrConflict
	}
	if c.CAS == "" {
		return nil
	}
	if ok, err := tx.hasDigest(c.ConfigKey, old, c.CAS); !ok {
		return firstErr(err, ErrConflict)
	}
	return nil
}

// RemoveConfigs deletes configs by ID and ignores unknown IDs. Result.Keys lists the deleted
// configs. It occurs only in stored Raft logs.
type RemoveConfigs struct {
	IDs []int64
	Writer

	Count *Quotas `json:",omitempty"` // default quotas; if not nil, the usage counters are updated
	Grays bool    `json:",omitempty"` // also delete their canary versions; requires log version 2
}

func (c RemoveConfigs) code() opCode {
	if c.Grays {
		return opRemoveConfigsAndGrays
	}
	return opRemoveConfigs
}

func (c RemoveConfigs) run(tx *txn) (Result, error) {
	res := Result{Time: tx.layout.truncateTime(c.Time)}
	for _, id := range c.IDs {
		k, err := tx.configKeyByID(id)
		if err != nil {
			return Result{}, err
		}
		if k == nil {
			continue
		}
		old, err := tx.lockConfig(*k)
		if err != nil {
			return Result{}, err
		}
		if old == nil {
			continue
		}
		if err := tx.removeConfig(old, *k, c.Writer, c.Count, c.Grays); err != nil {
			return Result{}, err
		}
		res.Keys = append(res.Keys, *k)
		res.N++
	}
	return res, nil
}

// UpdateMetadata changes a config's description and tags, but not its content, MD5, timestamps or
// history. It fails with ErrNotFound if the config does not exist.
type UpdateMetadata struct {
	ConfigKey

	Tags *string // comma-separated; nil keeps the stored tags
	Desc *string // nil keeps the stored value
}

func (UpdateMetadata) code() opCode  { return opUpdateMetadata }
func (UpdateMetadata) rejectsEarly() {}

func (m UpdateMetadata) run(tx *txn) (Result, error) {
	if !fitsWidthOrNil(m.Desc, 256) || !areTagsValid(m.Tags) {
		return Result{}, ErrValue
	}
	old, err := tx.lockConfig(m.ConfigKey)
	if err != nil {
		return Result{}, err
	}
	if old == nil {
		return Result{}, ErrNotFound
	}
	if m.Desc != nil {
		if _, err := tx.exec("UPDATE config_info SET c_desc = ? WHERE id = ?", *m.Desc, old.id); err != nil {
			return Result{}, err
		}
	}
	if m.Tags != nil {
		if _, err := tx.exec("DELETE FROM config_tags_relation WHERE id = ?", old.id); err != nil {
			return Result{}, err
		}
	}
	return Result{ID: old.id}, tx.addTags(old.id, tx.layout.storedTenant(m.Tenant), m.ConfigKey, m.Tags)
}

// fitsWidth reports whether s has at most n characters.
func fitsWidth(s string, n int) bool { return len(s) <= n || utf8.RuneCountInString(s) <= n }

func fitsWidthOrNil(s *string, n int) bool { return s == nil || fitsWidth(*s, n) }

// areTagsValid reports whether all tags fit their column and are distinct. Like the table's unique
// key, it ignores trailing spaces.
func areTagsValid(tags *string) bool {
	items := splitTags(tags)
	seen := make(map[string]bool, len(items))
	for _, t := range items {
		k := strings.TrimRight(t, " ")
		if !fitsWidth(t, 128) || seen[k] {
			return false
		}
		seen[k] = true
	}
	return true
}

// splitTags splits a comma-separated list and drops trailing empty tags.
func splitTags(tags *string) []string {
	if tags == nil {
		return nil
	}
	s := strings.TrimRight(*tags, ",")
	if s == "" {
		return nil
	}
	return strings.Split(s, ",")
}
