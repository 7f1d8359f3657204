// Package service defines the errors and helpers that all services and adapters share. Its errors
// describe failures independently of HTTP and gRPC.
//
// The following map assigns each subpackage to a group and describes it in the user's terms. A
// package may import its own group and the groups listed after its group's colon. The tests in
// test/layout parse this map and enforce the rule.
//
//	base:
//	  auth         users, roles, permissions, tokens and logins
//	  audit        the audit log, and the author of each change
//	  namespace    namespaces and their protection
//	  doctable     records: the shared table for catalog entries, intentions, change requests and more
//	  textfile     parsing of hand-edited files
//	  egress       limits on outbound connections
//	  peers        requests to all nodes
//	  lock         distributed locks
//	  preference   per-user console preferences
//	  slowlog      the slow request log
//	  stray        detection of stray files, and .pharosignore
//	  tracing      request tracing
//	  internal/instanceplan  the instance writes of a dry run
//	  internal/blocking    notice to the transport that a request is about to wait
//	  internal/hashset     a compact hash set for millions of items
//	  internal/historytail new rows of the config history
//	  internal/tables      the interface through which services hold their record tables
//	  internal/overlap     items that several nodes have counted
//	  internal/wallclock   stored times that a wrong clock may have produced
//
//	naming: base
//	  naming       services and instances
//	  push         notifications to subscribers
//	  health       health checks
//	  causes       reasons why an instance is unhealthy
//	  cmdb         labels for IP addresses
//
//	config: base
//	  config       configs, config rollouts, history and change sets
//	  listeners    the listeners of each config
//	  keypaths     config formats: key paths and syntax errors
//	  internal/dubbo       the configs that Dubbo publishes by itself
//	  internal/leftover    the values that Java clients keep after their keys are removed
//	  internal/merge       the three-way merge of config content
//	  internal/properties  the .properties scanner
//	  mask         secret masking
//	  apply        publishing from files: masks, and conflicts with changes made elsewhere
//	  review       change requests and approvals
//	  shared       changes that others make to an external database, and data that it has lost
//
//	dns: base naming
//	  resolve      DNS names for services
//	  zones        managed zones
//	  upstream     forwarding to upstream DNS servers
//
//	cluster: base naming config
//	  ops          cluster members and administrative operations
//	  nodes        node status
//	  agreement    consistency checks between nodes
//
//	governance: base naming config cluster
//	  card         catalog entries
//	  usage        dependencies between services
//	  rules        traffic rules for Sentinel, Dubbo and gateways
//	  rollout      service rollouts, rollout guards, rollout plans and address drains
//	  intention    policies that allow or deny the callers of a service
//	  callers      the callers of a service, including denied ones
//	  sla          availability, objectives and service status
//	  alarm        alarms and their conditions
//	  notify       notifications to receivers
//	  team         teams: a role with its users, permissions and receivers
//	  mcp          the MCP registry
//
//	operations: base naming config dns cluster governance
//	  fleet        clients, by application and address, and their rate limit
//	  doctor       pharos doctor
//	  explain      pharos explain
//	  drain        pharos drain
//	  bundle       the support bundle
//	  backup       backups
//	  timemachine  point-in-time restore of a namespace
//	  transfer     the data that servers exchange
//	  link         pharos migrate and pharos replicate
//
//	views: base naming config dns cluster governance operations
//	  live         the overview, search and live updates
//	  catalog      queries for the console's tables
//	  timeline     change history and undo
//	  bulk         bulk operations
//	  bykey        find and replace, and copying keys between namespaces
//	  fuzzy        fuzzy watches
//	  servicetest  real services for tests
package service
