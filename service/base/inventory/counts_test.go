package inventory_test

import (
	"encoding/json"
	"slices"
	"testing"

	"github.com/pharos-registry/pharos/service/base/inventory"
)

func TestMergeCountsOnlyTheIDsOfBothNodes(t *testing.T) {
	b, err := json.Marshal(inventory.IDs{1 << 63, 2, 2, 4, 4})
	if err != nil {
		t.Fatal(err)
	}
	var remote inventory.IDs
	if err := json.Unmarshal(b, &remote); err != nil {
		t.Fatal(err)
	}
	all := inventory.IDs{3, 3, 1 << 63, 2}
	if repeats := all.Merge(remote); repeats != 2 || !slices.Equal(all, inventory.IDs{2, 3, 4, 1 << 63}) {
		t.Errorf("got %d repeats and the IDs %v", repeats, all)
	}
}
