package service_test

import (
	"slices"
	"testing"

	"github.com/pharos-registry/pharos/service"
)

func TestCompareAddresses(t *testing.T) {
	t.Parallel()
	want := []string{"9.0.0.1", "10.0.0.9", "10.0.0.10", "::2", "::10", "a.example", "b.example"}
	got := slices.Clone(want)
	slices.Reverse(got)
	slices.SortFunc(got, service.CompareAddresses)
	if !slices.Equal(got, want) {
		t.Errorf("sorted: %v", got)
	}
}
