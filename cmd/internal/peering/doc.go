// Package peering derives from the settings how a node or a command reaches a cluster: the source of
// the member list, the address of this node, and the credentials for the peer port.
package peering
