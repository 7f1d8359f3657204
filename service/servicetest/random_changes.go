package servicetest

import (
	"context"
	"fmt"
	"math/rand/v2"

	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/naming"
)

// Stir makes random changes to a registry in the namespaces a, b and c. Clients of all kinds
// register, change, deregister and share addresses. If stored is set, Stir also makes operator
// changes, which require a database. Some changes are rejected, because a service cannot mix
// ephemeral and persistent instances.
func Stir(ctx context.Context, n *naming.Service, r *rand.Rand, changes int, stored bool) {
	for range changes {
		in := randomInstance(r)
		switch roll := r.IntN(100); {
		case roll < 55:
			_ = n.Register(ctx, in)
		case roll < 65:
			if all := n.View(in.Key).Instances; len(all) > 0 && (stored || all[0].Ephemeral) {
				in.IP, in.Port, in.Cluster, in.Ephemeral = all[0].IP, all[0].Port, all[0].Cluster, all[0].Ephemeral
				_ = n.Deregister(ctx, in)
			}
		case roll < 70:
			n.Subscribe(naming.Subscriber{Key: in.Key, IP: in.IP, Port: in.Port, App: pick(r, "", "shop"), Agent: "Nacos-Java-Client:v1.4.0"})
		case roll < 90:
			randomConnectionChange(n, r, in)
		case stored:
			randomOperatorChange(ctx, n, r, in)
		}
	}
}

func pick[T any](r *rand.Rand, all ...T) T { return all[r.IntN(len(all))] }

func randomInstance(r *rand.Rand) *naming.Registration {
	host := r.IntN(400)
	namespace := []string{"a", "a", "a", "b", "c"}[host%5]
	if r.IntN(20) == 0 {
		namespace = pick(r, "a", "b", "c")
	}
	return &naming.Registration{
		Key: naming.Key{Namespace: namespace, Group: pick(r, "G", "G", "G-2"), Service: fmt.Sprint("s", r.IntN(1+r.IntN(200)))},
		IP:  fmt.Sprintf([]string{"10.0.%d.%d", "9.%d.%d.1", "10.%d.0.%d", "::%d:%d", "::%[2]d", "h%d-%d", "10.1.%d.%d"}[host%7], host/20, host%20), Port: pick[uint16](r, 80, 80, 9),
		Cluster: pick(r, "DEFAULT", "DEFAULT", "east"), Weight: float64(min(r.IntN(30), 2)), Healthy: r.IntN(20) > 0, Enabled: r.IntN(20) > 0, Ephemeral: true,
	}
}

func randomConnectionChange(n *naming.Service, r *rand.Rand, in *naming.Registration) {
	id := fmt.Sprintf("c%d-%p", r.IntN(12), n) // connection IDs must be unique across nodes
	if all := n.View(in.Key).Instances; len(all) > 0 && r.IntN(2) == 0 {
		in.IP, in.Port, in.Cluster = all[0].IP, all[0].Port, all[0].Cluster // register the same address as another client
	}
	if _, err := n.Client(id); err != nil {
		n.Connect(id, in.IP)
	}
	switch r.IntN(10) {
	case 0:
		n.Disconnect(id, false)
	case 1, 2:
		_ = n.Follow(id, naming.Subscriber{Key: in.Key, App: pick(r, "", "cart")})
	case 3:
		if all, _ := n.Subscribed(id); len(all) > 0 {
			_ = n.Unfollow(id, all[0].Key)
		}
	default:
		other := randomInstance(r)
		_ = n.Publish(id, in.Key, []naming.Registration{*in, *other, *in}[:r.IntN(4)])
	}
}

func randomOperatorChange(ctx context.Context, n *naming.Service, r *rand.Rand, in *naming.Registration) {
	spec := &naming.Spec{Key: in.Key, Threshold: pick[float32](r, 0, 0.5, 1)}
	switch all := n.View(in.Key).Instances; r.IntN(5) {
	case 0:
		_ = n.CreateService(ctx, spec)
	case 1:
		_ = n.UpdateService(ctx, spec)
	case 2:
		_ = n.DeleteService(ctx, in.Key)
	case 3:
		in.Ephemeral = false
		_ = n.Register(ctx, in)
	default:
		if len(all) > 0 {
			_ = n.Patch(ctx, &naming.Patch{Key: in.Key, IP: all[0].IP, Port: all[0].Port, Cluster: all[0].Cluster, Enabled: new(r.IntN(2) == 0)})
		}
	}
}

// Viewers returns users with different permissions on a registry filled by Stir, keyed by a
// description of their access.
func (c *Cluster) Viewers() map[string]auth.Viewer {
	return map[string]auth.Viewer{
		"all": {}, "a namespace": c.User("r", "a:*:*"), "two namespaces": c.User("r", "a:*:naming/*", "b:*:*"), "a group": c.User("r", "a:G-2:*", "c:*:*"),
		"some names": c.User("r", "*:*:naming/s1*"), "only configs": c.User("r", "a:*:config/*"), "only writes": c.User("w", "a:*:*"), "one pattern": c.User("r", "b*"),
	}
}
