package rules

import (
	"slices"
	"strings"

	"github.com/pharos-registry/pharos/service/config/keypaths"
)

const (
	formatJSON = "json"
	formatYAML = "yaml"
)

// Kind describes one rule format and where its client looks for the rules.
type Kind struct {
	ID       string   `json:"id"`
	Product  string   `json:"product"`
	Group    string   `json:"group"`                                                      // the conventional group; clients can be configured to use another
	Suffixes []string `json:"suffixes"`                                                   // the data ID suffixes that identify the kind; new rules use the first
	Target   string   `json:"target" enum:"application,applicationOrInterface,interface"` // the meaning of the rest of the data ID: application or applicationOrInterface
	Format   string   `json:"format"`
	Path     string   `json:"path,omitempty"` // the property that holds the rules, if the config also has other settings
	Root     Field    `json:"root"`

	newRule func(target string) any // returns the initial value of a new rule; if nil, a new rule is empty
}

// Catalog lists all kinds and presets. It is read-only.
type Catalog struct {
	Kinds   []*Kind   `json:"kinds"`
	Presets []*Preset `json:"presets"`
}

func newCatalog() *Catalog {
	return &Catalog{slices.Concat(sentinelKinds(), clusterKinds(), dubboKinds(), gatewayKinds()), presets()}
}

// kindByDataID returns the kind with the longest suffix that matches dataID, or nil if no suffix
// matches. It ignores the kinds that have a Path, which are recognized by content.
func (c *Catalog) kindByDataID(dataID string) (found *Kind) {
	shortest := dataID
	for _, k := range c.Kinds {
		if target := k.target(dataID); k.Path == "" && len(target) < len(shortest) {
			found, shortest = k, target
		}
	}
	return found
}

// kindByContent returns the first kind, in catalog order, whose Path is defined in content. It
// returns nil if there is none, or if content exceeds MaxBytes.
func (c *Catalog) kindByContent(content string) *Kind {
	if len(content) > MaxBytes || !strings.Contains(content, "routes") {
		return nil
	}
	roots, _ := keypaths.NewContent("yaml", "", content).Roots("yaml") // invalid YAML defines no property
	for _, k := range c.Kinds {
		if k.Path != "" && definesProperty(roots, k.Path) {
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

func (k *Kind) initialValue(target string) any {
	switch {
	case k.newRule != nil:
		return k.newRule(target)
	case k.Root.Type == List:
		return []any{}
	}
	return record{}
}
