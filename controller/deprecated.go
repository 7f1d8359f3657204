package controller

import (
	"github.com/pharos-registry/pharos/controller/console"
	"github.com/pharos-registry/pharos/controller/system"
	"github.com/pharos-registry/pharos/service/live"
	"github.com/pharos-registry/pharos/service/nodes"
)

// About has moved.
//
// Deprecated: use [console.About].
type About = console.About

// DistroPeer has moved.
//
// Deprecated: use [nodes.Queue].
type DistroPeer = nodes.Queue

// DistroState has moved.
//
// Deprecated: use [nodes.Distro].
type DistroState = nodes.Distro

// Leadership has moved.
//
// Deprecated: use [live.Leadership].
type Leadership = live.Leadership

// NodeLoad has moved.
//
// Deprecated: use [nodes.Load].
type NodeLoad = nodes.Load

// NodeState has moved.
//
// Deprecated: use [nodes.State].
type NodeState = nodes.State

// RaftState has moved.
//
// Deprecated: use [nodes.Raft].
type RaftState = nodes.Raft

// Setting has moved.
//
// Deprecated: use [system.Setting].
type Setting = system.Setting

// SettingsSection has moved.
//
// Deprecated: use [system.SettingsSection].
type SettingsSection = system.SettingsSection

// SettingsView has moved.
//
// Deprecated: use [system.Settings].
type SettingsView = system.Settings
