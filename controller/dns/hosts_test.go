package dns

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pharos-registry/pharos/service/dns/resolve"
	st "github.com/pharos-registry/pharos/service/servicetest"
)

// A query waits only briefly for a host lookup, and the host keeps its addresses while lookups
// fail.
func TestHostCacheDuringOutage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		next := make(chan []netip.Addr, 1)
		c := &hostCache{entries: map[string]*hostEntry{}, lookUp: func(ctx context.Context, _ string) ([]netip.Addr, error) {
			select {
			case found := <-next:
				return found, nil
			case <-ctx.Done():
				return nil, os.ErrDeadlineExceeded
			}
		}}
		ask := func() string {
			began := time.Now()
			found, err := c.Addresses("db.example.")
			if p, ok := errors.AsType[*resolve.PendingError](err); ok {
				<-p.Done
				found, err = c.Addresses("db.example.")
			}
			st.Must(t, err)
			return fmt.Sprint(found, time.Since(began))
		}
		next <- []netip.Addr{allowedClient}
		st.Equal(t, "the first question", ask(), "[10.9.0.1] 0s")
		for range 2 {
			time.Sleep(time.Minute)
			st.Equal(t, "without an answer", ask(), "[10.9.0.1] 1s")
			st.Equal(t, "the next question", ask(), "[10.9.0.1] 0s")
		}
		time.Sleep(time.Minute)
		next <- nil
		st.Equal(t, "once the name is gone", ask(), "[] 0s")
	})
}
