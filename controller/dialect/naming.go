package dialect

import (
	"github.com/pharos-registry/pharos/service/naming"
)

// InstanceID returns the instanceId of an instance, or nil if it has none.
func InstanceID(in *naming.Instance, k naming.Key) *string {
	if id := in.ID(k.Grouped()); id != "" {
		return &id
	}
	return nil
}

// Metadata returns m, or empty metadata if m is nil, so that it is never encoded as null.
func Metadata(m *naming.Metadata) *naming.Metadata {
	if m == nil {
		return &naming.Metadata{}
	}
	return m
}
