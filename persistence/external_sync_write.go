package persistence

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/pharos-registry/pharos/persistence/internal/reconcile"
	"github.com/pharos-registry/pharos/persistence/textutil"
)

// A write must act on the version that clients see, and must follow that version in the history.
// Before it, a held config is stored again, and a change that was made with SQL is recorded.

// unnoticedError aborts a write that has found a change which the tracker does not know.
type unnoticedError struct{ key ConfigKey }

// Error implements error.
func (unnoticedError) Error() string { return "the config was changed in the database" }

// Unwrap makes the error a [Refusal].
func (unnoticedError) Unwrap() error { return ErrConflict }

type trackedWriteKey struct{}

// trackedWrite connects the transaction of an op with the tracker.
type trackedWrite struct {
	tracker   *tracking
	isRetry   bool  // an unnoticed change no longer fails the op, and is recorded after it
	historyID int64 // of the last history row that the op has added
}

func (w *trackedWrite) apply(ctx context.Context, op Op) (Result, error) {
	return w.tracker.db.external.apply(context.WithValue(ctx, trackedWriteKey{}, w), op)
}

// write applies op to the external database. If op finds a change that the tracker does not know, write applies
// and records that change, and retries op once.
func (t *tracking) write(ctx context.Context, op Op) (Result, error) {
	if tables := tablesOf(op); tables != nil {
		if err := t.WriteBackTables(ctx, tables); err != nil {
			return Result{}, err
		}
	}
	res, err := (&trackedWrite{tracker: t}).apply(ctx, op)
	unnoticed, ok := errors.AsType[unnoticedError](err)
	if !ok {
		return res, err
	}
	if err := t.CatchUp(ctx, writeTimeout, unnoticed.key); err != nil {
		return Result{}, err
	}
	return (&trackedWrite{tracker: t, isRetry: true}).apply(ctx, op)
}

// isBehind reports whether a row, which may be nil, shows a change that is not applied or not recorded.
func (t *tracking) isBehind(k ConfigKey, row *ConfigInfo) bool {
	served := t.state.Served(reconcile.Key(k))
	exists := row != nil
	if served.HasMain != exists || (exists && row.MD5 != served.MD5) {
		return true // not applied
	}
	return t.state.HasUnsentRecords(reconcile.Key(k)) && !t.state.IsRewinding()
}

// checkNoticed returns an unnoticedError if the history lacks a change to a locked version, which has
// the given MD5. The MD5 is "" if the version does not exist.
func (t *txn) checkNoticed(k ConfigKey, canary, md5 string) error {
	w, ok := t.Statement.Context.Value(trackedWriteKey{}).(*trackedWrite)
	if !ok || !t.layout.external {
		return nil
	}
	ok, err := w.tracker.state.CheckWrite(t.Statement.Context, historyReader{t.querier()}, reconcile.Key(k), canary, md5, w.isRetry)
	if err == nil && !ok {
		return unnoticedError{k}
	}
	return err
}

// served returns what this node serves of a config. It is empty unless the write is tracked.
func (t *txn) served(k ConfigKey) reconcile.Version {
	if w, ok := t.Statement.Context.Value(trackedWriteKey{}).(*trackedWrite); ok {
		return w.tracker.state.Served(reconcile.Key(k))
	}
	return reconcile.Version{}
}

// checkCanariesNoticed is checkNoticed for the served canary versions that are not among the stored names.
func (t *txn) checkCanariesNoticed(k ConfigKey, stored []string) (err error) {
	for _, c := range t.served(k).Canaries {
		if err == nil && !slices.Contains(stored, c.Name) {
			err = t.checkNoticed(k, c.Name, "")
		}
	}
	return err
}

// runChecked runs op. If op changes only a canary version, runChecked first returns an unnoticedError if the
// served main version has vanished, so that the retry finds the config held, and stores it again.
func (t *txn) runChecked(op Op) (Result, error) {
	var err error
	switch o := op.(type) {
	case PublishGray:
		err = t.checkMainExists(o.ConfigKey)
	case RemoveGray:
		err = t.checkMainExists(o.ConfigKey)
	}
	if err != nil {
		return Result{}, err
	}
	return op.run(t)
}

