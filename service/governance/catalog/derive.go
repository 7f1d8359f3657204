package catalog

import (
	"slices"
	"strings"

	"github.com/pharos-registry/pharos/service/naming"
)

// maxSampledInstances limits the instances whose metadata is read. Instances of one service usually
// have the same values.
const maxSampledInstances = 3

// metadataSources lists the metadata keys from which each field is derived. A list field, which has
// a separator, uses all of its keys; any other field uses the first valid value.
var metadataSources = []struct { //nolint:gochecknoglobals // a constant table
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

// derive builds a catalog entry from the metadata of a service and its instances, and returns the
// metadata keys that it used. Invalid values are skipped.
func derive(v *naming.View) (c Entry, keys []string) {
	c.Lifecycle = Live
	for _, source := range metadataSources {
		accepted := "" // the field's valid values so far, each followed by the separator
		for _, key := range source.keys {
			value := normalizeValue(source.field, key, metadataValue(v, key))
			candidate := c // a copy, because setField changes the field even if the value is invalid
			if value == "" || candidate.setField(source.field, accepted+value) != nil {
				continue
			}
			c = candidate
			keys = append(keys, key)
			accepted = accepted + value + source.separator
			if source.separator == "" {
				break
			}
		}
	}
	slices.Sort(keys)
	return c, keys
}

// metadataValue returns the value of key in the service's metadata or, if it is empty there, in the first
// sampled instance that has a value.
func metadataValue(v *naming.View, key string) string {
	value, _ := v.Metadata().Get(key)
	for i := 0; value == "" && i < min(len(v.Instances), maxSampledInstances); i++ {
		value, _ = v.Instances[i].Metadata.Get(key)
	}
	return strings.TrimSpace(value)
}

// normalizeValue converts a metadata value to the format of its field.
func normalizeValue(field, key, value string) string {
	switch {
	case value == "":
		return ""
	case field == "links":
		return strings.TrimPrefix(key, "a8r.io/") + " " + value
	case strings.HasPrefix(key, "dubbo"):
		return "dubbo"
	case key == "preserved.register.source": // for example, SPRING_CLOUD
		return strings.ReplaceAll(strings.ToLower(value), "_", "-")
	default:
		return value
	}
}
