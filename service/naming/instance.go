package naming

import (
	"regexp"
	"strconv"
	"strings"
	"unique"

	"github.com/pharos-registry/pharos/service"
)

// MaxWeight is the largest weight an instance may have.
const MaxWeight = 10000.0

// The default heartbeat interval, the time without a heartbeat until an instance is unhealthy, and
// the time until it is removed. All are in milliseconds.
const (
	DefaultInterval = 5_000
	DefaultTimeout  = 15_000
	DefaultDelete   = 30_000
)

// idKind specifies how an instanceId is generated.
type idKind uint8

const (
	idNone      idKind = iota // no instanceId, as in v2 and later registrations
	idSimple                  // ip#port#cluster#group@@service, built on demand
	idSnowflake               // generated or chosen by the client; stored in Instance.id
)

// Instance is one address of a service. It is immutable once published.
type Instance struct {
	IP           string
	Cluster      string
	Metadata     *Metadata
	Weight       float64
	id           *string // set only for idSnowflake
	Port         uint16
	Healthy      bool
	Enabled      bool
	Ephemeral    bool
	idKind       idKind
	drain        drainState
	selfDisabled bool // disabled by its running client, such as before a shutdown; a traffic split never re-enables it
}

// equal reports whether i and o look identical to callers and have the same drain state.
func (i *Instance) equal(o *Instance) bool {
	return i.Port == o.Port && i.Healthy == o.Healthy && i.Enabled == o.Enabled && i.Ephemeral == o.Ephemeral &&
		i.Weight == o.Weight && i.drain == o.drain && i.idKind == o.idKind && i.storedID() == o.storedID() &&
		i.IP == o.IP && i.Cluster == o.Cluster && i.Metadata.Equal(o.Metadata)
}

// ID returns the instanceId, or "" if the instance has no ID. grouped is the service's name,
// group@@service.
func (i *Instance) ID(grouped string) string {
	switch i.idKind {
	case idSimple:
		return i.IP + "#" + strconv.Itoa(int(i.Port)) + "#" + i.Cluster + "#" + grouped
	case idSnowflake:
		return i.storedID()
	default:
		return ""
	}
}

func (i *Instance) storedID() string {
	if i.id == nil {
		return ""
	}
	return *i.id
}

// appendJSON appends i in the format of an instance list.
func (i *Instance) appendJSON(b []byte, grouped string, healthy bool) []byte {
	b = append(b, '{')
	if id := i.ID(grouped); id != "" {
		b = append(b, `"instanceId":`...)
		b = append(appendString(b, id), ',')
	}
	b = append(b, `"ip":`...)
	b = appendString(b, i.IP)
	b = append(b, `,"port":`...)
	b = strconv.AppendUint(b, uint64(i.Port), 10)
	b = append(b, `,"weight":`...)
	b = service.AppendDouble(b, i.Weight)
	b = append(b, `,"healthy":`...)
	b = strconv.AppendBool(b, healthy)
	b = append(b, `,"enabled":`...)
	b = strconv.AppendBool(b, i.Enabled)
	b = append(b, `,"ephemeral":`...)
	b = strconv.AppendBool(b, i.Ephemeral)
	b = append(b, `,"clusterName":`...)
	b = appendString(b, i.Cluster)
	b = append(b, `,"serviceName":`...)
	b = appendString(b, grouped)
	b = append(b, `,"metadata":`...)
	b = i.Metadata.AppendJSON(b)
	b = append(b, `,"instanceHeartBeatInterval":`...)
	b = strconv.AppendInt(b, i.Metadata.displayedMillis(metaBeatInterval, DefaultInterval), 10)
	b = append(b, `,"instanceHeartBeatTimeOut":`...)
	b = strconv.AppendInt(b, i.Metadata.displayedMillis(metaBeatTimeout, DefaultTimeout), 10)
	b = append(b, `,"ipDeleteTimeout":`...)
	b = strconv.AppendInt(b, i.Metadata.displayedMillis(metaDeleteTimeout, DefaultDelete), 10)
	if i.Metadata.Len() == 0 {
		return append(b, `,"instanceIdGenerator":"simple"}`...)
	}
	if generator, ok := i.Metadata.Get(metaGenerator); ok {
		b = append(b, `,"instanceIdGenerator":`...)
		b = appendString(b, generator)
	}
	return append(b, '}')
}

