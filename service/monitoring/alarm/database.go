package alarm

import (
	"maps"
	"net/url"
	"slices"
	"strings"

	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/auth"
)

// nodesParam is the parameter of a database alarm that lists the affected nodes, separated by spaces.
const nodesParam = "nodes"

func databaseCause(condition string) Cause {
	return Cause{condition, service.Subject{Kind: subjectDatabase, Name: subjectDatabase}}
}

func nodeCause(condition, address string) Cause {
	return nodeFinding(condition, address, Facts{}).Cause
}

// mergeDatabaseFindings replaces the findings in which several nodes report one fault of the external
// database with a finding about the database. The active node merges them.
//
// While the nodes notice an outage or a recovery one after the other, a DatabaseDown finding briefly
// belongs to a single node. That is too short for the node's alarm to fire, or for the database's
// alarm to resolve.
func (s *Service) mergeDatabaseFindings(obs *observation, responding []string) {
	// Only a failed connection can be the fault of one node. The other conditions describe stored data.
	for _, condition := range []string{DatabaseDown, "configs_vanished", "changes_lost", "copy_unheld"} {
		var affected []string
		for _, address := range responding {
			c := nodeCause(condition, address)
			if _, found := obs.findings[c]; found && !s.isFiring(c) { // an alarm that already fires for a node stays separate
				affected = append(affected, address)
			}
		}
		if len(affected) == 0 {
			continue
		}
		merged := databaseCause(condition)
		// A connection failure on a single node stays that node's finding, unless no other node responds and the
		// database's alarm is already firing.
		isLastWitness := len(responding) == 1 && s.isFiring(merged)
		if condition == DatabaseDown && len(affected) == 1 && !isLastWitness {
			continue
		}
		f := obs.findings[nodeCause(condition, affected[0])]
		params, _ := url.ParseQuery(f.Params) // malformed parameters are skipped
		params.Set(nodesParam, strings.Join(affected, " "))
		f.Cause, f.Params = merged, params.Encode()
		for _, address := range affected {
			delete(obs.findings, nodeCause(condition, address))
		}
		obs.add(f)
	}
}

// LocalDatabaseFindings returns this node's DatabaseDown findings, to be passed to PendingDatabaseFindings.
func (s *Service) LocalDatabaseFindings() []Finding {
	return slices.DeleteFunc(s.watchedFindings(), func(f Finding) bool { return f.Condition != DatabaseDown })
}

// PendingDatabaseFindings merges the DatabaseDown findings of all nodes as an alarm would. It returns none
// once such an alarm is firing, or if the viewer may not see it.
func (s *Service) PendingDatabaseFindings(reported []Finding, viewer auth.Viewer) []Finding {
	if len(reported) == 0 || !viewer.Sees(reported[0].resource()) || len(s.Counts()[DatabaseDown]) > 0 {
		return nil
	}
	obs := &observation{findings: findings{}}
	var addresses []string
	for _, f := range reported {
		obs.add(f)
		addresses = append(addresses, f.Subject.Name)
	}
	slices.Sort(addresses)
	s.mergeDatabaseFindings(obs, slices.Compact(addresses))
	return slices.Collect(maps.Values(obs.findings))
}

func (s *Service) isFiring(c Cause) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, e := range s.ledger.active {
		if e.State == Firing && e.Cause == c {
			return true
		}
	}
	return false
}

// Nodes returns the addresses of the nodes that report a finding about the database. It returns nil
// for any other subject.
func (f *Finding) Nodes() []string {
	if f.Subject.Kind != subjectDatabase {
		return nil
	}
	params, _ := url.ParseQuery(f.Params) // malformed parameters are skipped
	return strings.Fields(params.Get(nodesParam))
}

// affectedNodes returns the nodes of each firing alarm about the database.
func (s *Service) affectedNodes() map[Cause][]string {
	s.mu.Lock()
	defer s.mu.Unlock()
	all := map[Cause][]string{}
	for _, e := range s.ledger.active {
		if nodes := e.Nodes(); e.State == Firing && len(nodes) > 0 {
			all[e.Cause] = nodes
		}
	}
	return all
}

// Silencer returns a function that reports whether the current silences suppress a cause. An alarm
// about the database is also suppressed if each affected node is silenced.
func (s *Service) Silencer() func(*Cause) bool {
	all, affected := s.Silences(), s.affectedNodes()
	matches := func(c Cause) bool { return slices.ContainsFunc(all, func(x *Silence) bool { return x.matches(&c) }) }
	return func(c *Cause) bool {
		nodes := affected[*c]
		isUnsilenced := func(address string) bool { return !matches(nodeCause(c.Condition, address)) }
		return matches(*c) || (len(nodes) > 0 && !slices.ContainsFunc(nodes, isUnsilenced))
	}
}
