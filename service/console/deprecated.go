// Package console contains aliases for names that have moved to package live.
//
// Deprecated: use [live].
package console

import "github.com/pharos-registry/pharos/service/live"

// Aliases for the types in [live].
//
//nolint:revive // documented in package live
type (
	Topic     = live.Topic
	Event     = live.Event
	Events    = live.Events
	Reader    = live.Reader
	GraphNode = live.GraphNode
	GraphEdge = live.GraphEdge
	Graph     = live.Graph
	Lead      = live.Lead
	Leaders   = live.Leaders
	Series    = live.Series
	Window    = live.Window
)

// Aliases for the constants in [live].
const (
	Everything      = live.Everything
	Overview        = live.Overview
	Metrics         = live.Metrics
	Namespaces      = live.Namespaces
	Access          = live.Access
	Nodes           = live.Nodes
	Switches        = live.Switches
	Configs         = live.Configs
	Config          = live.Config
	Services        = live.Services
	Service         = live.Service
	ServiceNode     = live.ServiceNode
	ApplicationNode = live.ApplicationNode
	ClientNode      = live.ClientNode
	GroupNode       = live.GroupNode
	RestNode        = live.RestNode
	Fine            = live.Fine
	Coarse          = live.Coarse
)

// NewEvents calls [live.NewEvents].
func NewEvents() *Events { return live.NewEvents() }

// NewGraph calls [live.NewGraph].
func NewGraph() *Graph { return live.NewGraph() }

// NewSeries calls [live.NewSeries].
func NewSeries() *Series { return live.NewSeries() }
