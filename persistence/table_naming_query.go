package persistence

import (
	"context"
	"database/sql"
)

// ServiceOverlay is an instance override together with its service.
type ServiceOverlay struct {
	ServiceKey
	Overlay
}

// Naming is all durable state of service discovery.
type Naming struct {
	Services  []Service
	Clusters  []Cluster
	Instances []Instance
	Held      []Instance // inherited by a clone, and not to be served; see Standing.CloneHeld
	Overlays  []ServiceOverlay
	Switches  []SetSwitch
}

// Naming returns all durable service discovery state, in key order.
func (d *DB) Naming(ctx context.Context) (n Naming, err error) {
	s, err := d.querier(allowCache)
	if err != nil {
		return n, err
	}
	n.Services, err = queryAll(ctx, s, "SELECT namespace, grp, name, ephemeral, threshold, metadata, selector FROM pharos_service ORDER BY 1, 2, 3", nil,
		func(r *sql.Rows, v *Service) error {
			return r.Scan(&v.Namespace, &v.Group, &v.Name, &v.Ephemeral, &v.Threshold, &v.Metadata, &v.Selector)
		})
	if err != nil {
		return n, err
	}
	n.Clusters, err = queryAll(ctx, s, "SELECT namespace, grp, name, cluster, check_port, use_instance_port, checker, metadata FROM pharos_cluster ORDER BY 1, 2, 3, 4", nil,
		func(r *sql.Rows, v *Cluster) error {
			return r.Scan(&v.Namespace, &v.Group, &v.Name, &v.Cluster, &v.CheckPort, &v.UseInstancePort, &v.Checker, &v.Metadata)
		})
	if err != nil {
		return n, err
	}
	n.Instances, err = queryAll(ctx, s, "SELECT namespace, grp, name, ip, port, cluster, weight, healthy, enabled, metadata, instance_id FROM pharos_instance ORDER BY 1, 2, 3, 4, 5", nil,
		func(r *sql.Rows, v *Instance) error {
			return r.Scan(&v.Namespace, &v.Group, &v.Name, &v.IP, &v.Port, &v.Cluster, &v.Weight, &v.Healthy, &v.Enabled, &v.Metadata, &v.ID)
		})
	if err != nil {
		return n, err
	}
	n.separateHeld()
	n.Overlays, err = queryAll(ctx, s, "SELECT namespace, grp, name, ip, port, cluster, weight, enabled, metadata FROM pharos_overlay ORDER BY 1, 2, 3, 4, 5, 6", nil,
		func(r *sql.Rows, v *ServiceOverlay) error {
			return r.Scan(&v.Namespace, &v.Group, &v.Name, &v.IP, &v.Port, &v.Cluster, &v.Weight, &v.Enabled, &v.Metadata)
		})
	if err != nil {
		return n, err
	}
	n.Switches, err = queryAll(ctx, s, "SELECT entry, value FROM pharos_switch ORDER BY entry", nil,
		func(r *sql.Rows, v *SetSwitch) error { return r.Scan(&v.Entry, &v.Value) })
	return n, err
}

// ServiceRow returns the settings of a service, or nil if it has no row.
func (d *DB) ServiceRow(ctx context.Context, k ServiceKey) (*Service, error) {
	s, err := d.querier(allowCache)
	if err != nil {
		return nil, err
	}
	return firstOrNil(queryAll(ctx, s, "SELECT ephemeral, threshold, metadata, selector FROM pharos_service"+whereService, k.args(), func(r *sql.Rows, v *Service) error {
		v.ServiceKey = k
		return r.Scan(&v.Ephemeral, &v.Threshold, &v.Metadata, &v.Selector)
	}))
}

// ClusterRow returns the settings of a cluster, or nil if it has no row.
func (d *DB) ClusterRow(ctx context.Context, k ServiceKey, name string) (*Cluster, error) {
	s, err := d.querier(allowCache)
	if err != nil {
		return nil, err
	}
	return firstOrNil(queryAll(ctx, s, "SELECT check_port, use_instance_port, checker, metadata FROM pharos_cluster"+whereService+" AND cluster = ?", append(k.args(), name),
		func(r *sql.Rows, v *Cluster) error {
			v.ServiceKey, v.Cluster = k, name
			return r.Scan(&v.CheckPort, &v.UseInstancePort, &v.Checker, &v.Metadata)
		}))
}
