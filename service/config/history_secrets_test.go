package config_test

import (
	"testing"

	"github.com/pharos-registry/pharos/service/config"
	"github.com/pharos-registry/pharos/service/servicetest"
)

func TestSecretsOfANewConfigAreNotCompared(t *testing.T) {
	comparisons := 0
	s := newService(t, func(o *config.Options) {
		o.CompareSecrets = func(_, _, _, restored string, _ [][2]int) config.SecretComparison {
			comparisons++
			return config.SecretComparison{Kept: restored, Unmatched: [][2]int{{0, len(restored)}}}
		}
	})
	k := config.Key{Group: "g", DataID: "a"}
	compare := func() {
		_, _, err := s.NewSecretGuard(config.SecretsUndecided).CompareFile(t.Context(), k, "yaml", nil, "password: new")
		servicetest.Must(t, err)
	}
	compare()
	servicetest.Equal(t, "comparisons without a history", comparisons, 0)

	publish(t, s, config.Publish{Key: k, Content: "password: old"})
	servicetest.Must(t, s.RemoveExpecting(t.Context(), k, config.ExpectAny, config.Author{}))
	compare()
	servicetest.Equal(t, "comparisons after a deletion", comparisons, 2)
}
