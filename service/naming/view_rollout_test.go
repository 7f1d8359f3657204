package naming

import (
	"fmt"
	"math"
	"math/rand/v2"
	"strings"
	"testing"
)

func splitByCluster(share float64) *Rollout {
	return &Rollout{Share: share, Chosen: func(in *Instance) bool { return in.Cluster == "new" }}
}

func TestRolloutWeights(t *testing.T) {
	for _, c := range []struct {
		share           float64
		instances, want string // cluster:weight[:state], where state is sick, disabled (by the client) or off (by an operator)
	}{
		{10, "old:1 old:1 new:1 new:1", "[9 9 1 1]"},
		{10, "old:1 new:1 new:3", "[36 1 3]"},
		{0.1, "old:1 new:1 new:1", "[1998 1 1]"},
		{0, "old:0.5 new:1", "[0.5 -1]"},
		{100, "old:1 new:2", "[-1 2]"},
		{100, "old:1 new:1:sick", "[1 -1]"},
		{0, "old:1:off new:1", "[-1 1]"},
		{50, "old:1 old:0:off new:1 new:1:sick", "[1 0 1 1]"},
		{100, "old:1:disabled new:1:sick", "[1 -1]"},
		{0, "old:1:sick new:1:sick", "[1 -1]"},
	} {
		var all []*Instance
		var off []bool
		for text := range strings.FieldsSeq(c.instances) {
			in, state := &Instance{}, ""
			_, _ = fmt.Sscan(strings.ReplaceAll(text, ":", " "), &in.Cluster, &in.Weight, &state)
			in.Healthy, in.Enabled = state != "sick", state != "disabled"
			all, off = append(all, in), append(off, state == "off")
		}
		if got := fmt.Sprint(splitByCluster(c.share).weights(all, off)); got != c.want {
			t.Errorf("%v %% of %s: got %s, want %s", c.share, c.instances, got, c.want)
		}
	}
}

func TestRolloutKeepsItsShareAndNeverStrandsAService(t *testing.T) {
	for seed := range uint64(5000) {
		random := rand.New(rand.NewPCG(seed, 0))
		canary := splitByCluster([]float64{0, 0.1, 1, 10, 50, 99.9, 100}[random.IntN(7)])
		if random.IntN(2) == 0 {
			canary.Others = func(in *Instance) bool { return in.Cluster == "old" }
		}
		v, off := &View{}, []bool{}
		for range random.IntN(12) {
			v.add(&Instance{
				Cluster: []string{"new", "old", "older"}[random.IntN(3)], Healthy: random.IntN(4) > 0, Enabled: random.IntN(4) > 0,
				Weight: []float64{-1, 0, 1e-9, 0.01, 1, 1, 1, 7, 10000, 1e300}[random.IntN(10)],
			})
			off = append(off, random.IntN(5) == 0)
		}
		v.applyRollout(canary, off)
		if wrong := checkRollout(canary, v, off); wrong != "" {
			t.Fatalf("seed %d: %s", seed, wrong)
		}
	}
}

func checkRollout(canary *Rollout, v *View, off []bool) string {
	var chosen, all float64
	var can [numTiers]bool
	for i, in := range v.Served().Instances {
		tier := canary.tier(v.Instances[i], off[i])
		switch {
		case CheckWeight(in.Weight) != nil, off[i] && in.Weight > 0:
			return fmt.Sprint("an instance has the weight ", in.Weight)
		case !in.Healthy:
			continue
		case tier == tierChosen:
			chosen += in.Weight
		}
		can[tier], all = true, all+in.Weight
	}
	switch {
	case all == 0 && (can[tierChosen] || can[tierOthers] || can[tierSpare] || can[tierClientDisabled]):
		return "no instance serves"
	case can[tierChosen] && can[tierOthers] && math.Abs(100*chosen/all-canary.Share) > 0.3:
		return fmt.Sprint("the share is ", 100*chosen/all, ", not ", canary.Share)
	}
	return ""
}

// The weights give the exact percentage, overall and within each cluster, and have no common divisor.
func TestRolloutWeightsAreTheSmallestIntegersInEveryCluster(t *testing.T) {
	for seed := range uint64(500) {
		random := rand.New(rand.NewPCG(seed, 0))
		canary := &Rollout{Share: float64(1 + random.IntN(99)), Chosen: func(in *Instance) bool { return in.IP == "new" }}
		var all []*Instance
		for _, cluster := range []string{"east", "west"}[:1+random.IntN(2)] {
			for _, side := range []string{"old", "new"} {
				for range 1 + random.IntN(3) {
					all = append(all, &Instance{IP: side, Cluster: cluster, Weight: 1, Healthy: true, Enabled: true})
				}
			}
		}
		weights := canary.weights(all, make([]bool, len(all)))
		chosen, total, divisor := map[string]float64{}, map[string]float64{}, 0
		for i, w := range weights {
			if w < 1 || w > MaxWeight || w != math.Trunc(w) {
				t.Fatalf("seed %d: weights %v are not all integers from 1 to %v", seed, weights, MaxWeight)
			}
			divisor = gcd(divisor, int(w))
			for _, scope := range []string{all[i].Cluster, "all clusters"} {
				total[scope] += w
				if canary.Chosen(all[i]) {
					chosen[scope] += w
				}
			}
		}
		if divisor != 1 {
			t.Errorf("seed %d: weights %v have the common divisor %d", seed, weights, divisor)
		}
		for scope := range total {
			if got := 100 * chosen[scope] / total[scope]; math.Abs(got-canary.Share) > 1e-9 {
				t.Errorf("seed %d: weights %v give %v%% in %s, want %v%%", seed, weights, got, scope, canary.Share)
			}
		}
	}
}
