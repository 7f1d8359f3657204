// Package service has the errors and helpers that all services and adapters share. Its errors
// describe failures independently of HTTP and gRPC.
//
// The packages below it form the groups of this map. A package may import its own group and those
// that the group stands on; test/layout holds the imports to that. Beside each package is what a
// user calls it.
//
//	base:
//	  auth         users, roles, permissions, tokens and logins
//	  audit        the audit log, and who makes a change
//	  namespace    namespaces and their protection
//	  doctable     records: the table under cards, intentions, drafts and the like
//	  textfile     reading the files that people write
//	  egress       what the server may dial
//	  peers        asking all nodes
//	  lock         distributed locks
//	  preference   a user's settings of the console
//	  slowlog      the log of slow requests
//	  stray        stray files, and .pharosignore
//	  tracing      traces
//
//	naming: base
//	  naming       services and instances
//	  push         notifying subscribers
//	  health       health checks
//	  causes       why an instance is unhealthy
//	  cmdb         labels of addresses
//
//	config: base
//	  config       configs, gray releases, history and change sets
//	  listeners    who listens to a config
//	  keypaths     the formats of configs: their keys and their faults
//	  internal     merge: the three-way merge of config content
//	  mask         hiding secrets
//	  review       drafts and approvals
//	  shared       several servers on one database
//
//	dns: base naming
//	  resolve      the names of services
//	  zones        managed zones
//	  upstream     forwarding
//
//	cluster: base naming config
//	  ops          members, and what an operator asks of them
//	  nodes        the state of each node
//	  agreement    whether the nodes have the same data
//
//	governance: base naming config cluster
//	  card         service cards, the console's Catalogue
//	  usage        dependencies: who calls whom
//	  rules        traffic rules of Sentinel, Dubbo and gateways
//	  rollout      splits and traffic plans
//	  intention    who may call a service
//	  callers      who calls a service, and who of them is denied
//	  sla          availability, objectives, and the state of a service
//	  alarm        conditions and alarms
//	  notify       messages to receivers
//	  team         teams: a role with its users, rights and receivers
//	  servicedoc   deprecated: see doctable
//
//	operations: base naming config dns cluster governance
//	  doctor       pharos doctor
//	  explain      pharos explain
//	  drain        pharos drain
//	  bundle       the support bundle
//	  backup       backups
//	  timemachine  restoring a namespace
//	  transfer     what servers exchange
//	  link         pharos migrate and pharos replicate
//
//	views: base naming config dns cluster governance operations
//	  live         the overview, search and the live feed
//	  catalog      the queries of the console's tables
//	  fleet        clients, by application and address
//	  timeline     changes, and undoing them
//	  bulk         acts on many things at once
//	  bykey        find and replace, and copying keys between namespaces
//	  fuzzy        fuzzy watches
//	  console      deprecated: see live
//	  servicetest  real services for tests
package service
