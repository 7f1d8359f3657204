package inventory_test

import (
	"fmt"
	"testing"

	"github.com/pharos-registry/pharos/service/base/inventory"
)

func TestMerge(t *testing.T) {
	t.Parallel()
	type item struct {
		app, account, config, state, md5 string
		count                            int
	}
	for name, c := range map[string]struct{ items, want []item }{
		"the worst state wins": {
			[]item{{state: "ok", md5: "b"}, {config: "other"}, {state: "behind", md5: "a"}, {state: "reads"}},
			[]item{{state: "behind", md5: "a", count: 2}, {config: "other"}},
		},
		"the version breaks a tie": {[]item{{md5: "a"}, {md5: "c"}, {md5: "b"}}, []item{{md5: "c", count: 2}}},
		"a placeholder is no name": {[]item{{app: "unknown"}, {app: "-"}, {}}, []item{{app: "unknown", count: 2}}},
		"an address joins nothing": {
			[]item{{app: "orders"}, {}, {account: "billing"}, {account: "stock"}},
			[]item{{app: "orders"}, {}, {account: "billing"}, {account: "stock"}},
		},
		"an account joins": {[]item{{account: "shop"}, {account: "shop", app: "orders"}}, []item{{account: "shop", count: 1}}},
		"a shared account does not": {
			[]item{{account: "shop", app: "a"}, {account: "shop", app: "b"}, {account: "shop", app: "a"}, {account: "shop"}},
			[]item{{account: "shop", app: "a", count: 1}, {account: "shop", app: "b"}, {account: "shop"}},
		},
	} {
		got := inventory.Merge(c.items, func(x *item) inventory.Row {
			return inventory.Row{Client: inventory.Identify("10.0.0.1", x.app, x.account), Subject: inventory.Subject{Name: x.config}, State: x.state, Version: x.md5}
		}, func(into, from *item) { into.count += from.count + 1 })
		if fmt.Sprint(got) != fmt.Sprint(c.want) {
			t.Errorf("%s: got %+v, want %+v", name, got, c.want)
		}
	}
}
