package rpc

import (
	"bytes"
	"strconv"
	"strings"

	"github.com/pharos-registry/pharos/controller/rpc/internal/wire"
)

// isV3 reports whether the client is a 3.x or later SDK, based on its version or its abilities.
func (r *setupRequest) isV3() bool {
	_, version, _ := strings.Cut(string(r.Version), ":v")
	major, _, _ := strings.Cut(version, ".")
	n, err := strconv.Atoi(major)
	return err == nil && n >= 3 || bool(r.Abilities["fuzzyWatch"] || r.Abilities["lock"])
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
		abilities = append(abilities, `"agent":false,"agentCardV1":false`)
	}
	return "{" + strings.Join(abilities, ",") + "}"
}

// The name of a field near the end of an instance list, as Nacos 2.x and 3.x spell it.
const allIPsV2, allIPsV3 = `"allIPs":`, `"allIps":`

// adaptResponse joins the parts of a response that ends with an instance list. For a 3.x client it
// renames the allIPs field.
func (c *Conn) adaptResponse(head, list []byte) rawParts {
	if c.v3 {
		if i := bytes.LastIndex(list, []byte(allIPsV2)); i >= 0 {
			return rawParts{head, list[:i], []byte(allIPsV3), list[i+len(allIPsV2):]}
		}
	}
	return rawParts{head, list}
}

// adaptPush returns the encoded push b in the parts to send to c. For a 3.x client, it renames the
// allIPs field of a service notification. It does not modify or copy b, which all subscribers
// share.
func (c *Conn) adaptPush(kind string, b []byte) [][]byte {
	if c.v3 && kind == typeNotify {
		if i := bytes.LastIndex(b, []byte(allIPsV2)); i >= 0 {
			return [][]byte{b[:i], []byte(allIPsV3), b[i+len(allIPsV2):]}
		}
	}
	return [][]byte{b}
}
