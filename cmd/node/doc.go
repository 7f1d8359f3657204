// Package node assembles a Pharos server from its parts. It is the only package that knows all of
// them. [Rehearse] runs the server's own startup checks for preflight. The other commands that need a
// server's settings or data directory are in cmd/internal/offline, and what they share with the server
// is in its sibling packages datadir, databases, peering and pendingreset.
//
// The protocols between the nodes belong to consistency, the services and the packages under internal.
// test/layout rejects peer requests and their handlers here, with the exceptions that it names.
//
// Read startup.go (checks), node.go (construction), run.go (startup and shutdown) and env.go
// (lifecycle hooks) first. The other files are grouped by prefix, by part.
//
// # Parts
//
// [Node] holds each part in a named field and passes each constructor its dependencies. No part
// embeds another part or refers to the Node, and test/layout rejects such embedding. Every part
// receives env, which holds the settings, logger, metrics registry and lifecycle hooks.
//
// The infrastructure parts are built first:
//
//   - storagePart locks the data directory and opens the databases.
//   - dataStore holds a [store.Store] for each database, through which all services write.
//   - clusterPart receives the databases and the embedded store. It connects the membership, Raft, the
//     write barrier, the recovery and the readiness, which are packages under consistency.
//   - [copier.Copier] receives the embedded store, and replicates the embedded database
//     to an external database.
//   - authPart receives the dataStore and the cluster, and holds authentication and the audit log.
//   - tlsPart receives the node's address, and holds the certificate of the client ports.
//
// The feature parts receive the dataStore and the cluster. From each other they receive only
// individual services and functions. In construction order, they are:
//
//   - namingPart: the registry, pushes, health checks and Distro; see namingDeps.
//   - configPart: configs, change sets and approval policies; see configDeps.
//   - dnsPart: managed zones and the DNS server; see dnsDeps.
//   - governancePart: the catalog, config listeners, change requests, rollouts, intentions and
//     availability; see governanceDeps.
//   - rpcPart: the gRPC server; see rpcDeps. It also receives the tlsPart.
//   - alarmPart: alarms and their notifications; see alarmDeps.
//
// Node also builds the services that span several parts (operations*.go), and last the HTTP API
// (http_*.go). The change history, the namespace service and the client list precede the alarmPart,
// which reads them.
//
// The rules that connect services are in their areas. Alarm sources are in service/monitoring/detect,
// and the doctor's checks of this node are in service/monitoring/selfcheck, which nodeFacts supplies
// with the state of the parts. Only preflight creates findings in this package.
//
// # Cycles
//
// A few dependencies are cyclic. Some are functions that resolve their target at call time: the
// registry requests health checks, rollouts read alarms, and the change history notifies open
// consoles. The others are set after construction: the embedded store receives Raft, which is seeded
// from the store's recovery copy; the registry queries the alarm service before it deletes a service;
// and the change history attaches to the stores and to the services that it reads.
//
// # Startup
//
// [New] builds the parts, which register their loops and hooks in env. [Node.Run] opens the HTTP,
// gRPC and DNS ports. A cluster node then starts the peer transport, the membership, Raft and
// env.clusterLoops, in that order. Finally, Run starts env.loops and begins to serve.
//
// A standalone server is ready immediately. A cluster node becomes ready after it has caught up
// with Raft, waited to become a voter, entered the write barrier of its peers, and run env.warmUpHooks;
// see Node.becomeReady. One table, in consistency/readiness, defines what it serves or relays in each
// state.
//
// # Shutdown
//
// Shutdown begins when Run's context is canceled or a loop fails; see run_stop.go. A cluster node may
// first delay it for a proxy. The HTTP ports then close, and the accepted requests get a second to
// complete while every part still runs. Next, env.loops stop, the servers finish their remaining
// requests, and a cluster node runs env.handoverHooks and announces its departure. After that, the
// cluster loops, Raft, the membership and the peer transport stop, in reverse order of startup.
// [Node.Close] runs env.closers in reverse order, and unlocks the data directory last.
//
// # Locks
//
// The parts have no shared mutex. Their fields are set before any request is served, except for the
// current certificate and the last recovery copy error, which are atomic, and
// fields that only one goroutine uses at a time. A file lock on pharos.lock keeps other processes
// out of the data directory.
package node
