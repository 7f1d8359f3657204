package service

import (
	"fmt"
	"strings"
)

// Preview describes what a write would do. The server computes it by running the write as a dry run.
type Preview struct {
	Action           string   `json:"action"` // the operation, such as publish, undo or replace
	Namespace        string   `json:"namespaceId"`
	NamespaceName    string   `json:"namespaceName,omitempty"` // the display name, if it differs from the ID
	RequiresApproval bool     `json:"requiresApproval"`        // the write must be submitted as a change request
	Effects          []Effect `json:"effects"`                 // empty if the write would change nothing

	// EarlierSecrets lists the secrets for which a restore, an undo or an import needs a choice, even if the request has one.
	EarlierSecrets []EarlierSecrets `json:"earlierSecrets,omitempty"`
}

// EarlierSecrets names the secrets of one config whose earlier values differ from the current ones.
type EarlierSecrets struct {
	Subject

	Part           string   `json:"part,omitempty"` // the name of a rollout
	Keys           []string `json:"keys"`
	AccountChanges bool     `json:"accountChanges,omitempty"` // the address or user beside a secret changes too
	CannotKeep     bool     `json:"cannotKeep,omitempty"`     // the earlier content has no matching place for a current secret
}

// String returns the name of the config and its first keys.
func (e *EarlierSecrets) String() string {
	const maxKeys = 10
	keys := strings.Join(e.Keys[:min(len(e.Keys), maxKeys)], ", ")
	if len(e.Keys) > maxKeys {
		keys += fmt.Sprintf(" and %d more", len(e.Keys)-maxKeys)
	}
	return strings.TrimSpace(e.Group+"/"+e.Name+" "+e.Part) + " (" + keys + ")"
}

// Effect is the change to one subject, as its clients would see it.
type Effect struct {
	Subject

	// Action is create, update, delete, metadata, rollout-start, rollout-update, rollout-pause,
	// rollout-promote, rollout-abort or rollout-end.
	Action string `json:"action"`
	Part   string `json:"part,omitempty"` // the name of a config's rollout, or an instance or cluster of a service

	// Before is the content that the affected clients receive now, and After is the content that
	// they would receive. Nil means that no content exists. For a subject that is neither a config
	// nor a service rollout, both fields hold the subject's state as indented JSON.
	Before *string `json:"before"`
	After  *string `json:"after"`
	Type   string  `json:"type,omitempty"` // the format of the content, such as yaml

	Truncated     bool `json:"truncated,omitempty"`     // Before and After are omitted: the preview is too large, or the caller may not read them
	SecretsDiffer bool `json:"secretsDiffer,omitempty"` // a masked value changes

	Values     *ValueChanges     `json:"values,omitempty"` // nil unless content changes, and both versions can be parsed into keys
	Attributes []AttributeChange `json:"attributes,omitempty"`
	Clients    *AffectedClients  `json:"clients,omitempty"` // nil if listeners or subscribers were not counted
	Traffic    []TrafficChange   `json:"traffic,omitempty"`
	Warnings   []Warning         `json:"warnings,omitempty"`
}

// ValueChanges lists the keys of a config whose effective value changes.
type ValueChanges struct {
	Keys  []ValueChange `json:"keys"` // at most 200
	Total int           `json:"total"`
}

// ValueChange is a change to the value that applications read for one key.
type ValueChange struct {
	Profile string `json:"profile,omitempty"` // the Spring profile; empty for all profiles that do not override the key
	Key     string `json:"key"`
	Action  string `json:"action"` // add, update or remove
	Before  string `json:"before,omitempty"`
	After   string `json:"after,omitempty"`
	Secret  bool   `json:"secret,omitempty"` // Before and After are omitted
}

// AttributeChange is a change to something other than content, such as a config's description or a
// rollout's target.
type AttributeChange struct {
	Name   string `json:"name"`
	Before string `json:"before"`
	After  string `json:"after"`
}

// AffectedClients counts the listeners of a config or the subscribers of a service, on all nodes.
type AffectedClients struct {
	Affected   int  `json:"affected"`
	Total      int  `json:"total"`
	Incomplete bool `json:"incomplete,omitempty"` // a node is unreachable, so the counts may be too low
}

// TrafficChange is the percentage of traffic that one version receives before and after a write. For
// a config, Name is "stable" or the name of a rollout, and the percentages refer to current listeners.
// After a promotion, the listeners that receive the rollout's content count for the rollout.
type TrafficChange struct {
	Name   string  `json:"name"`
	Canary bool    `json:"canary,omitempty"` // this is the version that is being rolled out
	Before float64 `json:"before"`
	After  float64 `json:"after"`
}

// Warning is a consequence of a write that its author may not expect. Key and Params let the console
// translate Message.
type Warning struct {
	Key     string            `json:"key"`
	Message string            `json:"message"`
	Params  map[string]string `json:"params,omitempty"`
}
