package naming

import "strconv"

// Brief is an immutable summary of a service for list pages. It has the same counts as the
// service's View, without the cost of building the View.
type Brief struct {
	Exists    bool
	Ephemeral bool

	instanceCount, healthyCount, disabledCount, servingCount int32 // counts of the instances in the View
	standbyCount                                             int32 // instances that only a rollout keeps from serving
	faultyCount                                              int32 // instances that are unhealthy, disabled or have no weight
	countWithDuplicates                                      int32 // instances including duplicates within a batch
	registeredCount, unhealthyCount                          int32 // counts that include superseded registrations
	subscriberCount, streamCount                             int32

	e             *entry
	meta          *Meta
	lowestAddress *Instance // the instance with the numerically lowest address, or nil
	bigrams       bigramSet // character pairs in the addresses; see MayHave
}

// buildBrief summarizes e. e.mu must be held.
func (e *entry) buildBrief() *Brief {
	b := &Brief{Exists: e.exists, Ephemeral: e.ephemeral, e: e, meta: e.meta}
	for _, reg := range e.regs {
		b.registeredCount++
		if !reg.reported.Healthy {
			b.unhealthyCount++
		}
	}
	e.eachVisible(func(in *Instance, repeated bool) {
		b.countWithDuplicates++
		if !repeated {
			b.add(in)
		}
	})
	if v := e.rolloutView(); v != nil {
		b.servingCount, b.standbyCount = int32(v.Serving()), int32(v.Standby()) //nolint:gosec // at most instanceCount
	}
	for _, sub := range e.subs {
		b.subscriberCount++
		if sub.client.connected {
			b.streamCount++
		}
	}
	return b
}

// eachVisible calls fn with each effective instance that is not superseded. repeated marks a
// duplicate, which a View omits. e.mu must be held.
func (e *entry) eachVisible(fn func(in *Instance, repeated bool)) {
	sameAddress := View{Instances: make([]*Instance, 0, 4)} // instances seen at the current address
	for i, reg := range e.regs {
		if e.anyAtSameAddress(i, func(*registration) bool { return true }) && e.isSuperseded(i) { // avoid reading the client if the address is unique
			continue
		}
		in := reg.effective.Load()
		if len(sameAddress.Instances) > 0 && (sameAddress.Instances[0].IP != in.IP || sameAddress.Instances[0].Port != in.Port) {
			sameAddress.Instances = sameAddress.Instances[:0]
		}
		repeated := sameAddress.containsEqual(in)
		fn(in, repeated)
		if !repeated {
			sameAddress.Instances = append(sameAddress.Instances, in)
		}
	}
}

// add counts an instance while b is being built.
func (b *Brief) add(in *Instance) {
	b.instanceCount++
	if in.Healthy {
		b.healthyCount++
	}
	if !in.Enabled {
		b.disabledCount++
	}
	if in.Serving() {
		b.servingCount++
	} else {
		b.faultyCount++
	}
	if b.lowestAddress == nil || compareAddresses(in, b.lowestAddress) < 0 {
		b.lowestAddress = in
	}
	var buf [64]byte
	b.bigrams.add(in.AppendAddress(buf[:0]))
}

// AppendAddress appends ip:port.
func (i *Instance) AppendAddress(b []byte) []byte {
	return strconv.AppendUint(append(append(b, i.IP...), ':'), uint64(i.Port), 10)
}

// Key returns the key of the service.
func (b *Brief) Key() Key { return b.e.key }

// Len returns the number of instances.
func (b *Brief) Len() int { return int(b.instanceCount) }

// Healthy returns the number of healthy instances.
func (b *Brief) Healthy() int { return int(b.healthyCount) }

// Subscribers returns the number of subscribers.
func (b *Brief) Subscribers() int { return int(b.subscriberCount) }

// Down reports whether the service has instances and all of them are unhealthy.
func (b *Brief) Down() bool { return b.instanceCount > 0 && b.healthyCount == 0 }

// Offline reports whether the service has healthy instances and none of them is serving.
func (b *Brief) Offline() bool { return b.healthyCount > 0 && b.servingCount == 0 }

// Overridden reports whether the protection threshold is in effect, so that callers also receive
// unhealthy instances.
func (b *Brief) Overridden() bool { return b.meta.protects(b.Healthy(), b.Len()) }

// Threshold returns the protection threshold, or 0 if it is not set.
func (b *Brief) Threshold() float32 { return (&View{Meta: b.meta}).Threshold() }

