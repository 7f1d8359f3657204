package dialect

import (
	"strings"

	"github.com/pharos-registry/pharos/middleware"
	"github.com/pharos-registry/pharos/service/base/peers"
)

// WarnIfPartial names the nodes without a response in a warning header. It is for the endpoints of
// Nacos, whose response bodies have no field for them.
func WarnIfPartial(q *middleware.Request, nodes peers.Statuses) {
	if missing := nodes.Missing(); len(missing) > 0 {
		q.Advise("This response omits the clients of the nodes that did not respond: " + strings.Join(missing, ", "))
	}
}
