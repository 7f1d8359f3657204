package rpc

import (
	"strconv"
	"strings"

	"github.com/pharos-registry/pharos/controller/rpc/internal/wire"
)

// isV3 reports whether the client is a 3.x or later SDK, based on its version or its abilities.
func (r *setupRequest) isV3() bool {
	_, version, _ := strings.Cut(string(r.Version), ":v")
	major, _, _ := strings.Cut(version, ".")
	n, err := strconv.Atoi(major)
	return (err == nil && n >= 3) || bool(r.Abilities["fuzzyWatch"] || r.Abilities["lock"])
}

// abilityTable returns the server's ability table for c as JSON. An ability is true only if its
// request type is registered. Fuzzy watches, locks and MCP are listed only for 3.x clients.
func (s *Server) abilityTable(c *Conn) string {
	var abilities []string
	if s.types["PersistentInstanceRequest"] != nil {
		abilities = append(abilities, `"supportPersistentInstanceByGrpc":true`)
	}
	if c.v3 && (s.types[typeFuzzyConfigs] != nil || s.types[typeFuzzyServices] != nil) {
		abilities = append(abilities, `"fuzzyWatch":true`)
	}
	if c.v3 && s.types[typeLock] != nil {
		abilities = append(abilities, `"lock":true`)
	}
	if c.v3 || c.Module() == moduleAI {
		abilities = append(abilities, `"mcp":`+strconv.FormatBool(s.types[wire.MCPQuery] != nil))
	}
	if c.Module() == moduleAI { // the Java SDK fails early only if an ability is explicitly false
		abilities = append(abilities, `"agent":false,"agentCardV1":false,"radV1":false,"radWatchV1":false`)
	}
	return "{" + strings.Join(abilities, ",") + "}"
}
