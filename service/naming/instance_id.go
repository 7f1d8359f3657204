package naming

import (
	"strconv"
	"sync/atomic"
	"time"

	"github.com/pharos-registry/pharos/service"
)

// The layout of a snowflake ID matches Nacos. From the high bits down, it holds the time in
// milliseconds, the worker ID and a sequence number.
const (
	snowflakeEpoch = 1533429240000 // Unix ms
	workerBits     = 10
	sequenceBits   = 12
)

// MaxWorker is the largest snowflake worker ID.
const MaxWorker = 1<<workerBits - 1

// snowflakeGenerator generates IDs that are unique among workers with distinct worker IDs.
type snowflakeGenerator struct {
	worker int64
	last   atomic.Int64 // time and sequence number of the last ID; strictly increasing
}

func (s *snowflakeGenerator) next() int64 {
	for {
		last := s.last.Load()
		at := max((time.Now().UnixMilli()-snowflakeEpoch)<<sequenceBits, last+1)
		if s.last.CompareAndSwap(last, at) {
			ms, n := at>>sequenceBits, at&(1<<sequenceBits-1)
			return ms<<(workerBits+sequenceBits) | s.worker<<sequenceBits | n
		}
	}
}

// assignID sets the instance ID using the generator that the instance's metadata names.
func (i *Instance) assignID(k Key, ids *snowflakeGenerator) error {
	generator, ok := i.Metadata.Get(metaGenerator)
	switch {
	case !ok, generator == "simple":
		i.idKind = idSimple
	case generator == "snowflake":
		i.idKind = idSnowflake
		id := strconv.FormatInt(ids.next(), 10) + "#" + i.Cluster + "#" + k.Grouped()
		i.id = &id
	default:
		return service.Errorf(service.Internal, "caused: The InstanceIdGenerator type is not found ;")
	}
	return nil
}
