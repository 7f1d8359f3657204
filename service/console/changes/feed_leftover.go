package changes

import (
	"cmp"
	"context"
	"encoding/json"
	"slices"
	"strconv"
	"time"

	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/service/config"
	"github.com/pharos-registry/pharos/service/config/leftover"
	"github.com/pharos-registry/pharos/service/config/listeners"
	"github.com/pharos-registry/pharos/service/config/merge"
	"github.com/pharos-registry/pharos/service/monitoring/alarm"
)

// leftoverTimeout limits the search for removed keys in one read of the feed.
const leftoverTimeout = 3 * time.Second

// findLeftover returns the keys that a rollback, restore or undo removed, and the Java clients that had
// them. c describes op. The result is only advice, so configs that cannot be read in time are omitted.
func (f *feed) findLeftover(ctx context.Context, op *operation, c *alarm.Change) (keys, addresses string) {
	if f.s.o.Listeners == nil || c.Kind != "configs" {
		return "", ""
	}
	verb := cmp.Or(c.Purpose, c.Action)
	var names []string
	var clients []listeners.Line
	for _, e := range op.events {
		isRollback := e.Subject.Part != "" && e.Action == actionDelete && verb != "rollout-promote"
		reverts := isRollback || verb == "undo" || verb == "restore"
		mayRevert := e.Subject.Part == "" && (verb == "publish" || verb == actionUpdate)
		switch {
		case ctx.Err() != nil: // out of time, so skip the remaining events
		case e.Release != "" && (reverts || mayRevert):
			removed, lines := f.leftoverOf(ctx, e, !reverts)
			names = append(names, removed...)
			clients = append(clients, lines...)
		case isRollback && e.Subject.Part == persistence.BetaName && c.Count == 1 && f.s.o.Guards != nil:
			return f.s.o.Guards.Leftover(e.Subject.Subject) // the history tables of Nacos before 2.5 omit rollouts
		}
	}
	slices.Sort(names)
	r := leftover.Find(names, clients, func(*listeners.Line) bool { return true })
	return r.Keys, r.Addresses
}

// leftoverOf returns the keys that a row of config history removed, and the Java clients that had them.
// It returns neither if one of the lists is empty. The history records the restore of one config as a
// publish, so if isPublish is true, the row counts only if it returns the config to earlier content.
func (f *feed) leftoverOf(ctx context.Context, e *Event, isPublish bool) ([]string, []listeners.Line) {
	configs, k := f.s.o.Config, e.Subject.configKey()
	nid, _ := strconv.ParseInt(e.Release, 10, 64) // an invalid ID finds no row
	row, err := f.history.History(ctx, nid)
	if err != nil || row == nil {
		return nil, nil
	}
	r, err := configs.Release(ctx, k, nid)
	if err != nil {
		return nil, nil
	}
	// The clients of a rollout have the main version, r.Stable, before the rollout starts and after it is deleted.
	before, after := cmp.Or(r.Replaced, r.Stable), &r.Content
	if e.Action == actionDelete {
		after = r.Stable
	}
	if before == nil || after == nil {
		return nil, nil
	}
	if main := configs.Copy(k, ""); main != nil {
		r.Type = cmp.Or(r.Type, main.Type)
	}
	keys := leftover.Keys(f.s.o.Masker.Viewer(nil, true), r.Type, k.DataID, merge.Content{Text: *before, DataKey: row.EncryptedDataKey}, merge.Content{Text: *after})
	if len(keys) == 0 || (isPublish && !f.returnsToEarlierContent(ctx, k, &r.Release)) {
		return nil, nil
	}
	reached := f.reachOf(e, row)
	lines, _ := f.s.o.Listeners.ConnectedOf(ctx, k)
	lines = slices.DeleteFunc(lines, func(l listeners.Line) bool { return !leftover.IsJava(&l) || !reached(l.Viewer()) })
	if len(lines) == 0 {
		return nil, nil
	}
	return keys, lines
}

// returnsToEarlierContent reports whether r published content that the main version had before.
func (f *feed) returnsToEarlierContent(ctx context.Context, k config.Key, r *config.Release) bool {
	_, rows, _ := f.s.o.Config.Releases(ctx, k, 1, config.MaxHistoryPage)
	i := slices.IndexFunc(rows, func(x config.Release) bool { return x.NID == r.NID })
	return i >= 0 && slices.ContainsFunc(rows[i+1:], func(x config.Release) bool { return x.Gray == "" && (x.MD5 == r.MD5 || x.Previous == r.MD5) })
}

// reachOf returns a function that reports whether the change in e and its history row reached a client.
func (f *feed) reachOf(e *Event, row *config.HistoryRow) func(config.Viewer) bool {
	configs, k := f.s.o.Config, e.Subject.configKey()
	if e.Action != actionDelete { // the clients that are served this version
		item := configs.Cache().Get(k)
		return func(v config.Viewer) bool {
			served := item.View(v)
			return served != nil && served.Gray == e.Subject.Part
		}
	}
	// The rollout is gone, so evaluate the rule in its history row.
	var info struct {
		Rule string `json:"gray_rule"`
	}
	_ = json.Unmarshal([]byte(*cmp.Or(row.ExtInfo, new(""))), &info) // a missing rule is handled below
	rule, err := persistence.ParseGrayRule(info.Rule)
	if err != nil {
		return func(config.Viewer) bool { return false }
	}
	tag, target := rule.Expr, ""
	if e.Subject.Part == persistence.BetaName {
		tag, target = "", rule.Expr
	}
	trial := configs.Trial(k, tag, target)
	return func(v config.Viewer) bool {
		_, sees := trial(v)
		return sees
	}
}
