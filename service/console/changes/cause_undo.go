package changes

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"net"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/config"
	"github.com/pharos-registry/pharos/service/monitoring/alarm"
)

// maxCommandIDs limits the event IDs in an undo command.
const maxCommandIDs = 20

// addsCapacity reports whether an instance or health event can only give its instance more traffic.
func addsCapacity(e *Event) bool {
	var before, after struct {
		Weight           float64
		Enabled, Healthy bool
	}
	_, _ = json.Unmarshal(e.Before, &before), json.Unmarshal(e.After, &after) // a missing state has zero values
	return after.Healthy || (after.Enabled && after.Weight > 0 && (!before.Enabled || after.Weight > before.Weight))
}

// isRemedy reports whether x restores capacity or takes back a change. earlier lists the changes
// before x, newest first.
func (s *Service) isRemedy(ctx context.Context, x suspect, earlier []suspect) bool {
	e := x.event
	if e.Subject.Kind == kindInstance || e.Subject.Kind == kindHealth {
		return addsCapacity(e)
	}
	if action, _ := describeAction(e); action == "rollout-abort" || action == "rollout-pause" || x.op.purpose() == "undo" {
		return true
	}
	// Otherwise, only a config change that returns to the content before the previous change is a remedy.
	i := slices.IndexFunc(earlier, func(y suspect) bool { return y.event.Subject == e.Subject })
	if e.Subject.Kind != kindConfig || i < 0 || earlier[i].event.Action == actionCreate || earlier[i].op.purpose() == "undo" {
		return false
	}
	digest := s.publishedDigest(ctx, e)
	return digest != replacedDigest(e) && digest == replacedDigest(earlier[i].event)
}

// publishedDigest returns the digest that a config event left, config.ExpectAbsent for a deletion,
// or "" if the digest cannot be read.
func (s *Service) publishedDigest(ctx context.Context, e *Event) string {
	var after canaryState
	if json.Unmarshal(e.After, &after) != nil {
		return config.ExpectAbsent
	}
	if nid, err := strconv.ParseInt(e.Release, 10, 64); err == nil && after.MD5 == "" {
		if _, made, err := s.o.Config.MadeBy(ctx, nid); err == nil {
			return made.After
		}
	}
	return after.MD5
}

// isUndone reports whether a suspect has been taken back, by an undo or in any other way.
func (s *Service) isUndone(ctx context.Context, x suspect) bool {
	e := x.event
	if e.Subject.Kind == kindConfig {
		return s.isConfigUndone(ctx, x)
	}
	// Find the latest event on the same subject that is newer than e.
	last := s.latestEvents(func(o *Event) bool {
		return o.Subject == e.Subject && o.Drain == e.Drain && o.Action != actionCall && newestFirst(o, e) < 0
	})[e.Subject]
	if last == nil {
		return false
	}
	action, _ := describeAction(last)
	return action == "rollout-abort" || (bytes.Equal(last.After, e.Before) && !bytes.Equal(e.Before, e.After))
}

// isConfigUndone is isUndone for a change to a config or to one of its rollouts.
func (s *Service) isConfigUndone(ctx context.Context, x suspect) bool {
	e, k := x.event, x.event.Subject.configKey()
	current := cmp.Or(s.o.Config.MD5(k, e.Subject.Part), config.ExpectAbsent)
	switch {
	case current == config.ExpectAbsent && e.Subject.Part != "" && e.Action != actionDelete:
		// The rollout that e published has ended. It was rolled back, unless the main version has its content.
		return s.publishedDigest(ctx, e) != s.o.Config.MD5(k, "")
	case current == replacedDigest(e) && cmp.Or(s.publishedDigest(ctx, e), current) != current:
		// The replaced content is back, and e is known to have published different content.
		return true
	}
	// An undo that preserves later changes does not restore the digest, so look for the undo's change set. It
	// no longer counts if the config has returned to the content that the undo replaced.
	stillReverted := func(m config.Made) bool {
		sameConfig := m.Group == k.Group && m.DataID == k.DataID && m.Gray == e.Subject.Part
		return sameConfig && (current == m.After || current != m.Before)
	}
	return len(s.log.find(func(set *Event) bool {
		undoesEvent := slices.Contains(set.Undoes, e.ID) || slices.Contains(set.Undoes, cmp.Or(x.op.changeSet, e).ID)
		return undoesEvent && slices.ContainsFunc(set.Configs, stillReverted)
	})) > 0
}

