package lists_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pharos-registry/pharos/service/console/lists"
	"github.com/pharos-registry/pharos/service/naming"
	st "github.com/pharos-registry/pharos/service/servicetest"
)

func pageOf[T any](all []T, r lists.Rows, compare func(a, b T) int) []T {
	slices.SortFunc(all, compare)
	if r.Descending {
		slices.Reverse(all)
	}
	return all[min(r.From, len(all)):min(r.To, len(all))]
}

func TestPagesMatchTheSortedList(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c, r := st.New(t, 1), rand.New(rand.NewPCG(3, 28))
		c.Start()
		n, viewers := c.Nodes[0].Naming, c.Viewers()
		place := func(p naming.Placed) string { return fmt.Sprint(*p.Key, p.Shown.IP, p.Shown.Port, p.Shown.Cluster) }
		key := func(v *naming.View) string { return fmt.Sprint(v.Key) }
		for round := range 12 {
			st.Stir(t.Context(), n, r, 300, true)
			time.Sleep(9 * time.Second)
			synctest.Wait()
			all, rows := round%2 == 0, lists.Rows{From: round % 3 * 10, To: round%3*10 + 10, Descending: round%5 == 4}
			for name, viewer := range viewers {
				sees := func(k naming.Key) bool { return (all || k.Namespace == "a") && viewer.Sees(k.Resource()) }
				for _, rows.By = range []string{"ip", "serviceName", "instances"} {
					what := fmt.Sprint(round, name, rows)
					placed, views := n.Placed(sees), n.Shown(sees)
					page, total := lists.InstancePage(n, viewer, &lists.InstanceFilter{All: all, Namespace: "a"}, rows)
					st.Equal(t, what, fmt.Sprint(st.Join(page, place), total), fmt.Sprint(st.Join(pageOf(placed, rows, lists.CompareInstances(rows.By)), place), len(placed)))
					q := &lists.ServiceQuery{All: all, Namespace: "a"}
					services, sum := lists.Availability{}.ServicePage(t.Context(), n, viewer, q, rows)
					st.Equal(t, what, fmt.Sprint(st.Join(services, key), sum.Services), fmt.Sprint(st.Join(pageOf(views, rows, lists.CompareServices(n, rows.By)), key), len(views)))
				}
			}
		}
	})
}
