// Package health runs server-side health checks of persistent instances, which send no heartbeats.
// A [Scheduler] runs a [Probe] for each instance at an adaptive interval and reports changes in
// health.
package health

import (
	"context"
	"errors"
	"net"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/pharos-registry/pharos/persistence/panics"
	"github.com/pharos-registry/pharos/service/base/egress"
)

// The health check types. The first three come from Nacos; the rest are Pharos extensions.
// Instances with type NONE or an unknown type are never checked.
const (
	TCP    = "TCP"
	HTTP   = "HTTP"
	MySQL  = "MYSQL"
	Ping   = "PING"
	Redis  = "REDIS"
	GRPC   = "GRPC"
	Custom = "CUSTOM"
)

// Key identifies a service.
type Key struct{ Namespace, Group, Service string }

// Target is a persistent instance with its health check settings.
type Target struct {
	Key     Key
	IP      string
	Port    uint16
	Cluster string
	Healthy bool // the current health

	Type    string // the check type
	Address string // host:port to check; the port may differ from Port
	Path    string // HTTP: the request path and query
	Headers string // HTTP: Name:Value|Name2:Value2
	User    string // MYSQL, REDIS: the username
	Pwd     string // MYSQL, REDIS: the password
	Cmd     string // MYSQL: the statement; GRPC: the name of the service to check
}

// Address returns host:port. An IPv6 host may already be in brackets.
func Address(host string, port int) string {
	return net.JoinHostPort(strings.Trim(host, "[]"), strconv.Itoa(port))
}

// Verdict classifies the result of a check.
type Verdict uint8

// The possible verdicts.
const (
	// Unknown means that the check itself could not run.
	Unknown Verdict = iota
	// Pass means that the instance is healthy.
	Pass
	// Soft is a failure that may be temporary. Several consecutive soft failures make an instance
	// unhealthy.
	Soft
	// Hard is a failure that makes an instance unhealthy immediately.
	Hard
)

// Result is a verdict with the error that caused it.
type Result struct {
	Verdict Verdict
	Err     error // nil for Pass
}

// Probe checks a target once. It must return within seconds, and promptly when ctx is canceled.
type Probe func(ctx context.Context, t *Target) Result

// Run calls the probe. A panic, which any registered address can cause in a driver, is a failed check.
func (p Probe) Run(ctx context.Context, t *Target) (r Result) {
	r.Verdict = Hard
	defer panics.AsError(&r.Err)
	return p(ctx, t)
}

// probeTimeout applies separately to connecting and to reading. Nacos uses the same value.
const probeTimeout = 500 * time.Millisecond

func pass() Result { return Result{Verdict: Pass} }

func softFailure(err error) Result { return Result{Soft, err} }

func hardFailure(err error) Result { return Result{Hard, err} }

// Unreachable classifies a connection error. "Connection refused" is a hard failure; any other
// error may be temporary and is soft.
func Unreachable(err error) Result {
	if errors.Is(err, syscall.ECONNREFUSED) {
		return hardFailure(err)
	}
	return softFailure(err)
}

// Probes returns the built-in probes by type. They connect only to addresses that rule allows. GRPC
// is provided by a gRPC adapter, and CUSTOM must be configured by an operator.
func Probes(rule egress.Rule) map[string]Probe {
	d := rule.Dialer(probeTimeout)
	return map[string]Probe{
		TCP:   newTCPProbe(d),
		HTTP:  HTTPProbe(rule, probeTimeout),
		MySQL: newMySQLProbe(d),
		Ping:  newPingProbe(rule),
		Redis: newRedisProbe(d),
	}
}

// newTCPProbe returns a probe that passes if a TCP connection succeeds.
func newTCPProbe(d *net.Dialer) Probe {
	return func(ctx context.Context, t *Target) Result {
		c, err := d.DialContext(ctx, "tcp", t.Address)
		if err != nil {
			return Unreachable(err)
		}
		_ = c.Close()
		return pass()
	}
}
