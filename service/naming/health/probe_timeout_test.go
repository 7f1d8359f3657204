package health

import (
	"fmt"
	"testing"
)

// The probe tests show that the timeouts fire, but do not check their values.
func TestProbeTimeouts(t *testing.T) {
	if got, want := fmt.Sprint(probeTimeout, mysqlTimeout, customTimeout), "500ms 1s 5s"; got != want {
		t.Errorf("%s, want %s", got, want)
	}
}
