package naming

import (
	"encoding/binary"
	"errors"
	"math"
	"strconv"
	"strings"

	"github.com/pharos-registry/pharos/consistency/wire"
)

// idPartSeparator joins the parts of a Distro record ID: client ID, namespace, group, service and,
// if it is not 0, the slot. No name contains a zero byte.
const idPartSeparator = "\x00"

// recordID returns the ID of the Distro record for a client's instance at p.
func recordID(client string, p slotKey) string {
	id := client + idPartSeparator + p.Namespace + idPartSeparator + p.Group + idPartSeparator + p.Service
	if p.slot > 0 {
		id += idPartSeparator + strconv.Itoa(p.slot)
	}
	return id
}

// splitRecordID returns the client ID, service and slot in a Distro record ID. ok is false if id is
// malformed.
func splitRecordID(id string) (client string, p slotKey, ok bool) {
	client, rest, hasNamespace := strings.Cut(id, idPartSeparator)
	p.Namespace, rest, _ = strings.Cut(rest, idPartSeparator)
	var hasService, hasSlot bool
	p.Group, rest, hasService = strings.Cut(rest, idPartSeparator)
	p.Service, rest, hasSlot = strings.Cut(rest, idPartSeparator)
	if hasSlot {
		n, err := strconv.Atoi(rest)
		if err != nil || n <= 0 || n >= MaxBatch || strconv.Itoa(n) != rest {
			return client, p, false
		}
		p.slot = n
	}
	return client, p, hasNamespace && hasService
}

// recordVersion is the version of the record encoding. Add new fields at the end, because readers
// ignore trailing bytes.
const recordVersion = 1

// Bits of a record's flags.
const (
	flagHealthy = 1 << iota
	flagEnabled
	flagDrained    // flagEnabled is then clear, so that older versions also disable the instance
	flagWasEnabled // the client registered the drained instance as enabled
	flagSlowSDK    // see client.slowSDK
)

var errMalformedRecord = errors.New("malformed instance record")

// appendRecord appends the binary encoding that replication and the checkpoint use. client.mu must
// be held.
func (reg *registration) appendRecord(b []byte) []byte {
	i := reg.reported
	flags := byte(0)
	if reg.client.slowSDK {
		flags = flagSlowSDK
	}
	if i.Healthy {
		flags |= flagHealthy
	}
	if i.Enabled {
		flags |= flagEnabled
	}
	if i.Drained() {
		flags |= flagDrained
	}
	if i.drain == drainedEnabled {
		flags |= flagWasEnabled
	}
	b = append(b, recordVersion, flags, byte(i.idKind))
	b = wire.AppendField(b, i.IP)
	b = binary.BigEndian.AppendUint16(b, i.Port)
	b = wire.AppendField(b, i.Cluster)
	b = binary.BigEndian.AppendUint64(b, math.Float64bits(i.Weight))
	b = wire.AppendField(b, i.storedID())
	switch {
	case i.Metadata.Len() == 0:
		return wire.AppendField(b, "")
	case i.Metadata.raw != "": // send the original string, so that the receiver can intern it
		return wire.AppendField(b, i.Metadata.raw)
	}
	text := i.Metadata.AppendJSON(make([]byte, 0, typicalHostSize))
	return wire.AppendField(b, text)
}

// recordParser decodes a sequence of records.
type recordParser struct {
	interner *interner
	last     *Metadata // the previous record's metadata; reusing it saves a copy and a lock
	slowSDK  bool      // the previous record has flagSlowSDK
}

// parse decodes the output of appendRecord.
func (p *recordParser) parse(b []byte) (i Instance, err error) {
	r := wire.NewReader(b)
	if r.Byte() != recordVersion {
		return i, errMalformedRecord
	}
	flags := r.Byte()
	i.Healthy = flags&flagHealthy != 0
	i.Enabled = flags&(flagEnabled|flagWasEnabled) != 0
	i.Ephemeral = true
	p.slowSDK = flags&flagSlowSDK != 0
	i.setDrained(flags&flagDrained != 0)
	i.idKind = idKind(r.Byte())
	i.IP = r.Text()
	if port := r.Bytes(2); port != nil {
		i.Port = binary.BigEndian.Uint16(port)
	}
	// Use the constant for the default cluster, which saves an allocation.
	i.Cluster = DefaultCluster
	if name := r.Field(); string(name) != DefaultCluster {
		i.Cluster = string(name)
	}
	if w := r.Bytes(8); w != nil {
		i.Weight = math.Float64frombits(binary.BigEndian.Uint64(w))
	}
	id := r.Text()
	metadata := r.Field()
	switch {
	case r.Failed(), i.idKind > idSnowflake, math.IsNaN(i.Weight), math.IsInf(i.Weight, 0):
		return i, errMalformedRecord
	case i.idKind == idSnowflake:
		i.id = new(id)
	}
	if p.last == nil || len(metadata) == 0 || p.last.raw != string(metadata) {
		p.last, err = p.interner.parse(string(metadata))
	}
	i.Metadata = p.last
	return i, err
}
