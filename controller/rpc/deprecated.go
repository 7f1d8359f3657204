package rpc

import (
	"github.com/pharos-registry/pharos/controller/rpc/probe"
	"github.com/pharos-registry/pharos/service/egress"
	"github.com/pharos-registry/pharos/service/health"
)

// HealthProbe returns the health check of type GRPC.
//
// Deprecated: use [probe.New].
func HealthProbe(rule egress.Rule) health.Probe { return probe.New(rule) }
