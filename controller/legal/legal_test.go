package legal_test

import (
	"errors"
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/pharos-registry/pharos/controller/legal"
	"github.com/pharos-registry/pharos/middleware"
)

func TestNames(t *testing.T) {
	for name, x := range map[string]struct {
		check     func(string) error
		limit     int
		good, bad []string
	}{
		"namespaceId/tenant": {legal.NamespaceID, 64, []string{"aZ09_-"}, []string{"a.b", "a b", "é"}},
		"group":              {legal.Group, 128, []string{"aZ09_:.-"}, []string{"a/b", "a*", " a"}},
		"dataId":             {legal.DataID, 256, []string{"aZ09_:.-"}, []string{"a/b", "a+b"}},
		"cluster":            {legal.Cluster, 64, []string{"aZ09_-"}, []string{"a.b", "a,b"}},
		"ip":                 {legal.IP, 128, []string{"[::1]", strings.Repeat("é", 128)}, []string{"a b", "主机", "a\x7f", "a\xff"}},
		"serviceName":        {legal.ServiceName, 512, []string{"a@b", "a/b", "中a", " a"}, []string{"@a", "a@@b", "a中", "a b", "\na", "\xffa"}},
	} {
		longest := strings.Repeat("a", x.limit)
		for _, v := range append(x.good, "", " ", longest) {
			if err := x.check(v); err != nil {
				t.Errorf("%s %q: %v", name, v, err)
			}
		}
		refused := map[string]string{longest + "a": fmt.Sprintf("the param length should not exceed %d.", x.limit)}
		for _, v := range x.bad {
			refused[v] = "illegal characters should not appear in the param."
		}
		for v, why := range refused {
			e, ok := errors.AsType[*middleware.BareError](x.check(v))
			if !ok || e.Status != http.StatusBadRequest || e.Msg != "Param '"+name+"' is illegal, "+why {
				t.Errorf("%s %q: %v, want %s", name, v, e, why)
			}
		}
	}
}

func TestPort(t *testing.T) {
	for v, ok := range map[string]bool{"": true, " ": true, "0": true, "65535": true, "65536": false, "-1": false, " 80": false, "x": false} {
		if err := legal.Port(v); (err == nil) != ok {
			t.Errorf("%q: %v", v, err)
		}
	}
}

func TestLengthCountsUTF16(t *testing.T) {
	for v, want := range map[string]int{"": 0, "aé中": 3, "😀": 2, "\xff": 1} {
		if got := legal.Length(v); got != want {
			t.Errorf("%q: %d, want %d", v, got, want)
		}
	}
}
