package wire

import "strings"

// IsAIType recognizes AI registry request types by keyword, because each Nacos release adds more of
// them.
func IsAIType(kind string) bool {
	for _, noun := range [...]string{"Mcp", "Agent", "Prompt", "Skill"} {
		if strings.Contains(kind, noun) {
			return true
		}
	}
	return false
}

// IsPeerType recognizes the request types that Nacos servers send to each other. Pharos nodes use
// their own protocol, so these are always rejected.
func IsPeerType(kind string) bool {
	switch kind {
	case "DistroDataRequest", "MemberReportRequest", "ServerReloadRequest", "ServerLoaderInfoRequest", "ConfigChangeClusterSyncRequest":
		return true
	}
	return false
}
