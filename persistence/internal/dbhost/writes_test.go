package dbhost

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-sql-driver/mysql"
)

func TestFailingWrites(t *testing.T) {
	full, rowLock, timeout := &mysql.MySQLError{Number: 1114}, &mysql.MySQLError{Number: 1205}, context.DeadlineExceeded
	readOnly := &mysql.MySQLError{Number: errorTableReadOnly}
	for _, tt := range []struct {
		name           string
		outcomes       []error
		inCommit, want bool
	}{
		{"full disk", []error{full, full}, false, true},
		{"read-only tables", []error{readOnly, readOnly}, false, true},
		{"one failure", []error{full}, false, false},
		{"a success in between", []error{full, nil, full}, false, false},
		{"a success afterward", []error{full, full, nil}, false, false},
		{"locked row", []error{rowLock, timeout, rowLock, timeout}, false, false},
		{"commits hang", []error{timeout, timeout}, true, true},
	} {
		synctest.Test(t, func(t *testing.T) {
			var h Host
			for _, err := range tt.outcomes {
				h.RecordWrite(Translate(err), tt.inCommit)
				time.Sleep(minFailureSpan)
			}
			if err := h.Unwritable(); (err != nil) != tt.want {
				t.Errorf("%s: Unwritable() = %v", tt.name, err)
			}
			time.Sleep(failureLifetime)
			if err := h.Unwritable(); err != nil {
				t.Errorf("%s: the failure does not expire: %v", tt.name, err)
			}
		})
	}
}
