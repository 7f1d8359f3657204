package textutil_test

import (
	"testing"

	"github.com/pharos-registry/pharos/persistence/textutil"
)

func TestVersionsAreComparedAsNumbers(t *testing.T) {
	for version, older := range map[string]bool{"1.4.8": true, "2.4.3": true, "2.5.0-BETA": false, "2.6.0": false, "2.10.1": false, "3.0.3": false} {
		if got := textutil.IsOlderVersion(version, "2.5"); got != older {
			t.Errorf("%s is older than 2.5: %t", version, got)
		}
	}
}
