package doctor

import (
	"testing"
	"testing/synctest"
	"time"

	st "github.com/pharos-registry/pharos/service/servicetest"
)

func TestClientExpiresADayAfterItsLastRequest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var u Unsupported
		u.AI("10.0.0.1", "")
		u.AI("10.0.0.2", "")
		time.Sleep(23 * time.Hour)
		u.AI("10.0.0.2", "")
		time.Sleep(2 * time.Hour)
		st.Equal(t, "clients", abbreviateList(u.ai.list()), "10.0.0.2")
	})
}
