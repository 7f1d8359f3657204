package naming

import (
	"strconv"
	"strings"
	"sync"
	"time"
)

// Answer is an instance list response in JSON, normally rendered once per service change. Body
// omits the opening brace and the lastRefTime field, which AppendHead supplies.
type Answer struct {
	Body        []byte
	Hosts       []byte   // the JSON array of instances; a subslice of Body
	Length      []string // the Content-Length header for the head plus Body
	cacheMillis int64

	encodeOnce sync.Once
	encoded    any
}

// EncodedHosts returns a protocol's encoding of Hosts. It calls encode only once and caches the result.
func (a *Answer) EncodedHosts(encode func(hosts []byte) any) any {
	a.encodeOnce.Do(func() { a.encoded = encode(a.Hosts) })
	return a.encoded
}

// headLen is the number of bytes that AppendHead adds. A Unix time in milliseconds has 13 digits
// until the year 2286.
const headLen = len(`{"lastRefTime":,`) + 13

// AppendHead appends the opening brace and lastRefTime field that precede an Answer's Body.
func AppendHead(b []byte, now time.Time) []byte {
	end := len(b) + headLen - 1
	b = append(b, `{"lastRefTime":`...)
	b = strconv.AppendInt(b, now.UnixMilli(), 10)
	for len(b) < end { // pad, because an unset clock yields fewer digits
		b = append(b, ' ')
	}
	return append(b, ',')
}

