package persistence

import (
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/pharos-registry/pharos/persistence/internal/smalltable"
)

// Event is a change to the configs, accounts or namespaces that a node serves. Watchers must not
// modify it. The event of a write is sent to peers as JSON, so fields may only be added.
type Event struct {
	Kind   EventKind   `json:"kind"`
	Cause  Cause       `json:"-"`
	Key    ConfigKey   `json:"key"`
	Main   *ConfigInfo `json:"main,omitempty"`
	Grays  []Gray      `json:"grays,omitempty"`
	Tables []string    `json:"-"` // for AccountsChanged and NamespacesChanged
	Edits  []Edit      `json:"-"` // the whole effect of a Committed write to Tables, if it is known

	// These fields describe a write to an external database.
	HistoryID   int64     `json:"nid,omitempty"`      // see [Result]
	ReplacedMD5 string    `json:"replaced,omitempty"` // the MD5 of the main version in that history row, if it is known
	Time        time.Time `json:"time,omitzero"`
	Superseded  bool      `json:"-"` // a peer's later write is already served, so caches must ignore the event
}

// Size returns the length of the event's content in bytes.
func (e *Event) Size() int { return Versions{Main: e.Main, Grays: e.Grays}.Size() }

// EventKind says which fields of an [Event] are set, and what they replace.
type EventKind uint8

// Kinds of events. Nodes exchange these values.
const (
	ConfigChanged     EventKind = iota // Main and Grays are the whole config; both are empty after a deletion
	MainChanged                        // Main replaces the main version
	MetadataChanged                    // the nonzero ID, Desc and Tags of Main replace the main version's
	GrayChanged                        // Grays has one new or changed canary version
	GrayRemoved                        // Grays has the name of one removed canary version
	HistoryChanged                     // a change that was made with SQL has been added to the config's history
	AccountsChanged                    // users, roles, permissions or revocations
	NamespacesChanged                  // namespaces or their policies
	ConfigsReset                       // any config may have changed, so a cache must be loaded again
)

// Cause is how a node learned of an [Event].
type Cause uint8

// Causes of events.
const (
	Committed Cause = iota // an op was committed: by any node to an embedded database, or by this node
	Found                  // this node found new content in the database, and its peers may lack it
	Reloaded               // any other read, as after a peer's report; the data may be unchanged
)

// feed holds the functions that were passed to Watch.
type feed struct {
	mu       sync.Mutex // serializes changes of watchers
	watchers atomic.Pointer[[]func(*Event)]
}

// Watch registers fn to be called for each change, whichever node, server or person made it. The
// events of a config arrive in order, and the event of an op arrives before Apply returns. An
// external database reveals other changes when [DB.Sync] is called. fn must not block.
func (d *DB) Watch(fn func(*Event)) {
	d.feed.mu.Lock()
	defer d.feed.mu.Unlock()
	d.feed.watchers.Store(new(append(slices.Clip(d.feed.all()), fn)))
}

func (f *feed) all() []func(*Event) {
	if w := f.watchers.Load(); w != nil {
		return *w
	}
	return nil
}

func (f *feed) emit(e *Event) {
	for _, fn := range f.all() {
		fn(e)
	}
}

// emitTables emits an event for each kind of data in the given small tables.
func (f *feed) emitTables(names []string, cause Cause, edits []Edit) {
	emit := func(data smalltable.Kind, kind EventKind) {
		if slices.ContainsFunc(smalltable.All, func(t smalltable.Table) bool { return t.Kind == data && slices.Contains(names, t.Name) }) {
			f.emit(&Event{Kind: kind, Cause: cause, Tables: names, Edits: edits})
		}
	}
	emit(smalltable.Accounts, AccountsChanged)
	emit(smalltable.Namespaces, NamespacesChanged)
}

// emitCommit translates a committed op into events.
func (d *DB) emitCommit(op Op, res *Result) {
	emit := func(e *Event) {
		if t := d.tracker(); t != nil {
			e.HistoryID, e.ReplacedMD5, e.Time = res.HistoryID, res.ReplacedMD5, res.Time
			t.Commit(e)
		} else {
			d.feed.emit(e)
		}
	}
	switch o := op.(type) {
	case PublishConfig:
		emit(&Event{Kind: MainChanged, Key: o.ConfigKey, Main: o.publishedRow(res)})
	case UpdateMetadata:
		emit(&Event{Kind: MetadataChanged, Key: o.ConfigKey, Main: &ConfigInfo{Desc: o.Desc, Tags: o.Tags}})
	case writeBackConfig:
		emit(&Event{Kind: MetadataChanged, Key: o.ConfigKey, Main: &ConfigInfo{ID: res.ID}})
	case RemoveConfig:
		emit(&Event{Kind: ConfigChanged, Key: o.ConfigKey})
	case RemoveConfigs:
		for _, k := range res.Keys {
			emit(&Event{Kind: ConfigChanged, Key: k})
		}
	case PublishGray:
		emit(&Event{Kind: GrayChanged, Key: o.ConfigKey, Grays: []Gray{{
			ConfigKey: o.ConfigKey, Name: o.Name, Rule: o.Rule.String(), Content: o.Content, MD5: o.MD5,
			EncryptedDataKey: o.EncryptedDataKey, AppName: o.AppName, Created: res.Time, Modified: res.Time,
		}}})
	case RemoveGray:
		emit(&Event{Kind: GrayRemoved, Key: o.ConfigKey, Grays: []Gray{{ConfigKey: o.ConfigKey, Name: o.Name}}})
	case *addRecords:
		for _, k := range res.Keys {
			d.feed.emit(&Event{Kind: HistoryChanged, Key: k})
		}
	case CorrectDigests:
		d.feed.emit(&Event{Kind: ConfigsReset})
	default:
		if tables := tablesOf(op); tables != nil {
			if t := d.tracker(); t != nil {
				t.CommitEdits(op, tables, res.Edits)
			}
			d.feed.emitTables(tables, Committed, res.Edits)
		}
	}
}

// publishedRow returns the main version that c has written.
func (c *PublishConfig) publishedRow(res *Result) *ConfigInfo {
	if res.Row != nil {
		return res.Row
	}
	return &ConfigInfo{
		ConfigKey: c.ConfigKey, ID: res.ID, Content: c.Content, MD5: c.MD5, EncryptedDataKey: c.EncryptedDataKey,
		AppName: res.AppName, Type: res.Type, SrcUser: c.SrcUser, Desc: res.Desc, Modified: res.Time, Tags: res.Tags,
	}
}

// tablesOf returns the small tables that op may write to.
func tablesOf(op Op) []string {
	switch o := op.(type) {
	case CreateUser, UpdatePassword, RemoveUser, AddRole, RemoveRole, AddPermission, RemovePermission, AccountBatch:
		return []string{smalltable.Users, smalltable.Roles, smalltable.Permissions, smalltable.Revocations}
	case RevokeTokens, EndSession:
		return []string{smalltable.Revocations, smalltable.EndedSessions}
	case CreateTenant, UpdateTenant, RemoveTenant, PutPolicy:
		return []string{smalltable.Tenants, smalltable.Policies}
	case PutPreference:
		return []string{smalltable.Preferences}
	case writeBackTable:
		return []string{o.Table}
	}
	return nil
}
