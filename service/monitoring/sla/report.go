package sla

import (
	"cmp"
	"context"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/base/peers"
	"github.com/pharos-registry/pharos/service/naming"
)

// Summary is a service's availability over the window of its objective.
type Summary struct {
	Namespace string `json:"namespaceId"`
	Group     string `json:"groupName"`
	Service   string `json:"serviceName"`
	Status
	Tally

	Health       Health    `json:"health"`
	Objective    Objective `json:"objective"`
	Availability *float64  `json:"availability"`  // percent; nil if no time was observed
	Budget       float64   `json:"budgetSeconds"` // error budget: the downtime that the objective allows
	BudgetLeft   float64   `json:"budgetLeft"`    // percentage of the error budget that remains; negative if overspent
	BurnRate     float64   `json:"burnRate"`      // error budget burn rate over the last hour; 1 spends the budget in exactly one window
	Subscribers  int       `json:"subscribers"`
	Days         []Day     `json:"daily"` // oldest first
}

// Day is the tally of a UTC day.
type Day struct {
	Date string `json:"date"`
	Tally
}

func round(x float64) float64 { return math.Round(x*1e6) / 1e6 }

func availability(observed, down Seconds) *float64 {
	if observed == 0 {
		return nil
	}
	return new(round(100 - 100*float64(down)/float64(observed)))
}

// summarize builds a service's Summary, with daily tallies for the given number of recent days.
func (s *Service) summarize(k naming.Key, x snapshot, days int) Summary {
	o := s.Objective(k)
	sum := Summary{Namespace: k.Namespace, Group: k.Group, Service: k.Service, Status: x.Status, Objective: o, Subscribers: x.Subscribers}
	sum.State = cmp.Or(sum.State, Unknown)
	sum.Health = sum.HealthOf(s.o.Naming.Brief(k))
	today := toUint32(time.Now().Unix()) / day
	var byDaysAgo [MaxDays]Tally // index 0 is today
	for _, r := range x.Days {
		for date := max(r.First, today+1-MaxDays); date <= min(r.Last, today); date++ {
			byDaysAgo[today-date].merge(r.Tally)
		}
	}
	for _, t := range byDaysAgo[:o.Days] {
		sum.add(t)
	}
	for i, t := range slices.Backward(byDaysAgo[:days]) {
		sum.Days = append(sum.Days, Day{time.UnixMilli(toMillis(today*day)).UTC().AddDate(0, 0, -i).Format(time.DateOnly), t})
	}
	allowed := 1 - o.Target/100 // the fraction of the time that the service may be down
	sum.Availability = availability(sum.Observed, sum.Down)
	sum.Budget = round(allowed * float64(o.Days) * float64(day))
	sum.BudgetLeft = round(100 - 100*float64(sum.Down)/sum.Budget)
	sum.BurnRate = round(float64(x.LastHour) / float64(hour) / allowed)
	return sum
}

// Report is the detailed availability report of a service.
type Report struct {
	Summary

	Recent    []Outage       `json:"recentOutages"`
	Instances []Instance     `json:"instances"`
	Answered  []peers.Answer `json:"answered"` // response status of each node
}

// Report returns a service's report from all nodes. For a service without records, the state is
// Unknown.
func (s *Service) Report(ctx context.Context, k naming.Key) Report {
	all, answered := s.collectSnapshots(ctx, recordsRequest{Keys: []naming.Key{k}, Instances: true})
	x := all[k]
	return Report{s.summarize(k, x, MaxDays), mergeOutages(x.Outages), worstInstances(x.Instances), answered}
}

// Board is a ranking of the services of a namespace by availability.
type Board struct {
	Keys     []naming.Key   `json:"-"` // worst first
	Counts   Counts         `json:"counts"`
	Settling bool           `json:"settling"` // this node is in its reconnect grace period
	Lossy    bool           `json:"lossy"`    // some services were not recorded because of the service limit
	Answered []peers.Answer `json:"answered"` // response status of each node
}

// Counts holds the number of services in each category. A service counts only in the first category
// that applies, and in none if it is Gone.
type Counts struct {
	Down      int `json:"down"`
	Degraded  int `json:"degraded"`  // shrunk, flapping, or with an instance that does not serve
	Burning   int `json:"burning"`   // burn rate above 1
	Overspent int `json:"overspent"` // error budget exceeded
	Fine      int `json:"fine"`      // healthy and within the error budget
}

// add counts a service in its category, and returns the category's sort key. Worse categories have
// lower keys. A service that is Gone or fits no category is not counted, and sorts last.
func (c *Counts) add(s *Summary) int {
	counters := [...]*int{&c.Down, &c.Degraded, &c.Burning, &c.Overspent, &c.Fine}
	degraded := s.State == Shrunk || s.State == Flapping || s.Health.Level == LevelWarn
	// The conditions are in the same order as the counters. The first that is true selects the category.
	i := slices.Index([]bool{s.State == Down, degraded, s.BurnRate > 1, s.BudgetLeft < 0, s.State == Up}, true)
	if i < 0 || s.State == Gone {
		return len(counters)
	}
	*counters[i]++
	return i
}

// Board ranks the services of a namespace that match search and that the viewer may see.
func (s *Service) Board(ctx context.Context, ns string, search service.Search, viewer auth.Viewer) (b Board) {
	all, answered := s.collectSnapshots(ctx, recordsRequest{Namespace: ns})
	s.mu.RLock()
	for k := range s.records {
		if _, ok := all[k]; !ok && k.Namespace == ns {
			all[k] = snapshot{Status: s.status(k)}
		}
	}
	b.Lossy = s.atServiceLimit
	s.mu.RUnlock()
	b.Settling, b.Answered = s.Settling(), answered
	type ranked struct {
		naming.Key

		rank int
		left float64
	}
	var rows []ranked
	for k, x := range all {
		if search.Match(k.Service) && viewer.Sees(k.Resource()) {
			sum := s.summarize(k, x, 0)
			rows = append(rows, ranked{k, b.Counts.add(&sum), sum.BudgetLeft})
		}
	}
	slices.SortFunc(rows, func(x, y ranked) int {
		return cmp.Or(x.rank-y.rank, cmp.Compare(x.left, y.left), strings.Compare(x.Service, y.Service), strings.Compare(x.Group, y.Group))
	})
	for _, r := range rows {
		b.Keys = append(b.Keys, r.Key)
	}
	return b
}

// listedDays is the number of daily tallies in each result of Summaries.
const listedDays = 30

// Summaries returns one summary for each key, for example for a page of a Board.
func (s *Service) Summaries(ctx context.Context, keys []naming.Key) []Summary {
	all, _ := s.collectSnapshots(ctx, recordsRequest{Keys: keys})
	out := make([]Summary, len(keys))
	for i, k := range keys {
		out[i] = s.summarize(k, all[k], listedDays)
	}
	return out
}