func (t *txn) checkMainExists(k ConfigKey) error {
	w, ok := t.Statement.Context.Value(trackedWriteKey{}).(*trackedWrite)
	if !ok || !t.layout.external || w.isRetry || !w.tracker.state.Served(reconcile.Key(k)).HasMain {
		return nil
	}
	ids, err := t.rowIDs("config_info", "", keyPairs("", k, t.layout.storedTenant(k.Tenant)))
	if err == nil && len(ids) == 0 {
		return unnoticedError{k}
	}
	return err
}

// runReinstating runs op, after storing the held config that op changes.
func (d *DB) runReinstating(ctx context.Context, tx *txn, op Op) (res Result, _ error) {
	if w, ok := ctx.Value(trackedWriteKey{}).(*trackedWrite); ok {
		if tablesOf(op) != nil {
			return w.tracker.runEditing(tx, op)
		}
		defer func() { res.HistoryID = w.historyID }()
	}
	t := d.tracker()
	if one, ok := op.(interface{ lockKey() ConfigKey }); ok && t != nil && t.state.HoldsConfigs() {
		v, err := t.heldVersions(ctx, one.lockKey())
		if err != nil {
			return Result{}, err
		}
		if err := tx.reinstate(v); err != nil {
			return Result{}, err
		}
	}
	return tx.runChecked(op)
}

// reinstate inserts the rows of a config without history. It does nothing if v is empty or the config exists.
func (t *txn) reinstate(v Versions) error {
	c := v.Main
	if c == nil {
		return nil
	}
	if old, err := t.lockConfigRow(c.ConfigKey); err != nil || old != nil {
		return err
	}
	sealed, err := t.encrypt(c.ConfigKey, c.Content)
	if err != nil {
		return err
	}
	op := c.asPublish()
	id, err := op.insertRow(t, t.layout.storedTenant(c.Tenant), sealed)
	if err != nil {
		return err
	}
	if c.Created.Unix() > 0 {
		if _, err := t.exec("UPDATE config_info SET gmt_create = ? WHERE id = ?", t.layout.timeValue(c.Created), id); err != nil {
			return err
		}
	}
	for i := range v.Grays {
		if err := t.reinstateGray(&v.Grays[i]); err != nil {
			return err
		}
	}
	return t.writeCompatRow(op, sealed)
}

func (c *ConfigInfo) asPublish() PublishConfig {
	at := c.Modified
	if at.Unix() <= 0 { // a timestamp column may reject it
		at = time.Now()
	}
	return PublishConfig{
		ConfigKey: c.ConfigKey, SrcUser: c.SrcUser, SrcIP: textutil.Deref(c.SrcIP), Time: at, MD5: c.MD5, EncryptedDataKey: c.EncryptedDataKey,
		AppName: &c.AppName, Tags: c.Tags, Type: c.Type, Desc: c.Desc, Use: c.Use, Effect: c.Effect, Schema: c.Schema,
	}
}

func (t *txn) reinstateGray(g *Gray) error {
	old, err := t.lockGrayRow(g.ConfigKey, g.Name)
	rule, ruleErr := ParseGrayRule(g.Rule)
	isUsable := ruleErr == nil && g.Err == nil
	if err == nil && old == nil && isUsable {
		_, err = PublishGray{
			ConfigKey: g.ConfigKey, SrcUser: g.SrcUser, SrcIP: textutil.Deref(g.SrcIP), Time: g.Modified,
			Name: g.Name, Rule: rule, Content: g.Content, MD5: g.MD5, EncryptedDataKey: g.EncryptedDataKey, AppName: g.AppName,
		}.upsert(t, nil)
	}
	return err
}

// WriteBackConfig stores a held config in the database again.
func (s *Source) WriteBackConfig(ctx context.Context, k ConfigKey, by Writer) error {
	_, err := s.db.Apply(ctx, writeBackConfig{k, by})
	return err
}

// writeBackConfig records that a held config was stored again. Clients never saw it missing, so the
// history row is an update that changes nothing. The op is never written to the Raft log.
type writeBackConfig struct {
	ConfigKey
	Writer
}

func (writeBackConfig) code() opCode { return 0 }

func (w writeBackConfig) run(tx *txn) (Result, error) {
	row, err := tx.lockConfig(w.ConfigKey)
	if err != nil || row == nil {
		return Result{}, firstErr(err, ErrNotFound)
	}
	return Result{ID: row.id, N: 1, Time: tx.layout.truncateTime(w.Time)}, tx.copyToHistory(row, w.Writer, reconcile.Update)
}
