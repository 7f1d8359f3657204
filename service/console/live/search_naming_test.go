package live_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/console/live"
	"github.com/pharos-registry/pharos/service/naming"
	st "github.com/pharos-registry/pharos/service/servicetest"
)

func TestSearchPruningKeepsTheBestHits(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := st.New(t, 1)
		m, n := startMonitors(c), c.Nodes[0].Naming
		st.Stir(t.Context(), n, rand.New(rand.NewPCG(5, 28)), 1000, false)
		for _, text := range []string{"1", "s1", "10.0", ".1:", "0.1", ":80", "h1", "::1", "5", "-1"} {
			q := live.Query{Text: text, Kinds: []string{"service", "instance"}, Prefer: "b"}
			all, _, err := m.Search(t.Context(), auth.Viewer{}, q, 2000)
			st.Must(t, err)
			want := 0
			for _, v := range n.Shown(func(naming.Key) bool { return true }) {
				want += len(slices.DeleteFunc(slices.Clone(v.Instances), func(in *naming.Instance) bool { return !strings.Contains(naming.Address(in.IP, in.Port), text) }))
			}
			st.Equal(t, text+": instances", len(slices.DeleteFunc(slices.Clone(all), func(h live.Hit) bool { return h.Kind != "instance" })), want)
			best, more, err := m.Search(t.Context(), auth.Viewer{}, q, 5)
			st.Must(t, err)
			st.Equal(t, text, fmt.Sprint(best, more), fmt.Sprint(all[:min(5, len(all))], len(all) > 5))
		}
	})
}