// recentChangeTimes returns a function that returns when a subject last changed, in Unix milliseconds,
// or 0 if it has not changed within recoveryTime. The function reads the history at most once.
func (s *Service) recentChangeTimes(ctx context.Context) func(Subject) int64 {
	read := sync.OnceValue(func() map[Subject]int64 {
		from, times := time.Now().Add(-recoveryTime), map[Subject]int64{}
		events := s.log.find(func(e *Event) bool { return e.At >= from.UnixMilli() && e.Action != actionCall })
		_, err := s.o.Config.FindReleases(ctx, config.HistoryFilter{From: from}, maxCauseRows, func(h *config.HistoryRow) bool {
			events = append(events, eventOf(new(config.ReleaseOf(h)), strings.TrimSpace(h.Op)))
			return true
		})
		if err != nil {
			s.o.Log.Debug("failed to search the config history for recent undos", "error", err)
		}
		for _, e := range events {
			times[e.Subject] = max(times[e.Subject], e.At)
		}
		return times
	})
	return func(x Subject) int64 { return read()[x] }
}

// offerUndo adds the ways to undo op to its cause c. e is the event of op that is related to the
// problem, and suspects lists all related events.
func (s *Service) offerUndo(c *alarm.PossibleCause, op *operation, e *Event, suspects []suspect) {
	switch x := e.Subject; {
	case e.Drain:
		if !addsCapacity(e) && s.findInstance(&x) != nil {
			c.UndoCommand = undoCommand("pharos instance drain --undo %s -n %s", x.Namespace, drainedAddress(op))
		}
	case x.Kind == kindConfig && e.Release == "": // only a running canary has content to compare and roll back
		if e.Action != actionDelete && s.o.Config.MD5(x.configKey(), x.Part) != "" {
			c.Link = "/ns/" + url.PathEscape(x.Namespace) + "/configs/" + url.PathEscape(x.Group) + "/" + url.PathEscape(x.Name) + "?tab=gray"
			c.UndoLink = c.Link
			if x.Part == persistence.BetaName { // the command does not manage tag rollouts
				c.UndoCommand = undoCommand("pharos rollout undo -g %s -n %s --dry-run", x.Namespace, x.Group, "config/"+x.Name)
			}
		}
	default:
		scope := undoScope(op, suspects)
		if !s.isUndoable(cmp.Or(scope.changeSet, e)) {
			return
		}
		if scope == op || len(scope.events) == 1 { // a link selects a whole operation or a single event
			c.UndoLink = scope.consoleLink() + "&undo=1"
		}
		if ids := s.undoableIDs(scope); len(ids) <= maxCommandIDs {
			c.UndoCommand = undoCommand("pharos changes undo %s -n %s --dry-run", x.Namespace, ids...)
		}
	}
}

// undoScope returns the part of op to undo. That is all of op, unless this would delete something
// that is not a suspect, such as the other configs of an import. Then it is only the suspects.
func undoScope(op *operation, suspects []suspect) *operation {
	unrelated := func(e *Event) bool {
		return !slices.ContainsFunc(suspects, func(x suspect) bool { return x.event == e })
	}
	if !slices.ContainsFunc(op.events, func(e *Event) bool { return isCreation(e) && unrelated(e) }) {
		return op
	}
	return &operation{events: slices.DeleteFunc(slices.Clone(op.events), unrelated)}
}

func (s *Service) undoableIDs(op *operation) (ids []string) {
	if op.changeSet != nil {
		return []string{op.changeSet.ID}
	}
	for _, e := range op.events {
		if s.isUndoable(e) {
			ids = append(ids, e.ID)
		}
	}
	return ids
}

// drainedAddress returns the address of a drain as IP:PORT,PORT.
func drainedAddress(op *operation) string {
	var ports []string
	for _, e := range op.events {
		ports = append(ports, strconv.Itoa(int(parseInstancePart(e.Subject.Part).Port)))
	}
	slices.Sort(ports)
	return net.JoinHostPort(parseInstancePart(op.events[0].Subject.Part).IP, strings.Join(slices.Compact(ports), ","))
}

// undoCommand formats a command line from its arguments and its namespace, in that order. It
// returns "" if any of them is not safe to paste into a shell.
func undoCommand(format, namespace string, args ...string) string {
	words := make([]string, len(args))
	for i, arg := range args {
		words[i] = service.ShellWord(arg, "")
	}
	namespace = service.ShellWord(namespace, "")
	if namespace == "" || slices.Contains(words, "") {
		return ""
	}
	return fmt.Sprintf(format, strings.Join(words, " "), namespace)
}
