package dbhost

import "testing"

// The last two values of read_only exist since MariaDB 12.
func TestReadOnlyVariableValues(t *testing.T) {
	for value, want := range map[string]bool{"0": false, "OFF": false, "off": false, "1": true, "ON": true, "NO_LOCK": true, "NO_LOCK_NO_ADMIN": true} {
		if got := isSwitchedOn(value); got != want {
			t.Errorf("%s: %t", value, got)
		}
	}
}
