package live

import (
	"cmp"
	"context"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/monitoring/alarm"
	"github.com/pharos-registry/pharos/service/monitoring/sla"
	"github.com/pharos-registry/pharos/service/naming"
)

// Subject kinds.
const (
	subjectService = "service"
	subjectConfig  = "config"
)

// clusterProblemID identifies the problem and the incident of the cluster as a whole.
const clusterProblemID = "raft"

// levelRank returns the sort key of a level. Worse levels have lower keys.
func levelRank(level string) int {
	return slices.Index([]string{levelBad, levelWarn, levelInfo, levelOK, levelIdle}, level)
}

// levelOf converts an alarm severity to a level.
func levelOf(severity string) string {
	switch severity {
	case alarm.Bad:
		return levelBad
	case alarm.Warn:
		return levelWarn
	default:
		return levelInfo
	}
}

// accessFindings reports that the server has no administrator or, if it has one, that clients need
// not authenticate. It also reports ignored secrets.
func (m *Monitor) accessFindings() (found []alarm.Finding) {
	if all := alarm.AccessConditions(m.o.Auth, m.o.Enforced); len(all) > 0 && !m.o.Dev {
		found = append(found, alarm.Found(all[0], service.Subject{}))
	}
	if m.o.PublicSecrets != "" {
		found = append(found, alarm.Found(alarm.PublicSecret, service.Subject{}, "keys", m.o.PublicSecrets))
	}
	return found
}

// serviceFindings returns the current findings for the services in a scope.
func (m *Monitor) serviceFindings(in naming.Scope) (all []alarm.Finding) {
	if m.o.Naming == nil {
		return nil
	}
	for _, b := range m.o.Naming.Faulty(in) {
		if f, found := alarm.InstanceFinding(b); found && m.healthOf(b).Level != sla.LevelIdle {
			if f.Condition == alarm.UnhealthyInstances && m.o.SLA != nil {
				f.Since = m.o.SLA.UnhealthySince(b.Key())
			}
			all = append(all, f)
		}
	}
	if m.o.Alarms != nil {
		all = append(all, m.o.Alarms.ServiceFindings(in)...)
	}
	return all
}

// firingAlarms returns the firing alarms of a scope, including those without a namespace. It omits
// the ServiceDown and ServiceShrunk alarms whose service has already improved.
func (m *Monitor) firingAlarms(in naming.Scope, language string) []alarm.View {
	if m.o.Alarms == nil {
		return nil
	}
	return slices.DeleteFunc(m.o.Alarms.List(false, language, in.Who), func(v alarm.View) bool {
		return m.hasRecovered(&v) || (in.Namespace != "" && v.Subject.Namespace != "" && v.Subject.Namespace != in.Namespace)
	})
}

// problemsWithin removes the problems of other namespaces. Problems of the server itself remain.
// An empty list selects all namespaces.
func problemsWithin(all []Problem, namespaceIDs []string) []Problem {
	return slices.DeleteFunc(all, func(p Problem) bool {
		return len(namespaceIDs) > 0 && p.subject.Namespace != "" && !slices.Contains(namespaceIDs, p.subject.Namespace)
	})
}

// mergeProblems merges the current findings with the firing alarms. Findings and alarms with the same cause
// become one problem, whose kind and texts come from the first finding, or else from the first alarm. If an
// alarm's condition differs from the problem's kind, the alarm's texts are used instead. A silenced problem
// has the level levelInfo.
func (m *Monitor) mergeProblems(ctx context.Context, language string, current []alarm.Finding, firing []alarm.View) []Problem {
	views := make([]alarm.View, len(current))
	silenced := func(*alarm.Cause) bool { return false }
	for i := range current {
		views[i] = current[i].Describe(language)
	}
	views = append(views, firing...)
	if m.o.Alarms != nil {
		silenced = m.o.Alarms.Silencer()
		m.o.Alarms.NameNamespaces(ctx, views, language)
	}
	var all []Problem
	index := map[alarm.Cause]int{} // positions in all
	for i := range views {
		v := &views[i]
		// CaseOf names the alarm that fires if a silent condition persists, so that both share one cause.
		cause := alarm.Cause{Condition: cmp.Or(alarm.Lookup(v.Condition).CaseOf, v.Condition), Subject: v.Subject}
		at, seen := index[cause]
		if !seen {
			at = len(all)
			index[cause] = at
			all = append(all, problemOf(v))
		}
		p := &all[at]
		p.Since = cmp.Or(p.Since, v.Since)
		if v.State == alarm.Firing {
			p.Params["condition"] = v.Condition
		}
		// Keep the texts of a finding that has the alarm's condition, because the finding has newer counts.
		if !seen || (v.State == alarm.Firing && v.Condition != p.Kind) {
			p.Params["title"], p.Params["summary"], p.Params["advice"] = v.Title, v.Summary, v.Advice
		}
		if silenced(&cause) {
			p.Severity = levelInfo
			p.Params["silenced"] = "true"
		}
	}
	return all
}

// problemOf converts v to a Problem without the title, summary and advice.
func problemOf(v *alarm.View) Problem {
	p := Problem{ID: problemID(v), Severity: levelOf(v.Severity), Kind: v.Condition, Params: map[string]string{}, subject: v.Subject}
	if subject := v.Subject; subject.Name != "" {
		p.Target = &subject
	}
	params, _ := url.ParseQuery(v.Params) // malformed parameters are skipped
	for name := range params {
		p.Params[name] = params.Get(name)
	}
	if v.Count > 0 {
		p.Params["n"] = strconv.FormatInt(v.Count, 10)
	}
	return p
}

// problemID returns the ID of a problem. The ID formats are part of the released API and must not
// change.
func problemID(c *alarm.View) string {
	if c.State == alarm.Firing && c.Condition != alarm.ConfigBehind {
		return subjectID(&c.Subject) + "/" + c.Condition
	}
	switch c.Condition {
	case alarm.NoLeader, alarm.NoReserve:
		return clusterProblemID
	case alarm.NodeDown:
		return "node/" + c.Subject.Name
	case alarm.SetupNeeded:
		return "setup"
	case alarm.AuthOpen:
		return "auth"
	case alarm.AccessDenied, alarm.ConfigMissing, alarm.PublicSecret, alarm.SubscribersLagging:
		return c.Condition
	case alarm.LargeInstanceList:
		return subjectID(&c.Subject) + "/" + c.Condition
	case alarm.UnknownNamespace:
		return "unknown-namespace/" + url.PathEscape(c.Subject.Name)
	}
	if alarm.Lookup(c.Condition).Silent || c.Condition == alarm.ConfigBehind {
		return subjectID(&c.Subject) // a subject has at most one such problem
	}
	return subjectID(&c.Subject) + "/" + c.Condition
}

func subjectID(s *service.Subject) string {
	return strings.Join([]string{s.Kind, url.PathEscape(s.Namespace), url.PathEscape(s.Group), url.PathEscape(s.Name)}, "/")
}

func serviceKey(s *service.Subject) naming.Key {
	return naming.Key{Namespace: s.Namespace, Group: s.Group, Service: s.Name}
}
