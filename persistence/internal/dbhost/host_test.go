package dbhost

import (
	"errors"
	"strings"
	"testing"

	"github.com/go-sql-driver/mysql"
)

// The last two values of read_only exist since MariaDB 12.
func TestReadOnlyVariableValues(t *testing.T) {
	for value, want := range map[string]bool{"0": false, "OFF": false, "off": false, "1": true, "ON": true, "NO_LOCK": true, "NO_LOCK_NO_ADMIN": true} {
		if got := isSwitchedOn(value); got != want {
			t.Errorf("%s: %t", value, got)
		}
	}
}

func TestReadOnlyStorageEngineErrors(t *testing.T) {
	for _, tt := range []struct {
		number   uint16
		message  string
		readOnly bool
	}{
		{1015, "Can't lock file (errno: 165 - Table is read only)", true},
		{1005, "Can't create table `n`.`x` (errno: 165 \"Table is read only\")", true},
		{1030, "Got error 165 - 'Table is read only' from storage engine", true},
		{1036, "Table 'config_info' is read only", true},
		{1881, "Operation not allowed when innodb_force_recovery > 0.", true},
		{1015, "Can't lock file (errno: 11 - Resource temporarily unavailable)", false},
		{1005, "Can't create table `165`.`x` (errno: 150 \"Foreign key constraint is incorrectly formed\")", false},
		{1030, "Got error 28 - 'No space left on device' from storage engine", false},
	} {
		err := Translate(&mysql.MySQLError{Number: tt.number, Message: tt.message})
		if got := errors.Is(err, ErrUnavailable) && strings.Contains(Reason(err), reasonReadOnly); got != tt.readOnly {
			t.Errorf("%s: %v", tt.message, err)
		}
	}
}
