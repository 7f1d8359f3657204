package persistence

// Op codes for service discovery. They are stored in the Raft log and must never change.
const (
	opPutService     opCode = 100
	opRemoveService  opCode = 101
	opPutCluster     opCode = 102
	opPutInstance    opCode = 110
	opRemoveInstance opCode = 111
	opSetHealth      opCode = 112
	opPutOverlays    opCode = 120
	opRemoveOverlays opCode = 121
	opSetSwitch      opCode = 130
)

// ServiceKey identifies a service.
type ServiceKey struct{ Namespace, Group, Name string }

const whereService = " WHERE namespace = ? AND grp = ? AND name = ?"

func (k ServiceKey) args(more ...any) []any {
	return append([]any{k.Namespace, k.Group, k.Name}, more...)
}

// Service holds the durable settings of a service.
type Service struct {
	ServiceKey
	Ephemeral bool    // whether its instances are ephemeral; immutable after creation
	Threshold float32 // protection threshold
	Metadata  string  // the service's metadata as JSON
	Selector  string  // the instance selector as JSON
}

// PutService creates or updates a service. An update does not change Ephemeral.
type PutService struct {
	Service
	// Create makes the op fail with ErrExists if the service exists.
	Create bool `json:",omitempty"`
}

func (PutService) code() opCode  { return opPutService }
func (PutService) rejectsEarly() {}

func (s PutService) run(tx *txn) (Result, error) {
	n, err := tx.exec("INSERT INTO pharos_service (namespace, grp, name, ephemeral, threshold, metadata, selector) VALUES (?,?,?,?,?,?,?) ON CONFLICT DO NOTHING",
		s.args(s.Ephemeral, s.Threshold, s.Metadata, s.Selector)...)
	switch {
	case err != nil || n > 0:
		return Result{N: n, Created: n > 0}, err
	case s.Create:
		return Result{}, ErrExists
	}
	n, err = tx.exec("UPDATE pharos_service SET threshold = ?, metadata = ?, selector = ?"+whereService,
		append([]any{s.Threshold, s.Metadata, s.Selector}, s.args()...)...)
	return Result{N: n}, err
}

// RemoveService removes the settings of a service and of its clusters.
type RemoveService struct {
	ServiceKey
	ByHand bool `json:",omitempty"` // tells observers that an operator deleted the service, as opposed to expiry
}

func (RemoveService) code() opCode  { return opRemoveService }
func (RemoveService) rejectsEarly() {}

func (s RemoveService) run(tx *txn) (Result, error) {
	if _, err := tx.exec("DELETE FROM pharos_cluster"+whereService, s.args()...); err != nil {
		return Result{}, err
	}
	n, err := tx.exec("DELETE FROM pharos_service"+whereService, s.args()...)
	return Result{N: n}, err
}

// Cluster holds the durable settings of a named cluster of instances within a service.
type Cluster struct {
	ServiceKey
	Cluster         string
	CheckPort       int
	UseInstancePort bool
	Checker         string // the health checker's settings as JSON
	Metadata        string // the cluster's metadata as JSON
}

// PutCluster creates or replaces a cluster's settings. If the service has no row yet, it is created
// from New.
type PutCluster struct {
	Cluster
	New Service // default settings for a service that has no row
}

func (PutCluster) code() opCode  { return opPutCluster }
func (PutCluster) rejectsEarly() {}

func (c PutCluster) run(tx *txn) (Result, error) {
	inserted, err := tx.exec("INSERT INTO pharos_service (namespace, grp, name, ephemeral, threshold, metadata, selector) VALUES (?,?,?,?,?,?,?) ON CONFLICT DO NOTHING",
		c.args(c.New.Ephemeral, c.New.Threshold, c.New.Metadata, c.New.Selector)...)
	if err != nil {
		return Result{}, err
	}
	n, err := tx.exec("INSERT OR REPLACE INTO pharos_cluster (namespace, grp, name, cluster, check_port, use_instance_port, checker, metadata) VALUES (?,?,?,?,?,?,?,?)",
		c.args(c.Cluster.Cluster, c.CheckPort, c.UseInstancePort, c.Checker, c.Metadata)...)
	return Result{N: n, Created: inserted > 0}, err
}

// Instance is a persistent instance.
type Instance struct {
	ServiceKey
	IP       string
	Port     uint16
	Cluster  string
	Weight   float64
	Healthy  bool
	Enabled  bool
	Metadata string // JSON
	ID       string // the instanceId: "" for none, "simple", or the ID itself
}

