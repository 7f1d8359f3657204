package naming

import (
	"encoding/json"
	"strings"

	"github.com/pharos-registry/pharos/persistence/textutil"
	"github.com/pharos-registry/pharos/service"
)

// Meta holds the settings that an operator has stored for a service, also called the service
// record. It is immutable. A service that was created implicitly by a registration has no Meta.
type Meta struct {
	Threshold float32 // protection threshold, 0..1
	Metadata  *Metadata
	Selector  Selector
	Clusters  map[string]Cluster

	expiredAt int64 // when the empty service was removed; 0 while it exists
}

// Cluster holds an operator's settings for one cluster of a service.
type Cluster struct {
	CheckPort       int
	UseInstancePort bool
	Checker         Checker
	Metadata        *Metadata
}

func defaultCluster() Cluster {
	return Cluster{CheckPort: 80, UseInstancePort: true, Checker: Checker{Type: CheckTCP}}
}

// Cluster returns the settings of a cluster. If it has no settings, Cluster returns the defaults
// and false.
func (m *Meta) Cluster(name string) (Cluster, bool) {
	if m != nil {
		if c, ok := m.Clusters[name]; ok {
			return c, true
		}
	}
	return defaultCluster(), false
}

// protects reports whether the ratio of healthyCount to total is at or below the protection
// threshold, so that unhealthy instances also receive traffic. The default threshold of 0 disables
// protection.
func (m *Meta) protects(healthyCount, total int) bool {
	return m != nil && m.Threshold > 0 && total > 0 && float32(healthyCount)/float32(total) <= m.Threshold
}

// The health check types. The first four come from Nacos; the rest are Pharos extensions.
const (
	CheckTCP    = "TCP"
	CheckHTTP   = "HTTP"
	CheckMySQL  = "MYSQL"
	CheckNone   = "NONE"
	checkPing   = "PING"
	CheckRedis  = "REDIS"
	CheckGRPC   = "GRPC"
	CheckCustom = "CUSTOM"
)

// maxCheckerBytes limits the size of the healthChecker parameter.
const maxCheckerBytes = 16 << 10

// Checker describes the health check of a cluster's persistent instances.
type Checker struct {
	Type    string
	Path    string // HTTP: the request path
	Headers string // HTTP: Name:Value|Name2:Value2
	Expect  int    // HTTP: the expected status; stored and displayed, but unused, as in Nacos
	User    string // MYSQL, REDIS: the username
	Pwd     string // MYSQL, REDIS: the password
	Cmd     string // MYSQL: the statement; GRPC: the service name
}

type checkerJSON struct {
	Type    string  `json:"type"`
	Path    *string `json:"path,omitempty"`
	Headers *string `json:"headers,omitempty"`
	Expect  *int    `json:"expectedResponseCode,omitempty"`
	User    *string `json:"user,omitempty"`
	Pwd     *string `json:"pwd,omitempty"`
	Cmd     *string `json:"cmd,omitempty"`
}

// ParseChecker parses a healthChecker parameter. A missing or unknown type becomes NONE, and
// fields that are unknown or do not apply to the type are ignored.
func ParseChecker(raw string) (Checker, error) {
	in := checkerJSON{}
	if err := json.Unmarshal([]byte(raw), &in); err != nil {
		return Checker{}, service.Wrap(service.BadParam, err, "healthChecker must be a JSON object with a type field").
			Because("not_json").At("healthChecker")
	}
	c := Checker{Type: strings.ToUpper(in.Type), Path: textutil.Deref(in.Path), Headers: textutil.Deref(in.Headers), Expect: 200, User: textutil.Deref(in.User), Pwd: textutil.Deref(in.Pwd), Cmd: textutil.Deref(in.Cmd)}
	if in.Expect != nil {
		c.Expect = *in.Expect
	}
	switch c.Type {
	case CheckTCP, CheckHTTP, CheckMySQL, checkPing, CheckRedis, CheckGRPC, CheckCustom:
	default:
		c.Type = CheckNone
	}
	switch c.Type { // a form may still hold the fields of the previous type
	case CheckHTTP:
		c.User, c.Pwd, c.Cmd = "", "", ""
	case CheckTCP, checkPing, CheckNone:
		c = Checker{Type: c.Type, Expect: c.Expect}
	default:
		c.Path, c.Headers = "", ""
	}
	return c, nil
}

// MarshalJSON implements json.Marshaler. It emits only the fields that apply to the check type.
func (c Checker) MarshalJSON() ([]byte, error) {
	out := checkerJSON{Type: c.Type}
	opt := func(s string) *string {
		if s == "" {
			return nil
		}
		return &s
	}
	switch c.Type {
	case CheckHTTP:
		out.Path, out.Headers, out.Expect = &c.Path, &c.Headers, &c.Expect
	case CheckTCP, checkPing, CheckNone:
	default:
		out.User, out.Pwd, out.Cmd = opt(c.User), opt(c.Pwd), opt(c.Cmd)
	}
	return json.Marshal(out)
}
