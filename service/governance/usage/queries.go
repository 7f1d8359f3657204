package usage

import (
	"hash/maphash"
	"net/netip"
	"sync"
	"sync/atomic"

	"github.com/pharos-registry/pharos/service/config"
	"github.com/pharos-registry/pharos/service/naming"
)

const (
	numStripes      = 16
	maxStripeRows   = 768
	maxStripeBytes  = 96 << 10
	maxCallerLength = 128 // bytes of an address or an application name
	maxTargetLength = 768 // bytes of a target's namespace, group and name combined
)

// Queries buffers request counts until a Service moves them to its table. Recording never blocks:
// if a stripe is locked or full, the next one is used. Stripes grow to a fixed size and are then
// reused, so recording does not allocate. A nil Queries records nothing.
type Queries struct {
	seed     maphash.Seed
	halfFull chan struct{} // signals that a stripe is half full
	dropped  atomic.Bool   // set when no stripe could take a request
	stripes  [numStripes]stripe
}

type stripe struct {
	mu        sync.Mutex       // guards the following fields
	index     map[uint64]int32 // maps a query's hash to its index in rows
	rows      []queryRow
	fieldData []byte
}

// queryRow counts identical queries. The fields target, ip, app and account are end offsets in
// stripe.fieldData.
type queryRow struct{ target, ip, app, account, count int32 }

// sender is an inventory.Identity whose fields point into a buffer.
type sender struct{ ip, app, account []byte }

// appendKey appends the fields of s to a key. It returns their number, which is lower without an account.
func (s sender) appendKey(b []byte) (_ []byte, fields int) {
	b = append(append(append(append(b, s.ip...), '\n'), s.app...), '\n')
	if len(s.account) == 0 {
		return b, 2
	}
	return append(append(b, s.account...), '\n'), 3
}

// NewQueries returns an empty Queries.
func NewQueries() *Queries {
	return &Queries{seed: maphash.MakeSeed(), halfFull: make(chan struct{}, 1)}
}

// Service records a query for the instances of a service. account is empty if the client does not log in.
func (q *Queries) Service(k naming.Key, ip, app, account string) {
	q.record(OfService(k), ip, app, account)
}

// Config records that a config was read.
func (q *Queries) Config(k config.Key, ip, app, account string) {
	q.record(OfConfig(k), ip, app, account)
}

// DNS records a DNS query for a service.
func (q *Queries) DNS(k naming.Key, client netip.Addr) {
	if q != nil {
		var ip [48]byte
		countQuery(q, maphash.Comparable(q.seed, client.As16()), ViaDNS, OfService(k), client.AppendTo(ip[:0]), "", "")
	}
}

func (q *Queries) record(to Party, ip, app, account string) {
	if q != nil {
		countQuery(q, q.mix(q.mix(maphash.String(q.seed, ip), app), account), ViaQuery, to, ip, app, account)
	}
}

func (q *Queries) mix(hash uint64, s string) uint64 {
	hash *= 0x9e3779b97f4a7c15
	if s == "" {
		return hash
	}
	return hash + maphash.String(q.seed, s)
}

// countQuery counts one request, unless its target is longer than maxTargetLength. If every stripe
// is locked or full, it drops the request and sets q.dropped. The hash must identify the caller's
// address, application and account.
func countQuery[T string | []byte](q *Queries, hash uint64, via string, to Party, ip T, app, account string) {
	if len(to.Namespace)+len(to.Group)+len(to.Name) > maxTargetLength {
		return
	}
	hash = q.mix(q.mix(q.mix(hash+uint64(to.Kind[0]), to.Namespace), to.Group), to.Name) // the kinds differ in their first letters
	for i := range uint64(numStripes) {
		s := &q.stripes[(hash+i)%numStripes]
		if !s.mu.TryLock() {
			continue
		}
		if row, ok := s.index[hash]; ok {
			s.rows[row].count++
			s.mu.Unlock()
			return
		}
		room := len(s.rows) < maxStripeRows && len(s.fieldData) < maxStripeBytes
		if room {
			insertRow(s, hash, via, to, ip, app, account)
		}
		filling := len(s.rows) > maxStripeRows/2 || len(s.fieldData) > maxStripeBytes/2
		s.mu.Unlock()
		if filling {
			select {
			case q.halfFull <- struct{}{}:
			default:
			}
		}
		if room {
			return
		}
	}
	q.dropped.Store(true)
}

//nolint:gosec // maxStripeBytes and maxStripeRows bound the lengths
func insertRow[T string | []byte](s *stripe, hash uint64, via string, to Party, ip T, app, account string) {
	if s.index == nil {
		s.index = map[uint64]int32{}
	}
	s.index[hash] = int32(len(s.rows))
	s.fieldData = appendTarget(s.fieldData, via, to)
	row := queryRow{target: int32(len(s.fieldData)), count: 1}
	s.fieldData = append(s.fieldData, truncateName(ip)...)
	row.ip = int32(len(s.fieldData))
	s.fieldData = append(s.fieldData, truncateName(app)...)
	row.app = int32(len(s.fieldData))
	s.fieldData = append(s.fieldData, account...) // an existing account, so its length is limited
	row.account = int32(len(s.fieldData))
	s.rows = append(s.rows, row)
}

func truncateName[T string | []byte](name T) T { return name[:min(len(name), maxCallerLength)] }

// drain passes every row to fn and empties the stripes. The slices are valid only during the call.
// Holding a stripe's lock blocks no request, because requests skip locked stripes.
func (q *Queries) drain(fn func(target []byte, from sender, count int64)) {
	for i := range q.stripes {
		s := &q.stripes[i]
		s.mu.Lock()
		var start int32
		for _, r := range s.rows {
			fn(s.fieldData[start:r.target], sender{s.fieldData[r.target:r.ip], s.fieldData[r.ip:r.app], s.fieldData[r.app:r.account]}, int64(r.count))
			start = r.account
		}
		clear(s.index)
		s.rows, s.fieldData = s.rows[:0], s.fieldData[:0]
		s.mu.Unlock()
	}
}
