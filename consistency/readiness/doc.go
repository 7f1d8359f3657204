// Package readiness decides what a node serves, relays or rejects, and whether it passes its readiness probe.
//
// One table, in states.go, lists the states of a node and the restrictions (each an [Effect]) that they
// place on it. A [Tracker] holds the table's inputs. The other parts of the node report events to it, and
// ask it for the reason of an effect with [Tracker.Check]. The manual's table is generated from the same rows.
// A standalone server has only the drained state. [Tracker.BecomeReady] is the startup of a cluster node.
//
// # Invariants
//
//   - A node can be in several states. It has the effects of all of them, and reports the first reason.
//   - Every request evaluates the table, so a state that restricts serving does no I/O.
//   - A node relays a request only to a node with a higher [Fitness]. A node that was removed, or that has the
//     data of another cluster, never relays.
//   - A starting node passes its probe only if a quorum or a recovery needs that. Otherwise, a rolling update
//     would stop the next voter too early.
//   - [Tracker.JoinCluster] and the Watch methods belong to the construction of the node. All other methods
//     are safe for concurrent use.
package readiness
