package changes

import (
	"cmp"
	"encoding/json"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/base/audit"
	"github.com/pharos-registry/pharos/service/config"
)

// These limits keep a large change set from flooding the audit log.
const (
	maxSeparateRecords = 20  // in a set of up to this many writes, each write has its own record
	writesPerRecord    = 100 // in a larger set
	maxAuditedWrites   = 10_000
)

// auditEvent writes an audit record for an event, unless another record describes it.
func (s *Service) auditEvent(e *Event) {
	job := e.Job
	switch e.Subject.Kind {
	case kindChangeSet, kindConfig: // see auditSet and auditGuard
		return
	case kindConfigMetadata:
		if strings.HasSuffix(e.Call, "/timeline/undo") { // the request names only event IDs
			job = undoSetName
		}
	case "draft":
		var after struct{ State string }
		if json.Unmarshal(e.After, &after) == nil && after.State == "applying" { // the outcome follows
			return
		}
	}
	if job == "" {
		return
	}
	resource := s.resource(&e.Subject)
	s.appendJobRecord(audit.Record{
		User: e.User, Address: e.Address, Path: job, Resource: cmp.Or(resource.Fixed, resource.Kind),
		Params: map[string]string{"subject": e.Subject.String()},
		Before: s.o.Masker.HideMetadata("", string(e.Before)).Shown, After: s.o.Masker.HideMetadata("", string(e.After)).Shown,
	})
}

// auditSet records the configs that a change set wrote, which its request, if any, need not name.
func (s *Service) auditSet(act *audit.Act, c *config.Set) {
	if c.Name == "bulk" && act.Job == "" { // a bulk request has a record for each item
		return
	}
	subject := newSubject(kindChangeSet, service.NamespaceID(c.Tenant), "", c.Name, c.By.Draft)
	written := slices.DeleteFunc(slices.Clone(c.Writes), func(w *config.Write) bool { return w.Err != nil })
	size := 1
	if len(written) > maxSeparateRecords {
		size = writesPerRecord
	}
	for writes := range slices.Chunk(written[:min(len(written), maxAuditedWrites)], size) {
		r := recordOfWrites(act, subject, writes...)
		r.Path = cmp.Or(act.Job, c.Name)
		r.Params["approver"], r.Params["count"] = c.By.Approver, strconv.Itoa(len(written))
		s.appendJobRecord(r)
	}
}

// auditGuard records op if it is a guard's step, promotion or rollback, which has no request and no change set.
func (s *Service) auditGuard(act *audit.Act, op persistence.Op) {
	if act.Job != "config guard" {
		return
	}
	var w config.Write
	switch o := op.(type) {
	case persistence.PublishConfig:
		w = config.Write{Key: o.ConfigKey, Before: o.CAS, After: o.MD5}
	case persistence.PublishGray:
		w = config.Write{Key: o.ConfigKey, Gray: o.Name, Before: o.CAS, After: o.MD5 + " for " + o.Rule.Expr}
	case persistence.RemoveGray:
		w = config.Write{Key: o.ConfigKey, Gray: o.Name, Before: o.CAS, After: config.ExpectAbsent}
	default:
		return
	}
	r := recordOfWrites(act, newSubject(kindConfig, service.NamespaceID(w.Key.Tenant), w.Key.Group, w.Key.DataID, w.Gray), &w)
	r.Params["note"] = act.Note
	s.appendJobRecord(r)
}

// recordOfWrites returns a record that names the configs in parameter values, because a search
// does not match parameter names.
func recordOfWrites(act *audit.Act, subject Subject, writes ...*config.Write) audit.Record {
	r := audit.Record{
		User: act.User, Address: act.Address, Path: act.Job, Resource: auth.Config,
		Params: map[string]string{"subject": subject.String(), "namespaceId": subject.Namespace},
	}
	names := make([]string, len(writes))
	for i, w := range writes {
		names[i] = w.String()
		r.Params[names[i]] = w.Before + " to " + w.After
	}
	if len(writes) > 1 {
		r.Params["configs"] = strings.Join(names, ", ")
	} else {
		r.Params["groupName"], r.Params["dataId"] = writes[0].Key.Group, writes[0].Key.DataID
	}
	return r
}

// appendJobRecord writes r without its empty parameters. Each record gets its own time, because the
// time is the cursor between pages of the log.
func (s *Service) appendJobRecord(r audit.Record) {
	r.Time, r.Method, r.Outcome = time.Now(), "JOB", audit.Done
	maps.DeleteFunc(r.Params, func(_, value string) bool { return value == "" })
	if err := s.o.Audit.Append(r); err != nil {
		s.o.Log.Error("failed to write audit log", "error", err)
	}
}
