package service_test

import (
	"testing"

	"github.com/pharos-registry/pharos/service"
)

func TestIsPromotion(t *testing.T) {
	t.Parallel()
	for removal, want := range map[service.RolloutRemoval]bool{
		{MD5: "a", MainMD5: "a"}:                 true,
		{SameContent: true, Gap: 5000}:           true,
		{}:                                       false,
		{MD5: "a", MainMD5: "b"}:                 false,
		{MD5: "a", MainMD5: "a", Rollback: true}: false,
		{SameContent: true, OtherAuthor: true}:   false,
		{SameContent: true, Gap: 5001}:           false,
	} {
		if got := removal.IsPromotion(); got != want {
			t.Errorf("%+v: got %t, want %t", removal, got, want)
		}
	}
}