// Metadata returns the service-level metadata.
func (b *Brief) Metadata() *Metadata { return (&View{Meta: b.meta}).Metadata() }

// AppendPlaced appends the current instances of the service to out.
func (b *Brief) AppendPlaced(out []Placed) []Placed { return b.e.appendPlaced(out) }

// EachInstance calls fn with each instance in the service's current View. The service is locked, so
// fn must not block or use the registry.
func (b *Brief) EachInstance(fn func(*Instance)) {
	b.e.mu.Lock()
	defer b.e.mu.Unlock()
	b.e.eachVisible(func(in *Instance, repeated bool) {
		if !repeated {
			fn(in)
		}
	})
}

// MayHave reports whether the ip:port of some instance may contain text, and whether it may start
// with text. False positives are possible. A search uses it to skip most services.
func (b *Brief) MayHave(text string) (anywhere, atStart bool) {
	for i := 1; i < len(text); i++ {
		if !b.bigrams.has(charClass(text[i-1]), charClass(text[i])) {
			return false, false
		}
	}
	return b.instanceCount > 0, text == "" || b.bigrams.has(numCharClasses, charClass(text[0]))
}

// numCharClasses counts the character classes of a bigramSet: the ten digits, '.', ':' and
// everything else.
const numCharClasses = 13

func charClass(c byte) uint {
	switch {
	case '0' <= c && c <= ':':
		return uint(c - '0')
	case c == '.':
		return numCharClasses - 2
	default:
		return numCharClasses - 1
	}
}

// bigramSet is a bit set of the adjacent character classes that occur in some strings. The start of
// a string counts as an extra class.
type bigramSet [3]uint64

func (s *bigramSet) add(text []byte) {
	before := uint(numCharClasses)
	for _, c := range text {
		bit := before*numCharClasses + charClass(c)
		s[bit/64] |= 1 << (bit % 64)
		before = charClass(c)
	}
}

func (s *bigramSet) has(before, after uint) bool {
	bit := before*numCharClasses + after
	return s[bit/64]&(1<<(bit%64)) != 0
}

// Sums holds totals over a set of services.
type Sums struct {
	Services  int
	Empty     int // services without instances
	Offline   int // services that have healthy instances but no serving instance
	Ailing    int // degraded services: they have an unhealthy instance and are not offline
	Down      int // services whose instances are all unhealthy
	Protected int // services whose protection threshold is in effect
	Kept      int // services that cleanup will retain: they have instances or stored settings

	Instances, Healthy, Disabled, Serving int // instance counts, as in Views
	Placed                                int // instances including duplicates within a batch

	registered, unhealthy, subscribers, streams int
}

// Add adds a service to the totals.
func (s *Sums) Add(b *Brief) { s.addTimes(b, 1) }

// addTimes adds b to the totals n times. An n of -1 subtracts it.
func (s *Sums) addTimes(b *Brief, n int) {
	s.merge(&Sums{
		Services: oneIf(b.Exists), Empty: oneIf(b.Exists && b.instanceCount == 0), Offline: oneIf(b.Offline()), Ailing: oneIf(b.healthyCount < b.instanceCount && !b.Offline()),
		Down: oneIf(b.Down()), Protected: oneIf(b.Overridden()), Kept: oneIf(b.Exists && (b.instanceCount > 0 || b.meta != nil)),
		Instances: b.Len(), Healthy: b.Healthy(), Disabled: int(b.disabledCount), Serving: int(b.servingCount), Placed: int(b.countWithDuplicates),
		registered: int(b.registeredCount), unhealthy: int(b.unhealthyCount), subscribers: int(b.subscriberCount), streams: int(b.streamCount),
	}, n)
}

// merge adds n times o to s.
func (s *Sums) merge(o *Sums, n int) {
	s.Services += n * o.Services
	s.Empty += n * o.Empty
	s.Offline += n * o.Offline
	s.Ailing += n * o.Ailing
	s.Down += n * o.Down
	s.Protected += n * o.Protected
	s.Kept += n * o.Kept
	s.Instances += n * o.Instances
	s.Healthy += n * o.Healthy
	s.Disabled += n * o.Disabled
	s.Serving += n * o.Serving
	s.Placed += n * o.Placed
	s.registered += n * o.registered
	s.unhealthy += n * o.unhealthy
	s.subscribers += n * o.subscribers
	s.streams += n * o.streams
}
