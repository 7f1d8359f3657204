// Package recovery decides what a cluster node does while it has no leader. It detects that the node's data
// belongs to another cluster, serves the recovery copy from an empty node, and rebuilds a cluster that has
// lost its quorum. Package recoverycopy has the protocol of the copy, and package readiness decides what the
// node serves meanwhile.
//
// A cluster on an external database that has lost most of its disks is rebuilt in three steps:
//
//  1. The survivors, which still have their disks, find that a replacement node responds for each
//     missing voter. They stop sending the heartbeat that marks the recovery copy as in use.
//  2. If no other node sends a heartbeat either, the newest survivor updates the recovery copy and
//     raises its epoch. This fences the old cluster.
//  3. Each node of the old cluster finds that it is fenced, sets its data aside, and restarts. The
//     empty nodes then bootstrap from the copy, as they do after the loss of all disks.
//
// # Invariants
//
//   - With embedded storage, a node only diagnoses. Recovery is the operator's decision.
//   - A node retires its cluster, or declares its data foreign, only after consecutive diagnoses agree.
//   - A node without a leader marks the copy as in use until it has proof that the quorum is lost.
//   - A node whose data is foreign does not flush it to the copy.
//   - The copy vouches for a node's approval policies only while there is no leader, and the proof expires.
package recovery
