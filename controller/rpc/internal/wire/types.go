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
