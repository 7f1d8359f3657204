package alarm

import (
	"crypto/x509"
	"slices"
	"strings"
	"time"
)

// IDs of the conditions that can fire.
const (
	NoLeader             = "no_leader"
	DatabaseDown         = "database_down"
	StaleResponses       = "stale_responses"
	ServiceDown          = "service_down"
	ServiceShrunk        = "service_shrunk"
	NodeLagging          = "node_lagging"
	ServiceFlapping      = "service_flapping"
	ConfigBehind         = "config_behind"
	CertificateExpiring  = "certificate_expiring"
	ReceiverFailing      = "receiver_failing"
	PlanHeld             = "plan_held"
	RolloutStopped       = "rollout_stopped"
	RolloutWithholds     = "rollout_withholds"
	ChangeRequestWaiting = "draft_waiting"
)

// The silent conditions. Overview and the doctor report them, but they never fire, so they reach no
// receiver, rollout guard or metric.
const (
	UnhealthyInstances = "unhealthy_instances"
	NodeDown           = "node_down"
	NoReserve          = "no_reserve"
	UnknownNamespace   = "unknown_namespace"
	SetupNeeded        = "setup_needed"
	AuthOpen           = "auth_open"
	PublicSecret       = "public_secret"
	AccessDenied       = "access_denied"
	ConfigMissing      = "config_missing"
	SubscribersLagging = "subscribers_lagging"
	LargeInstanceList  = "large_instance_list"

	noHealthyInstance = "no_healthy_instance"
	outOfTraffic      = "out_of_traffic"
	belowThreshold    = "below_threshold"
)

// Severities.
const (
	Bad  = "error"   // something has failed
	Warn = "warning" // something is at risk
	Note = "note"    // the situation may be intended
)

// Words is a localized string, in English and Chinese.
type Words struct{ English, Chinese string }

// In returns the Chinese string if language is "zh", and the English string otherwise.
func (w Words) In(language string) string {
	if language == "zh" {
		return w.Chinese
	}
	return w.English
}

// Condition defines a type of alarm. Text and Cure, the suggested fix, are templates in which names
// in braces are replaced by a finding's parameters. The parameter {name} is the subject.
type Condition struct {
	ID                string
	Severity          string
	For               time.Duration // how long the condition must hold before the alarm fires
	Title, Text, Cure Words

	Meaning, Threshold string // Markdown for docs/reference; Threshold is "" if there is none

	Silent bool   // reported while it holds, but never fires
	Outage bool   // requests fail or are about to; ranks above other conditions of the same severity
	CaseOf string // for a silent condition, the ID of the alarm that fires if it lasts; may be ""

	doctorChecks string // space-separated IDs of the doctor checks that report this condition or one of its causes
}

// Table returns the conditions that can fire, the most urgent first.
func Table() []Condition {
	n := slices.IndexFunc(conditionTable, func(c Condition) bool { return c.Silent })
	return conditionTable[:n:n]
}

// Conditions returns the IDs of the conditions that can fire, the most urgent first.
func Conditions() []string {
	alarms := Table()
	all := make([]string, len(alarms))
	for i := range alarms {
		all[i] = alarms[i].ID
	}
	return all
}

// Lookup returns the condition with the given ID, which may be a silent condition. For an unknown
// ID it returns a placeholder.
func Lookup(id string) Condition { return *conditionOf(id) }

// ForCheck returns the condition that a doctor check reports or explains, or the zero Condition if
// there is none.
func ForCheck(check string) Condition {
	for i := range conditionTable {
		if row := &conditionTable[i]; (row.ID == check && !row.Silent) || slices.Contains(strings.Fields(row.doctorChecks), check) {
			return *row
		}
	}
	return Condition{}
}

// conditionOf returns the condition with the given ID. For an unknown ID, such as one from a newer
// release, it returns a placeholder.
func conditionOf(id string) *Condition {
	for i := range conditionTable {
		if conditionTable[i].ID == id {
			return &conditionTable[i]
		}
	}
	return &Condition{ID: id, Severity: Warn, Title: Words{id, id}, Text: Words{id, id}}
}

// ExpiresSoon reports whether a certificate is overdue for renewal: it has less than 21 days and
// less than a quarter of its lifetime left. Certificates are usually renewed 30 days before they
// expire.
func ExpiresSoon(c *x509.Certificate) bool {
	return time.Until(c.NotAfter) < min(21*24*time.Hour, c.NotAfter.Sub(c.NotBefore)/4)
}