// response returns the rendered instance list for q. It caches the result unless the list depends on the
// consumer's labels or q.clusters is very long. Callers must not modify the result.
func (v *View) response(q listQuery, consumer string, labels Labels) *Answer {
	v = v.servedIn(q.clusters)
	v.renderUsage.markUsed()
	plain := q.clusters == "" && !q.healthyOnly && !q.push && !q.stream
	if plain {
		if a := v.defaultResponse.Load(); a != nil && a.cacheMillis == q.cacheMillis {
			return a
		}
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	if a := v.responses[q]; a != nil {
		return a
	}
	if a := v.defaultResponse.Load(); plain && a != nil && a.cacheMillis == q.cacheMillis { // another goroutine rendered it first
		return a
	}
	s := v.selectInstances(q, consumer, labels)
	a := v.render(q, s)
	switch {
	case v.Meta != nil && v.Meta.Selector.dependsOnConsumer(): // the list differs by consumer, so it is not cached
	case plain:
		v.defaultResponse.Store(a)
	case len(q.clusters) <= maxSubscriptionBytes:
		if v.responses == nil {
			v.responses = map[listQuery]*Answer{}
		}
		for other := range v.responses { // evict at random, so that rare queries cannot keep a frequent one out
			if len(v.responses) < maxCachedResponses {
				break
			}
			delete(v.responses, other)
		}
		q.clusters = strings.Clone(q.clusters) // it shares memory with the request
		v.responses[q] = a
	}
	return a
}

// render encodes the selected instances as a response. v.mu must be held.
func (v *View) render(q listQuery, s selection) *Answer {
	full := !s.protected && len(s.picked) == len(v.Instances)
	// The first complete list renders the instances directly into the response, which then also serves as
	// v.hosts. Other unprotected lists copy from v.hosts.
	isFirstFull := full && v.hostEnds == nil
	size := 256 + len(v.Grouped) + len(q.clusters)
	switch {
	case isFirstFull:
		size += v.estimateHostsSize()
	case !s.protected:
		if v.hostEnds == nil {
			v.hosts = v.appendHosts(make([]byte, 0, v.estimateHostsSize()))
		}
		for _, i := range s.picked {
			size += len(v.hostJSON(i)) + 1
		}
	}
	b := make([]byte, 0, size)
	b = v.appendNames(b, q)
	b = append(b, `,"cacheMillis":`...)
	b = strconv.AppendInt(b, q.cacheMillis, 10)
	b = append(b, `,"hosts":[`...)
	start := len(b)
	if isFirstFull {
		b = v.appendHosts(b)
	} else {
		b = v.appendSelectedHosts(b, s)
	}
	end := len(b)
	b = append(b, `],"checksum":"","allIPs":false,"reachProtectionThreshold":`...)
	b = strconv.AppendBool(b, s.protected && (!q.push || q.stream)) // always false in a UDP push
	b = append(b, `,"valid":true}`...)
	if full {
		v.hosts = b[start:end:end] // shares memory with the response
	}
	return &Answer{Body: b, Hosts: b[start-1 : end+1], cacheMillis: q.cacheMillis, Length: []string{strconv.Itoa(headLen + len(b))}}
}

// appendNames appends the name, groupName and clusters fields of a response.
func (v *View) appendNames(b []byte, q listQuery) []byte {
	name := v.Grouped
	if q.stream {
		name = v.Key.Service
	}
	b = append(b, `"name":`...)
	b = appendString(b, name)
	if !q.push || q.stream { // a UDP push has no groupName
		b = append(b, `,"groupName":`...)
		b = appendString(b, v.Key.Group)
	}
	if q.omitClusters {
		return b
	}
	b = append(b, `,"clusters":`...)
	return appendString(b, q.clusters)
}

// hostJSON returns the cached JSON of instance i. v.mu must be held.
func (v *View) hostJSON(i int) []byte {
	if i == 0 {
		return v.hosts[:v.hostEnds[0]]
	}
	return v.hosts[v.hostEnds[i-1]+1 : v.hostEnds[i]]
}

// appendSelectedHosts appends the JSON of the selected instances. v.mu must be held.
func (v *View) appendSelectedHosts(b []byte, s selection) []byte {
	for n, i := range s.picked {
		if n > 0 {
			b = append(b, ',')
		}
		if s.protected {
			b = v.Instances[i].appendJSON(b, v.Grouped, true)
		} else {
			b = append(b, v.hostJSON(i)...)
		}
	}
	return b
}

// typicalHostSize is a buffer size, in bytes, that fits the JSON of most instances.
const typicalHostSize = 1536

// estimateHostsSize estimates the size in bytes of the JSON of all instances. v.mu must be held.
func (v *View) estimateHostsSize() int {
	const defaultHostSize = 512 // assumed size of one instance
	if v.prev != nil && len(v.prev.Instances) > 0 {
		v.prev.mu.Lock()
		defer v.prev.mu.Unlock()
		return (len(v.prev.hosts)/len(v.prev.Instances)+1)*len(v.Instances) + defaultHostSize
	}
	if len(v.Instances) <= 2 { // sampling would double the work
		return defaultHostSize * len(v.Instances)
	}
	const variation = 8 // addresses and IDs differ in length
	// Use the smaller of two samples, because a cached list retains its unused capacity.
	buf := make([]byte, 0, typicalHostSize)
	first, last := v.Instances[0], v.Instances[len(v.Instances)-1]
	hostSize := min(len(first.appendJSON(buf, v.Grouped, true)), len(last.appendJSON(buf, v.Grouped, true)), 2*typicalHostSize)
	return (hostSize + variation) * len(v.Instances)
}

// appendHosts appends the JSON of all instances and records their end offsets. It copies the JSON
// of unchanged instances from the previous View. v.mu must be held.
func (v *View) appendHosts(b []byte) []byte {
	prev := v.prev
	v.prev = nil
	var old []*Instance
	if prev != nil {
		prev.mu.Lock()
		defer prev.mu.Unlock()
		old = prev.Instances
	}
	v.hostEnds = make([]int, len(v.Instances))
	start := len(b)
	oldIndex := 0
	for i, in := range v.Instances {
		// Both lists are sorted by address. Skip the instances that were removed.
		for oldIndex < len(old) && old[oldIndex] != in && isAddressAtOrBefore(old[oldIndex], in) {
			oldIndex++
		}
		if i > 0 {
			b = append(b, ',')
		}
		if oldIndex < len(old) && old[oldIndex] == in {
			b = append(b, prev.hostJSON(oldIndex)...)
		} else {
			b = in.appendJSON(b, v.Grouped, in.Healthy)
		}
		v.hostEnds[i] = len(b) - start
	}
	return b
}

func isAddressAtOrBefore(a, b *Instance) bool {
	return a.IP < b.IP || (a.IP == b.IP && a.Port <= b.Port)
}
