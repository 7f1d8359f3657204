package naming

import (
	"strconv"

	"github.com/pharos-registry/pharos/consistency/lease"
)

// Result codes in a heartbeat response.
const (
	beatOK      = 10200
	beatUnknown = 20404
)

// Beat is a heartbeat of an ephemeral instance.
type Beat struct {
	Key  Key
	IP   string
	Port uint16

	// Full is the instance description in the heartbeat. It is nil for a light heartbeat.
	Full *BeatInfo
	// Sum is a checksum of the request, or 0. It lets BeatAgain recognize a repeated heartbeat at a
	// tenth of the cost of parsing it (see BenchmarkFullBeat).
	Sum uint64

	By, App string // as in a Registration
}

// beatReplies holds the prerendered heartbeat responses for instances that use the default
// interval. It is rebuilt when the switches change.
type beatReplies struct {
	ok, unknown []byte
	interval    int64
	light       bool
}

func newBeatReplies(sw *Switches) *beatReplies {
	return &beatReplies{
		ok:       beatReply(sw.BeatInterval, beatOK, sw.LightBeat),
		unknown:  beatReply(sw.BeatInterval, beatUnknown, sw.LightBeat),
		interval: sw.BeatInterval,
		light:    sw.LightBeat,
	}
}

func beatReply(interval int64, code int, light bool) []byte {
	b := strconv.AppendInt([]byte(`{"clientBeatInterval":`), interval, 10)
	b = strconv.AppendInt(append(b, `,"code":`...), int64(code), 10)
	b = strconv.AppendBool(append(b, `,"lightBeatEnabled":`...), light)
	return append(b, '}')
}

// beat records a heartbeat and returns the effective instance, or false if it is unknown or a mirror.
func (s *ephemeralService) beat(b *Beat, now int64) (*Instance, bool) {
	var buf [64]byte
	return s.recordHeartbeat(appendClientID(buf[:0], b.IP, b.Port, true), b.Key, now, heartbeatOptions{sum: b.Sum, from: b})
}

// wasDeregistered reports whether the sender of b was just deregistered.
func (s *ephemeralService) wasDeregistered(b *Beat, now int64) bool {
	var buf [64]byte
	return s.tombstones.contains(string(appendClientID(buf[:0], b.IP, b.Port, true)), b.Key, now)
}

func (s *ephemeralService) BeatAgain(b *Beat) (reply []byte, ok bool) {
	var buf [64]byte
	in, found := s.recordHeartbeat(appendClientID(buf[:0], b.IP, b.Port, true), b.Key, lease.Now(), heartbeatOptions{sum: b.Sum, requireSameSum: true, from: b})
	if !found {
		return nil, false
	}
	return s.switches.beatReplies().replyFor(in), true
}

func (s *ephemeralService) Renew(k Key, ip string, port uint16) bool {
	var buf [64]byte
	_, found := s.recordHeartbeat(appendClientID(buf[:0], ip, port, true), k, lease.Now(), heartbeatOptions{})
	return found
}

// replyFor returns the heartbeat response for a registered instance.
func (r *beatReplies) replyFor(in *Instance) []byte {
	if _, own := in.Metadata.Get(metaBeatInterval); !own {
		return r.ok
	}
	return beatReply(in.Metadata.effectiveMillis(metaBeatInterval, r.interval), beatOK, r.light)
}

// registration converts a full heartbeat to a registration request.
func (b *Beat) registration() *Registration {
	return &Registration{
		Key: b.Key, IP: b.IP, Port: b.Port,
		Cluster: b.Full.Cluster, Weight: b.Full.Weight, Metadata: b.Full.rawMeta,
		Healthy: true, Enabled: true, Ephemeral: b.Full.Ephemeral, ShowID: true, By: b.By, App: b.App,
	}
}

// heartbeatOptions holds the options of recordHeartbeat.
type heartbeatOptions struct {
	sum            uint64 // request checksum, or 0
	requireSameSum bool   // ignore the heartbeat unless the previous one had the same sum
	forwarded      bool   // forwarded by a peer, so it may be delayed
	from           *Beat  // names the sender; may be nil
}

// recordHeartbeat records a heartbeat for the instance of service k that client id publishes, and
// returns the effective instance. It marks an unhealthy instance healthy again, unless a forwarded
// heartbeat is already overdue. It returns false if the instance is unknown or a mirror, or if a
// required checksum differs.
func (s *ephemeralService) recordHeartbeat(id []byte, k Key, now int64, hb heartbeatOptions) (*Instance, bool) {
	c := s.client(id)
	if c == nil {
		return nil, false
	}
	c.mu.Lock()
	reg := c.registration(k)
	if reg == nil || (hb.requireSameSum && reg.beatSum != hb.sum) || isMirror(reg.reported) {
		c.mu.Unlock()
		return nil, false
	}
	if hb.sum != 0 {
		reg.beatSum = hb.sum
	}
	if hb.forwarded {
		now = max(now, reg.lastBeat.Load())
	}
	if hb.from != nil {
		s.noteHeartbeatSender(c, hb.from.App, hb.from.By)
	}
	c.sentBeat = true
	reg.entry.markAttended()
	c.lastActive.Store(now)
	reg.lastBeat.Store(now)
	revived := !reg.reported.Healthy && (!hb.forwarded || lease.Now()-now <= reg.heartbeatTimeout())
	if revived {
		up := *reg.reported
		up.Healthy = true
		reg.entry.mu.Lock()
		s.replaceInstance(reg, &up, now)
		reg.entry.mu.Unlock()
		s.recordEvent(Healthy, reg.entry.key, &up, "")
		if hb.forwarded {
			s.replicateChangeAt(reg, now)
		} else {
			s.replicateChange(reg)
		}
		s.updateRank(reg)
	}
	c.mu.Unlock()
	if s.replicas != nil {
		s.replicas.queueBeat(reg)
	}
	if revived {
		s.notify(c.id, reg.entry.key)
	}
	return reg.effective.Load(), true
}
