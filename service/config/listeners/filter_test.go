package listeners_test

import (
	"testing"
	"testing/synctest"

	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/config/listeners"
	st "github.com/pharos-registry/pharos/service/servicetest"
)

func TestFilteredListsKnowOptionalConfigs(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		n := st.New(t, 1).Nodes[0]
		n.Publish(st.Config("", "cart.yaml"), "1")
		n.Listen(st.Config("", "cart.yaml"), "10.1.0.1")
		n.Listen(st.Config("", "cart-prod.yaml"), "10.1.0.1")
		n.Listen(st.Config("", "cart-prod.yaml"), "10.1.0.2")
		address := func(l listeners.Line) string { return l.IP }
		st.Equal(t, "missing", st.Join(n.Listeners.MissingHere(), address), "10.1.0.2")
		for f, want := range map[listeners.Filter]string{
			{Text: "prod", State: listeners.Trouble}: "10.1.0.2",
			{Text: "10.1", PerClient: true}:          "10.1.0.1, 10.1.0.2",
			{Text: "cart", PerClient: true}:          "",
		} {
			lines, _ := n.Listeners.List(t.Context(), f, auth.Viewer{}, 10)
			st.Equal(t, f.Text, st.Join(lines.Rows, address), want)
		}
	})
}
