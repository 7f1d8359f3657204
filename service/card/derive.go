package card

import (
	"slices"
	"strings"

	"github.com/pharos-registry/pharos/service/naming"
)

// derivedFrom is how many instances are read: those of a service mostly say the same.
const derivedFrom = 3

// sources are the keys of metadata that fill a card. Of a list all count, else the first.
var sources = []struct { //nolint:gochecknoglobals // a table
	field, separator string
	keys             []string
}{
	{"description", "", []string{"description", "info.app.description", "a8r.io/description", "kubernetes.io/description"}},
	{"owner", "", []string{"owner", "a8r.io/owner"}},
	{"team", "", []string{"team", "organization"}},
	{"criticality", "", []string{"criticality"}},
	{"contacts", ",", []string{"contact", "email", "a8r.io/chat"}},
	{"links", "\n", []string{"documentation", "repository", "runbook", "a8r.io/documentation", "a8r.io/repository", "a8r.io/runbook"}},
	{"tags", ",", []string{"tags", "app.kubernetes.io/part-of", "app.kubernetes.io/component", "preserved.register.source", "dubbo", "dubbo.metadata.storage-type"}},
}

// derive returns the card that the metadata of a service and its instances suggest, and the
// keys that it is from. Values that a card cannot have are skipped.
func derive(v *naming.View) (c Card, keys []string) {
	c.Lifecycle = Live
	for _, source := range sources {
		text := ""
		for _, key := range source.keys {
			value, next := spelled(source.field, key, lookUp(v, key)), c
			if value == "" || next.set(source.field, text+value) != nil {
				continue
			}
			c, keys, text = next, append(keys, key), text+value+source.separator
			if source.separator == "" {
				break
			}
		}
	}
	slices.Sort(keys)
	return c, keys
}

func lookUp(v *naming.View, key string) string {
	value, _ := v.Metadata().Get(key)
	for i := 0; value == "" && i < min(len(v.Instances), derivedFrom); i++ {
		value, _ = v.Instances[i].Metadata.Get(key)
	}
	return strings.TrimSpace(value)
}

// spelled returns a value of metadata as its field has it.
func spelled(field, key, value string) string {
	switch {
	case value == "":
		return ""
	case field == "links":
		return strings.TrimPrefix(key, "a8r.io/") + " " + value
	case strings.HasPrefix(key, "dubbo"):
		return "dubbo"
	case key == "preserved.register.source": // SPRING_CLOUD
		return strings.ReplaceAll(strings.ToLower(value), "_", "-")
	default:
		return value
	}
}
