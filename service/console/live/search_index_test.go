package live_test

import (
	"fmt"
	"testing"
	"testing/synctest"

	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/config"
	"github.com/pharos-registry/pharos/service/console/live"
	st "github.com/pharos-registry/pharos/service/servicetest"
)

func TestSearchFollowsChanges(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := st.New(t, 1)
		m, n := startMonitors(c), c.Nodes[0]
		search := func(text string) string {
			hits, _, err := m.Search(t.Context(), auth.Viewer{}, live.Query{Text: text, Kinds: []string{"config", "deleted"}}, 2)
			st.Must(t, err)
			return st.Join(hits, func(h live.Hit) string { return h.Kind + " " + h.Name })
		}
		for i := range 12 {
			n.Publish(st.Config("dev", fmt.Sprint("a-cart", 11-i)), "1")
		}
		n.Publish(st.Config("dev", "Cart-payments"), "1")
		st.Equal(t, "the best hits were created last", search("cart"), "config Cart-payments, config a-cart0")
		const word = "payments"
		for i := 1; i < len(word)-1; i++ {
			for _, rest := range []string{word[i+1:], "x" + word[i:], "x" + word[i+1:], word[i+1:i+2] + word[i:i+1] + word[i+2:]} {
				st.Equal(t, word[:i]+rest, search(word[:i]+rest), "config Cart-payments")
			}
		}
		n.Publish(st.Config("dev", "Cart-payments"), "2")
		st.Equal(t, "updated", search("pay"), "config Cart-payments")
		n.Publish(st.Config("prod", "pay"), "1")
		st.Equal(t, "created", search("pay"), "config pay, config Cart-payments")
		st.Must(t, n.Config.Remove(t.Context(), st.Config("dev", "Cart-payments"), "", config.Author{}))
		st.Equal(t, "deleted", search("pay"), "config pay, deleted Cart-payments")
	})
}
