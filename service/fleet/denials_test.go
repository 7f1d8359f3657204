package fleet

import (
	"strconv"
	"strings"
	"testing"

	"github.com/pharos-registry/pharos/service/auth"
)

func TestDenialsAreBounded(t *testing.T) {
	t.Parallel()
	d := NewDenials()
	record := func(host string, n int) {
		for i := range n {
			d.Record(&Attempt{Host: host, Resource: auth.Resource{Name: strconv.Itoa(i), Group: strings.Repeat("g", 2*maxDenialStringLength)}}, "")
		}
	}
	record("10.0.0.1", 2*maxDenialsPerHost)
	if all := d.recent(); len(all) != maxDenialsPerHost || len(all[0].Resource.Group) != maxDenialStringLength {
		t.Errorf("one host has %d denials with a group of %d bytes", len(all), len(all[0].Resource.Group))
	}
	for host := range 200 {
		record("10.0.1."+strconv.Itoa(host), 100)
	}
	if n := len(d.recent()); n != maxDenials {
		t.Errorf("got %d denials, want %d", n, maxDenials)
	}
}
