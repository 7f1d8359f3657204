package dns

import (
	"context"
	"net/netip"
	"testing"

	"github.com/miekg/dns"

	"github.com/pharos-registry/pharos/service/dns/resolve"
	st "github.com/pharos-registry/pharos/service/servicetest"
)

// peerSubstitute passes every query to another server, if there is one.
type peerSubstitute struct{ peer *Server }

func (peerSubstitute) IsNeeded() bool { return true }

func (s peerSubstitute) Answer(ctx context.Context, query []byte, client netip.Addr) []byte {
	if s.peer == nil {
		return nil
	}
	return s.peer.Answer(ctx, query, client)
}

func TestNodeThatIsBehindRelaysQueries(t *testing.T) {
	behind, current := newServer(0), newServer(0)
	behind.o.Resolver = resolve.New(resolve.Options{Directory: resolve.NewDirectory(resolve.Scheme{Suffix: "nacos."}), Source: staticSource{}})
	current.o.Substitute = peerSubstitute{behind} // must not be used
	for _, c := range []struct {
		peer           *Server
		rcode, answers int
	}{{current, dns.RcodeSuccess, 10}, {nil, dns.RcodeNameError, 0}} {
		behind.o.Substitute = peerSubstitute{c.peer}
		x := behind.startExchange(query("n10.nacos.", dns.TypeA, edns), allowedClient, false)
		behind.awaitRemote(t.Context(), x)
		var got dns.Msg
		st.Must(t, got.Unpack(behind.finishExchange(x, nil)))
		st.Equal(t, "code, answers and OPT records", [3]int{got.Rcode, len(got.Answer), len(got.Extra)}, [3]int{c.rcode, c.answers, 1})
	}
}