// PutInstance registers or replaces a persistent instance. It fails with ErrConflict if the service
// is ephemeral.
type PutInstance struct{ Instance }

func (PutInstance) code() opCode  { return opPutInstance }
func (PutInstance) rejectsEarly() {}

func (i PutInstance) run(tx *txn) (Result, error) {
	var ephemeral bool
	if _, err := tx.queryRow("SELECT ephemeral FROM pharos_service"+whereService, i.args(), &ephemeral); err != nil || ephemeral {
		return Result{}, firstErr(err, ErrConflict)
	}
	n, err := tx.exec("INSERT OR REPLACE INTO pharos_instance (namespace, grp, name, ip, port, cluster, weight, healthy, enabled, metadata, instance_id) VALUES (?,?,?,?,?,?,?,?,?,?,?)",
		i.args(i.IP, i.Port, i.Cluster, i.Weight, i.Healthy, i.Enabled, i.Metadata, i.ID)...)
	return Result{N: n}, err
}

// RemoveInstance deregisters a persistent instance. Result.N is 0 if the instance does not exist.
type RemoveInstance struct {
	ServiceKey
	IP   string
	Port uint16
}

func (RemoveInstance) code() opCode  { return opRemoveInstance }
func (RemoveInstance) rejectsEarly() {}

func (i RemoveInstance) run(tx *txn) (Result, error) {
	n, err := tx.exec("DELETE FROM pharos_instance"+whereService+" AND ip = ? AND port = ?", i.args(i.IP, i.Port)...)
	return Result{N: n}, err
}

// SetHealth records the health check result of a persistent instance. Result.N is 0 if the instance
// does not exist.
type SetHealth struct {
	ServiceKey
	IP      string
	Port    uint16
	Healthy bool
}

func (SetHealth) code() opCode  { return opSetHealth }
func (SetHealth) rejectsEarly() {}

func (h SetHealth) run(tx *txn) (Result, error) {
	n, err := tx.exec("UPDATE pharos_instance SET healthy = ?"+whereService+" AND ip = ? AND port = ?",
		append([]any{h.Healthy}, h.args(h.IP, h.Port)...)...)
	return Result{N: n}, err
}

// Overlay is an operator's override of an instance. A nil field leaves the registered value in
// effect.
type Overlay struct {
	IP       string
	Port     uint16
	Cluster  string
	Weight   *float64
	Enabled  *bool
	Metadata string // JSON
}

// PutOverlays creates or replaces overrides for instances of one service.
type PutOverlays struct {
	ServiceKey
	Overlays []Overlay
}

func (PutOverlays) code() opCode  { return opPutOverlays }
func (PutOverlays) rejectsEarly() {}

func (o PutOverlays) run(tx *txn) (res Result, err error) {
	for _, v := range o.Overlays {
		n, err := tx.exec("INSERT OR REPLACE INTO pharos_overlay (namespace, grp, name, ip, port, cluster, weight, enabled, metadata) VALUES (?,?,?,?,?,?,?,?,?)",
			o.args(v.IP, v.Port, v.Cluster, v.Weight, v.Enabled, v.Metadata)...)
		if err != nil {
			return res, err
		}
		res.N += n
	}
	return res, nil
}

// RemoveOverlays deletes overrides for instances of one service. Only IP, Port and Cluster of each
// Overlay are used.
type RemoveOverlays struct {
	ServiceKey
	Overlays []Overlay
}

func (RemoveOverlays) code() opCode  { return opRemoveOverlays }
func (RemoveOverlays) rejectsEarly() {}

func (o RemoveOverlays) run(tx *txn) (res Result, err error) {
	for _, v := range o.Overlays {
		n, err := tx.exec("DELETE FROM pharos_overlay"+whereService+" AND ip = ? AND port = ? AND cluster = ?", o.args(v.IP, v.Port, v.Cluster)...)
		if err != nil {
			return res, err
		}
		res.N += n
	}
	return res, nil
}

// SetSwitch sets a Nacos naming switch, replacing any earlier value of the same Entry.
type SetSwitch struct{ Entry, Value string }

func (SetSwitch) code() opCode  { return opSetSwitch }
func (SetSwitch) rejectsEarly() {}

func (s SetSwitch) run(tx *txn) (Result, error) {
	n, err := tx.exec("INSERT OR REPLACE INTO pharos_switch (entry, value) VALUES (?,?)", s.Entry, s.Value)
	return Result{N: n}, err
}
