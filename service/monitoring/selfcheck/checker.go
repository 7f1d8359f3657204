// Package selfcheck holds the doctor checks that a node runs on itself: its machine, storage, settings
// and security. Some of them also raise alarms, and preflight shares those that need no running server.
package selfcheck

import (
	"context"
	"log/slog"
	"strconv"
	"strings"
	"time"

	"github.com/pharos-registry/pharos/consistency/stall"
	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/base/audit"
	"github.com/pharos-registry/pharos/service/monitoring/alarm"
	"github.com/pharos-registry/pharos/service/monitoring/doctor"
	"github.com/pharos-registry/pharos/service/operations/agreement"
	"github.com/pharos-registry/pharos/service/operations/backup"
)

const (
	statTimeout      = 500 * time.Millisecond // limits the wait for the free space
	fileCheckTimeout = 2 * time.Second        // limits the checks of local files
)

// Options configures a Checker.
type Options struct {
	Self      string // this node's address
	Node      Node
	Settings  Settings
	Databases Databases
	Disk      *stall.Monitor
	Log       *slog.Logger

	Auth        *auth.Service
	Audit       *audit.Log
	Alarms      *alarm.Service
	Backups     *backup.Service
	Consistency *agreement.Auditor // nil on a standalone server
}

// Settings holds what the checks need to know about the node's settings.
type Settings struct {
	DataDir           string
	RepairDir         string // receives the files that a repair has replaced
	MaxConnections    int
	BackupsBesideData bool // scheduled backups are stored in DataDir
	Access            Access
	Nacos             NacosSettings

	Ignored      []string // the keys that Pharos ignores, without IgnoredStock
	IgnoredStock []string // the stock keys of Nacos that Pharos ignores
}

// Node reports the facts that change while a node runs, and that no service holds.
type Node interface {
	// State must not block.
	State() State
	// Details is called only for a doctor run, and not while the disk is stalled.
	Details() Details
	// Machine may block on a stalled disk.
	Machine() *doctor.Machine
}

// State holds the facts that can raise an alarm.
type State struct {
	Connections int // open client connections
	Drained     bool
	AwaitsPeers bool   // the node is starting, and has not given up on finding a leader
	CopyUnheld  bool   // the recovery copy has another server's data, and no holder is running
	Damage      error  // damage that this node cannot repair
	LastRepair  string // the reason for a recent repair
}

// Details holds the facts that only the doctor reports.
type Details struct {
	NotReady          error
	CopyError         string // why the last update of the recovery copy failed; empty after a success
	CopyForeign       bool   // that update failed because the copy belongs to another server
	NodeKeyErr        error  // why the node's key is not in the external database
	PlaintextGRPCPort int    // the gRPC port if it accepts plaintext although TLS is enabled, and otherwise 0
	Rotation          Rotation
}

// Checker inspects one node.
type Checker struct {
	o Options

	stats, fileChecks stall.Queue // run the checks that a stalled disk blocks
}

// New returns a Checker.
func New(o *Options) *Checker { return &Checker{o: *o} }

// Alarms is the source of the alarms about this node, for [alarm.Service.Watch].
func (c *Checker) Alarms() []alarm.Finding {
	return new(c.checkAlarmConditions(context.Background())).Watched()
}

// checkAlarmConditions runs the checks that can raise an alarm about this node. The alarm service
// calls it on every evaluation, and the doctor on request.
func (c *Checker) checkAlarmConditions(ctx context.Context) (found doctor.Findings) {
	found, _ = stall.Fetch(&c.stats, statTimeout, func() (space doctor.Findings) {
		space.Disk(c.o.Node.Machine())
		return space
	})
	if c.o.Disk.Err() != nil {
		found.Add("disk_stalled", c.o.Self, "dir", c.o.Settings.DataDir)
	}
	state := c.o.Node.State()
	found.Load(c.o.Self, state.Connections, c.o.Settings.MaxConnections)
	if c.o.Databases.External != nil {
		c.checkDatabase(ctx, &found)
		if !state.AwaitsPeers { // the peers may yet explain what this node missed
			c.checkLostData(&found)
		}
		if state.CopyUnheld {
			found.Add("copy_unheld", c.o.Self)
		}
	}
	if b := c.o.Backups.Schedule(); b.Error != "" {
		found.Add("backup_failing", c.o.Self, "target", b.Target, "error", b.Error)
	}
	if state.Drained {
		found.Add("drained", c.o.Self)
	}
	c.checkDivergence(&found)
	if state.Damage != nil {
		found.Add("storage_damaged", c.o.Self, "error", state.Damage.Error())
	} else if state.LastRepair != "" {
		found.Add("storage_repaired", c.o.Self, "error", state.LastRepair, "dir", c.o.Settings.RepairDir)
	}
	return found
}

// All runs all of the doctor's local checks.
func (c *Checker) All(ctx context.Context) doctor.Findings {
	found := c.checkAlarmConditions(ctx)
	if c.o.Disk.Overdue() > 0 { // many of the other checks would wait for the disk
		return found
	}
	machine, _ := stall.Fetch(&c.fileChecks, fileCheckTimeout, c.checkMachine)
	found = append(found, machine...)
	details := c.o.Node.Details()
	c.checkStorage(ctx, &details, &found)
	c.o.Databases.CheckNacosDifferences(ctx, &c.o.Settings.Nacos, c.o.Self, &found)
	if details.NotReady != nil {
		found.Add("not_ready", c.o.Self, "error", details.NotReady.Error())
	} else {
		c.checkAdministrator(&found)
	}
	c.checkPasswords(&found)
	c.o.Settings.Access.CheckOpenAPIs(c.o.Auth, &found)
	c.checkPeerAuth(details.NodeKeyErr, &found)
	details.Rotation.check(c.o.Self, &found)
	c.checkAuditLog(ctx, &found)
	if port := details.PlaintextGRPCPort; port != 0 {
		found.Add("grpc_plaintext", c.o.Self, "port", strconv.Itoa(port))
	}
	for _, r := range c.o.Alarms.FailingReceivers() {
		found.Add(alarm.ReceiverFailing, "", "name", r.Name, "error", r.Last.Error)
	}
	c.checkIgnoredSettings(&found)
	if c.o.Log.Enabled(ctx, slog.LevelDebug) {
		found.Add("debug_log", c.o.Self)
	}
	return found
}

func (c *Checker) checkMachine() (found doctor.Findings) {
	m := c.o.Node.Machine()
	m.MinFree = 0 // checkAlarmConditions has checked the disk
	found.Machine(m)
	return found
}

// checkIgnoredSettings reports the settings that Pharos ignores. Stock keys, which only Nacos needs, get a
// separate, optional finding, so that they cannot hide a mistake among the other keys.
func (c *Checker) checkIgnoredSettings(found *doctor.Findings) {
	suspect, stock := c.o.Settings.Ignored, c.o.Settings.IgnoredStock
	if len(suspect) > 0 {
		found.Add("settings_ignored", c.o.Self, "keys", strings.Join(suspect, ", "))
	}
	if len(stock) > 0 {
		found.Add("settings_ignored", c.o.Self, "keys", strings.Join(stock, ", "))
		(*found)[len(*found)-1].Optional = true
	}
}
