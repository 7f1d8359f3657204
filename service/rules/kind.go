package rules

import (
	"slices"
	"strings"
)

const (
	formatJSON = "json"
	formatYAML = "yaml"
)

// Kind is a format of rules, and where its client looks for them.
type Kind struct {
	ID       string   `json:"id"`
	Product  string   `json:"product"`
	Group    string   `json:"group"`    // by convention; clients can be told another
	Suffixes []string `json:"suffixes"` // of the data id; new rules get the first
	Target   string   `json:"target"`   // what the rest of the data id names: application, or applicationOrInterface
	Format   string   `json:"format"`
	Path     string   `json:"path,omitempty"` // the property with the rules, if the config holds more than them
	Root     Field    `json:"root"`

	start func(target string) any // the value of a new rule; nil: empty
}

// Catalog has all kinds and presets. It is read-only.
type Catalog struct {
	Kinds   []*Kind   `json:"kinds"`
	Presets []*Preset `json:"presets"`
}

func newCatalog() *Catalog {
	return &Catalog{slices.Concat(sentinelKinds(), clusterKinds(), dubboKinds(), gatewayKinds()), presets()}
}

// byName returns the kind with the longest suffix of a data id, or nil.
func (c *Catalog) byName(dataID string) (found *Kind) {
	shortest := dataID
	for _, k := range c.Kinds {
		if target := k.target(dataID); k.Path == "" && len(target) < len(shortest) {
			found, shortest = k, target
		}
	}
	return found
}

// byContent returns the kind whose property a config has, or nil.
func (c *Catalog) byContent(content string) *Kind {
	if len(content) > MaxBytes || !strings.Contains(content, "routes") {
		return nil
	}
	for _, k := range c.Kinds {
		if k.Path == "" {
			continue
		}
		if p, _ := findProperty(content, k.Path); p.missing == "" { // reading the rule reports the error
			return k
		}
	}
	return nil
}

func (k *Kind) target(dataID string) string {
	for _, suffix := range k.Suffixes {
		if target, ok := strings.CutSuffix(strings.TrimSuffix(dataID, ".json"), suffix); ok {
			return target
		}
	}
	return dataID
}

func (k *Kind) blank(target string) any {
	switch {
	case k.start != nil:
		return k.start(target)
	case k.Root.Type == List:
		return []any{}
	}
	return record{}
}
