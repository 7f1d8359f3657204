package health

import (
	"fmt"
	"testing"
)

// The tests of the probes show that these limits end them, but not when.
func TestLimitsOfProbes(t *testing.T) {
	if got, want := fmt.Sprint(timeout, mysqlLimit, customLimit), "500ms 1s 5s"; got != want {
		t.Errorf("%s, want %s", got, want)
	}
}