var clusterNamePattern = regexp.MustCompile(`^[0-9a-zA-Z-]+$`)

func (i *Instance) checkWeight() error { return CheckWeight(i.Weight) }

// CheckWeight returns an error unless w is between 0 and MaxWeight.
func CheckWeight(w float64) error {
	if !(w >= 0 && w <= MaxWeight) { // also rejects NaN
		return service.Errorf(service.BadWeight, "instance format invalid: The weights range from 0.0 to 10000.0").
			Because("out_of_range", "min", 0, "max", MaxWeight).At("weight")
	}
	return nil
}

// validate checks the heartbeat settings and the cluster name, but not the weight.
func (i *Instance) validate() error {
	if i.Metadata != nil {
		interval := i.Metadata.displayedMillis(metaBeatInterval, DefaultInterval)
		if i.Metadata.displayedMillis(metaBeatTimeout, DefaultTimeout) < interval || i.Metadata.displayedMillis(metaDeleteTimeout, DefaultDelete) < interval {
			return service.Errorf(service.BadInstance, "Instance 'heart beat interval' must less than 'heart beat timeout' and 'ip delete timeout'.").
				Because("heartbeat_order").At("metadata")
		}
	}
	if i.Cluster != DefaultCluster && i.Cluster != "" && !clusterNamePattern.MatchString(i.Cluster) {
		return service.Errorf(service.BadInstance, "Instance 'clusterName' should be characters with only 0-9a-zA-Z-. (current: %s)", i.Cluster).
			Because("characters", "allowed", "-").At("clusterName")
	}
	return nil
}

// cloneWithIP returns a copy of i that is safe to retain, because it shares no memory with the
// request. The caller supplies an ip that is also safe to retain.
func (i *Instance) cloneWithIP(ip string) *Instance {
	k := *i
	k.IP = ip
	if k.Cluster == DefaultCluster {
		k.Cluster = DefaultCluster
	} else {
		k.Cluster = unique.Make(k.Cluster).Value()
	}
	return &k
}

// appendClientID appends the ID of the HTTP client that publishes ip:port.
func appendClientID(b []byte, ip string, port uint16, ephemeral bool) []byte {
	b = append(append(b, ip...), ':')
	b = strconv.AppendUint(b, uint64(port), 10)
	b = append(b, '#')
	return strconv.AppendBool(b, ephemeral)
}

// ClientID returns the ID of the HTTP client that publishes ip:port.
func ClientID(ip string, port uint16, ephemeral bool) string {
	return string(appendClientID(make([]byte, 0, len(ip)+12), ip, port, ephemeral))
}

// buildInstance validates req and converts it to an Instance.
func (r *Registry) buildInstance(req *Registration) (Instance, error) {
	in := Instance{
		IP: req.IP, Port: req.Port, Cluster: req.Cluster, Weight: req.Weight,
		Healthy: req.Healthy, Enabled: req.Enabled, Ephemeral: req.Ephemeral,
	}
	if in.Cluster == "" {
		in.Cluster = DefaultCluster
	}
	var err error
	if in.Metadata, err = r.interner.parse(req.Metadata); err != nil {
		return in, err
	}
	switch {
	case req.ID != "":
		id := strings.Clone(req.ID)
		in.idKind, in.id = idSnowflake, &id
	case req.ShowID:
		if err := in.assignID(req.Key, &r.ids); err != nil {
			return in, err
		}
	}
	if !req.AnyWeight {
		if err := in.checkWeight(); err != nil {
			return in, err
		}
	}
	return in, in.validate()
}
