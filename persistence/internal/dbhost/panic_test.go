package dbhost

import (
	"context"
	"database/sql/driver"
	"log/slog"
	"testing"
)

type panickingConnector struct{ driver.Connector }

func (panickingConnector) Connect(context.Context) (driver.Conn, error) { panic("short greeting") }

func TestPanicInTheHandshakeIsAConnectError(t *testing.T) {
	c := &connector{Connector: panickingConnector{}, plaintext: panickingConnector{}, log: slog.New(slog.DiscardHandler)}
	if _, err := c.Connect(t.Context()); !IsConnectError(err) {
		t.Errorf("got %v, want a connect error", err)
	}
}
