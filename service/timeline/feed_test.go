package timeline

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/pharos-registry/pharos/service/config"
	st "github.com/pharos-registry/pharos/service/servicetest"
)

func TestRowsThatCommitOutOfOrderAreReadOnce(t *testing.T) {
	t.Parallel()
	for seed, total := range []int{1, 10, 100, 1500, feedMaxRows + 3000} {
		random := rand.New(rand.NewPCG(uint64(seed), 0))
		committed, reads := make([]bool, total+1), make([]int, total+1)
		page := func(before int64, limit int) (rows []config.HistoryRow, _ error) {
			for nid := before - 1; nid > 0 && len(rows) < limit; nid-- {
				if committed[nid] {
					rows = append(rows, config.HistoryRow{NID: nid})
				}
			}
			return rows, nil
		}
		ranges := []rowRange{{After: 0, Before: int64(total) + 1}}
		for _, percent := range []int{0, 95, 50, 100} {
			for nid := 1; nid <= total; nid++ {
				committed[nid] = committed[nid] || random.IntN(100) < percent
			}
			rows, gaps, err := readRanges(ranges, page)
			st.Must(t, err)
			for i := range rows {
				reads[rows[i].NID]++
			}
			ranges = gaps
		}
		st.Equal(t, "remaining ranges", len(ranges), 0)
		st.Equal(t, "first row that was not read once", slices.IndexFunc(reads[1:], func(n int) bool { return n != 1 }), -1)
	}
}
