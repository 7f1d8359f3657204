package health

import (
	"fmt"
	"testing"
)

// The probe tests show that the timeouts fire, but do not check their values.
func TestLimitsOfProbes(t *testing.T) {
	if got, want := fmt.Sprint(timeout, mysqlLimit, customLimit), "500ms 1s 5s"; got != want {
		t.Errorf("%s, want %s", got, want)
	}
}
