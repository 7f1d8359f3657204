package timeline

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"net"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/service/alarm"
	"github.com/pharos-registry/pharos/service/config"
)

// maxCommandIDs limits the event IDs in an undo command.
const maxCommandIDs = 20

// plainWord matches an argument that needs no quoting in any shell and cannot be taken for a flag.
var plainWord = regexp.MustCompile(`^[\pL\pN_][\pL\pN_.,:/-]*$`)

// addsCapacity reports whether an instance or health event can only give its instance more traffic.
func addsCapacity(e *Event) bool {
	var before, after struct {
		Weight           float64
		Enabled, Healthy bool
	}
	_, _ = json.Unmarshal(e.Before, &before), json.Unmarshal(e.After, &after) // a missing state has zero values
	return after.Healthy || after.Enabled && after.Weight > 0 && (!before.Enabled || after.Weight > before.Weight)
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
	last := s.latestEvents(func(o *Event) bool {
		return o.Subject == e.Subject && o.Drain == e.Drain && o.Action != actionCall && newestFirst(o, e) < 0
	})[e.Subject]
	if last == nil {
		return false
	}
	action, _ := describeAction(last)
	return action == "rollout-abort" || bytes.Equal(last.After, e.Before) && !bytes.Equal(e.Before, e.After)
}

func (s *Service) isConfigUndone(ctx context.Context, x suspect) bool {
	e, k := x.event, x.event.Subject.configKey()
	now := cmp.Or(s.o.Config.MD5(k, e.Subject.Part), config.ExpectAbsent)
	switch {
	case now == config.ExpectAbsent && e.Subject.Part != "" && e.Action != actionDelete: // rolled back, unless it was promoted
		return s.publishedDigest(ctx, e) != s.o.Config.MD5(k, "")
	case now == replacedDigest(e) && cmp.Or(s.publishedDigest(ctx, e), now) != now:
		return true
	}
	// An undo that preserves later changes does not restore the digest.
	stillReverted := func(m config.Made) bool {
		return m.Group == k.Group && m.DataID == k.DataID && m.Gray == e.Subject.Part && (now == m.After || now != m.Before)
	}
	return len(s.log.find(func(set *Event) bool {
		return (slices.Contains(set.Undoes, e.ID) || slices.Contains(set.Undoes, cmp.Or(x.op.changeSet, e).ID)) && slices.ContainsFunc(set.Configs, stillReverted)
	})) > 0
}

// offerUndo adds the ways to undo op to its cause c. e is the event of op that is related to the problem.
func (s *Service) offerUndo(c *alarm.PossibleCause, op *operation, e *Event) {
	switch x := e.Subject; {
	case e.Drain:
		if !addsCapacity(e) && s.findInstance(&x) != nil {
			c.UndoCommand = undoCommand("instance drain --undo", x.Namespace, drainedAddress(op))
		}
	case x.Kind == kindConfig && e.Release == "": // only a running canary has content to compare and roll back
		if e.Action != actionDelete && s.o.Config.MD5(x.configKey(), x.Part) != "" {
			c.Link = "/ns/" + url.PathEscape(x.Namespace) + "/configs/" + url.PathEscape(x.Group) + "/" + url.PathEscape(x.Name) + "?tab=gray"
			if c.UndoLink = c.Link; x.Part == persistence.BetaName { // the command does not manage tag rollouts
				c.UndoCommand = undoCommand("rollout undo -g", x.Namespace, x.Group, "config/"+x.Name)
			}
		}
	case s.isUndoable(cmp.Or(op.changeSet, e)):
		c.UndoLink = c.Link + "&undo=1"
		if ids := s.undoableIDs(op); len(ids) <= maxCommandIDs {
			c.UndoCommand = undoCommand("changes undo", x.Namespace, ids...)
		}
	}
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

// undoCommand returns a command line, or "" if an argument is not safe to paste into a shell.
func undoCommand(command, namespace string, args ...string) string {
	if !plainWord.MatchString(namespace) || slices.ContainsFunc(args, func(arg string) bool { return !plainWord.MatchString(arg) }) {
		return ""
	}
	return "pharos " + command + " " + strings.Join(args, " ") + " -n " + namespace
}
