package controller

import (
	"github.com/pharos-registry/pharos/controller/console"
	"github.com/pharos-registry/pharos/controller/system"
	"github.com/pharos-registry/pharos/service/live"
	"github.com/pharos-registry/pharos/service/nodes"
)

// About is an alias for [console.About].
//
// Deprecated: use [console.About].
type About = console.About

// DistroPeer is an alias for [nodes.Queue].
//
// Deprecated: use [nodes.Queue].
type DistroPeer = nodes.Queue

// DistroState is an alias for [nodes.Distro].
//
// Deprecated: use [nodes.Distro].
type DistroState = nodes.Distro

// Leadership is an alias for [live.Leadership].
//
// Deprecated: use [live.Leadership].
type Leadership = live.Leadership

// NodeLoad is an alias for [nodes.Load].
//
// Deprecated: use [nodes.Load].
type NodeLoad = nodes.Load

// NodeState is an alias for [nodes.State].
//
// Deprecated: use [nodes.State].
type NodeState = nodes.State

// RaftState is an alias for [nodes.Raft].
//
// Deprecated: use [nodes.Raft].
type RaftState = nodes.Raft

// Setting is an alias for [system.Setting].
//
// Deprecated: use [system.Setting].
type Setting = system.Setting

// SettingsSection is an alias for [system.SettingsSection].
//
// Deprecated: use [system.SettingsSection].
type SettingsSection = system.SettingsSection

// SettingsView is an alias for [system.Settings].
//
// Deprecated: use [system.Settings].
type SettingsView = system.Settings
