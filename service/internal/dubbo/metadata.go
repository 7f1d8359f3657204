// Package dubbo recognizes the configs that Dubbo publishes by itself.
package dubbo

import "strings"

// IsMetadata reports whether Dubbo publishes a config at every startup: the mapping
// from an interface to its applications, an application's metadata under its revision, or a service
// definition. Service definitions are recognized by data ID, because they share their group with
// routing rules, which are not metadata.
func IsMetadata(group, dataID string) bool {
	const revisionLength, sideIndex = 32, 3 // hex digits in a revision; index in interface:version:group:side:application
	parts := strings.Split(dataID, ":")
	return group == "mapping" ||
		(len(group) == revisionLength && strings.Trim(group, "0123456789abcdef") == "") ||
		(len(parts) > sideIndex && (parts[sideIndex] == "provider" || parts[sideIndex] == "consumer"))
}
