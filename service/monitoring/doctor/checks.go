package doctor

// checks has the ID, severity, text, fix and description of each check that is not an alarm. A row
// with only an ID takes the rest from its silent condition in package alarm.
// ui/src/pages/cluster/doctor.zh.ts translates the checks that a server reports.
//
//nolint:gochecknoglobals // read-only table
var checks = [...]Check{
	// Preflight checks, which run before the server starts.
	{
		"settings_invalid", Bad, "The server cannot start with these settings: {error}.",
		"Correct the setting. `pharos settings` shows the value and source of each setting.",
		"A setting is invalid, or a required setting is missing.",
	},
	{
		"port_taken", Bad, "Cannot listen on the {use} port {port}: {error}.",
		"Find the process that uses the port with `ss -lntup sport = :{port}` and stop it, or change --port or --bind. The gRPC port is always 1000 above --port, and the peer port is 1000 below.",
		"The server cannot listen on its HTTP, gRPC, peer or DNS port.",
	},
	{
		"data_in_use", Bad, "The data directory {dir} is in use by {holder}.",
		"If this server is already running, check it with `pharos doctor` instead. Otherwise give each server its own --data directory.",
		"Another process has locked the data directory.",
	},
	{
		"nacos_naming_data", Bad, "The server would start without the data that Nacos stores outside its database: {found}.",
		"To keep the data, run Nacos, start Pharos in another directory, copy the services and persistent instances with `pharos migrate --from`, " +
			"and set the overrides of ephemeral instances again. To continue without the data, stop Nacos and move {dirs} aside.",
		"Before the first startup, a Nacos directory contains persistent instances, instance overrides or service settings.",
	},
	{
		"database_damaged", Bad, "{file} is damaged.",
		"Move the data directory aside. A cluster node then copies the data from the other nodes. Restore a standalone server from a backup with `pharos storage restore`.",
		"The embedded database file is malformed or does not match its checksums.",
	},

	// Checks of the links and differences between nodes.
	{
		"member_name", Bad, "This node's host name cannot be resolved from {from}.",
		"Correct the member list, or add the host name to DNS or /etc/hosts on every node.",
		"A host name in the member list does not resolve.",
	},
	{
		"ports_overlap", Bad, "This node and {other} both need port {port}.",
		"List only HTTP ports in the member list. Each node also uses the ports 1000 above and 1000 below its HTTP port, so HTTP ports on the same machine must not differ by 1000 or 2000.",
		"Two nodes on the same machine need the same port.",
	},
	{
		"address_loopback", Warn, "This node has a loopback address, which {other} cannot reach from another machine.",
		"Set nacos.inetutils.ip-address to an address that all nodes can reach, and use the same address in the member list.",
		"The member list mixes loopback addresses with other addresses.",
	},
	{
		"secret_mismatch", Bad, "This node and {from} cannot authenticate each other.",
		"Give all nodes the same pharos.cluster.secret, or valid certificates from the same certificate authority (CA). Restart each node that you change. To change the secret without an outage, also set pharos.cluster.old-secret to the value that the serving nodes use.",
		"Two nodes have different cluster secrets, or do not trust each other's certificates.",
	},
	{
		"rotation_incomplete", Warn, "A secret is being rotated, but these nodes lack the new value or have not confirmed it: {nodes}.",
		"Restart them one at a time with the same new and old values as this node. Remove a node that no longer exists with `pharos cluster remove`. Keep the old value until then.",
		"A node has the old value of a secret, and some member is down, runs an earlier release or lacks the new value.",
	},
	{
		"old_secret_accepted", Warn, "This node still accepts the old secret in {keys}.",
		"After {time}, remove {keys} and restart the nodes one at a time. Until then, SDKs can have login tokens that need the old value.",
		"All nodes have the new value of a secret, and a node still has the old value.",
	},
	{
		"cluster_trusts_database", Note, "The cluster has no secret, so its nodes authenticate each other through the external database. Anyone who can write to that database can join.",
		"Make sure that only the nodes can write to the database, and that login tokens outlive the nodes, which needs volumes or a token secret with the content of `secrets/token.key`. Alternatively, add pharos.cluster.secret with pharos.cluster.old-secret=none, and restart the nodes one at a time.",
		"The nodes publish their public keys in the external database, because no cluster secret or certificate is set.",
	},
	{
		"node_key_unpublished", Warn, "This node cannot publish its key in the external database, so new nodes cannot connect to it: {error}.",
		"Make the database available, and let the database user write to it. Alternatively, add pharos.cluster.secret with pharos.cluster.old-secret=none, and restart the nodes one at a time.",
		"A node of a cluster without a secret cannot write to the external database.",
	},
	{
		"cluster_closed", Note, "This cluster of one node has no secret, so no other node can join.",
		"Before you add a node, set pharos.cluster.secret and restart this node.",
		"A single node uses embedded storage, and has no cluster secret or certificate.",
	},
	{
		"peer_port_closed", Bad, "This node's HTTP port is open, but {from} cannot connect to its peer port {port}.",
		"Open TCP port {port} between the nodes, and check that this node was started with --mode cluster.",
		"A node's HTTP port accepts connections, but its peer port does not.",
	},
	{
		"node_hangs", Bad, "This node accepts connections on port {port}, but does not respond to {from}.",
		"Check whether the process is suspended, swapping or short of CPU. Restart the node if it stays unresponsive.",
		"A node accepts connections, but does not respond within 3 seconds.",
	},
	{
		"node_down", Bad, "This node is unreachable from {from}.",
		"Start the node. If it does not start, run `pharos preflight` on its machine. If the node is permanently gone, remove it with `pharos cluster remove`.",
		"No other node can connect to a node.",
	},
	{
		"link_broken", Bad, "This node is running, but {from} cannot reach it directly.",
		"Check the routes and firewalls between these nodes for TCP port {port}, in both directions.",
		"A node is running, but some nodes cannot connect to it directly.",
	},
	{
		"grpc_port_closed", Bad, "This node's gRPC port {port} is unreachable from {from}. Nacos SDKs 2.0 and later require it.",
		"Open TCP port {port} in the node's firewall. SDKs connect to the HTTP port plus 1000.",
		"A node responds on its peer port, but other nodes cannot connect to its gRPC port.",
	},
	{
		"no_quorum", Bad, "The cluster has no leader, so it rejects durable writes. {up} of {all} voting nodes are reachable and have their Raft log.",
		"Resolve the other alarms, and start any stopped nodes with their data directories. On an external database, a cluster that has lost its disks rebuilds itself once all nodes are running and the replaced nodes have stopped. " +
			"Otherwise, only if half or more of the nodes have permanently lost their data, stop the remaining nodes and run `pharos recover`.",
		"No node can confirm with a quorum that its data is current.",
	},
	{ID: "no_reserve"},
	{
		"even_voters", Note, "The cluster has an even number of voting nodes ({all}). It would tolerate as many failures with one node fewer.",
		"Run three or five voting nodes. Start any additional nodes with pharos.cluster.learner=true.",
		"The cluster has an even number of voting nodes.",
	},
	{
		"versions_differ", Warn, "The nodes run different versions: {groups}.",
		"Finish the upgrade, one node at a time. Until then, the cluster rejects writes that the older version does not support.",
		"The nodes run different Pharos versions.",
	},
	{
		"settings_differ", Bad, "The setting {key} differs between nodes: {groups}.",
		"Set {key} to the same value on all nodes, and restart each node that you change. Changing a node's token secret invalidates the login tokens that it has issued, so restart the clients that are then denied.",
		"The nodes disagree on the context path, function mode, storage type, authentication, token signing key or config encryption key. The values are never shown.",
	},
	{
		"node_silent", Warn, "This node is running, but did not return its own report.",
		"Run `pharos doctor --server {node}`.",
		"A node responds to probes, but does not return the results of its own checks.",
	},

	// Checks that each node runs on itself.
	{
		"data_unwritable", Bad, "The data directory {dir} is not writable: {error}.",
		"Free up disk space, mount the volume read-write, and make the server's user the owner of the directory. Or choose another directory with --data.",
		"The node cannot create a file in its data directory.",
	},
	{
		"network_disk", Warn, "The data directory is on a network file system ({type}), where file locks are unreliable.",
		"Stop the server, and move the data directory to a local disk or a block volume.",
		"The data directory is on a network file system.",
	},
	{
		"backups_foreign", Warn, "{target} contains {count} scheduled backups that were not taken from this server's current data. Pharos does not delete them automatically.",
		"If this server has lost its data, restore the latest of these backups with `pharos storage restore`. Otherwise delete them with `pharos backup delete`.",
		"The backup target contains scheduled backups of other data, for example from before a restore or the loss of the data directory.",
	},
	{
		"rows_left_behind", Warn, "The embedded database contains {configs} configs and {users} users, which are not served because the server uses an external database.",
		"To copy them to the external database, stop the server and run `pharos storage migrate` with the same settings. In a cluster, run it on one node only. " +
			"To serve them from the embedded database again, remove the database platform from the settings and set `EMBEDDED_STORAGE=embedded`.",
		"The server uses an external database, but the embedded database still contains configs or users.",
	},
	{
		"copy_failing", Warn, "Approval policies, intentions, receivers, DNS zones and persistent instances are not being copied to the external database, so losing the data directory would lose them: {error}.",
		"Allow the database user to create and write the tables pharos_copy and pharos_copy_rows, then restart the server. Until then, keep the data directory on a persistent volume and take backups.",
		"Pharos cannot write the recovery copy that it stores in the external database.",
	},
	{
		"clone_held", Warn, "The external database is a clone of another server's. This server sends no notifications, and neither serves nor probes the persistent instances that it inherited.",
		"If this server replaces the original, end the hold; see `pharos help database take-over`. On a staging server, leave the hold in place, or first delete the inherited receivers and instances.",
		"The server loaded a recovery copy that was written with another database address or name, and by other members.",
	},
	{
		"copy_foreign", Warn, "The recovery copy in the external database belongs to another server, or is newer than this server's data. This server's approval policies, intentions, receivers, DNS zones and persistent instances are not being copied.",
		"Keep the data directory on a persistent volume. If the other server is gone, choose which data to keep. To use the recovery copy, stop the nodes, move their data directories aside and start them again. To replace it with this server's data, see `pharos help database take-over`.",
		"The recovery copy in the external database belongs to another server or is newer than this server's data, so Pharos does not overwrite it.",
	},
	{
		"other_writer", Note, "Another server writes to this database, most recently at {time}. It changed these configs: {configs}.",
		"If that server is Nacos, publish only through Nacos until its last client has moved, because a standalone Nacos server never sees the changes that Pharos makes. The two servers do not share instances unless `pharos migrate --follow` runs. Otherwise stop the other server, or give it its own database.",
		"In the last 24 hours, the config history gained a row that no node wrote. All nodes must be reachable, and must have been running since that change.",
	},
	{
		"layout_mistaken", Warn, "An earlier Pharos release mistook this Nacos 2 database for a Nacos 3 database. Pharos serves copies of the configs from the tenant 'public', and misses changes that Nacos 2 makes to the originals.",
		"Restart all nodes at the same time with pharos.db.layout=2. The original rows, under the empty tenant, also contain everything published since. If Nacos 3 did use this database, set pharos.db.layout=3 instead.",
		"A Nacos 2 database is being used with the Nacos 3 layout.",
	},
	{
		"rows_hidden", Warn, "These configs are stored under the tenant '{tenant}', which is not served, and differ from the configs in the public namespace: {configs}.",
		"In the table config_info, compare their rows under the tenants '' and 'public'. Publish the correct content and delete the unused rows. If Pharos serves the wrong tenant, set pharos.db.layout.",
		"Nacos 2 stores the public namespace under the empty tenant, and Nacos 3 under `public`. Pharos serves only one of these tenants, and the database has different configs under the other.",
	},
	{
		"rows_unserved", Warn, "These rows of the table config_info are not served, because they have no data ID or group, or because another row has the same name: id {ids}.",
		"Compare each row with the served config. Publish any content that you still need, and delete the row by its id.",
		"The table config_info has rows that no client can read. They have no data ID or group, or they repeat the name of another row.",
	},
	{
		"history_unindexed", Note, "The config history is large, and its table lacks indexes. The lists of a namespace's changes and deleted configs therefore need several requests to find older entries.",
		"Add the indexes, which requires no restart: {statements}",
		"`his_config_info` has more than 10,000 rows, and lacks [indexes that Pharos creates in a new table](databases.md#large-histories).",
	},
	{
		"names_ignore_case", Note, "The collation of these database tables ignores case: {tables}. Pharos rejects a new config or namespace whose name differs from an existing one only in case or accents.",
		"If you need such names, run ALTER TABLE … CONVERT TO CHARACTER SET utf8mb4 COLLATE utf8mb4_bin on these tables, and restart the nodes.",
		"The tables of configs or namespaces have a case-insensitive collation, so they cannot store both `app.yaml` and `App.yaml`.",
	},
	{
		"zone_kept", Warn, "Pharos still reads database timestamps in the time zone {zone}, but Nacos would use {former} with these settings. Config history written by Nacos shows the wrong times.",
		"Add serverTimezone to db.url on all nodes. Use {former} if the history written by Nacos matters more, or {zone} otherwise.",
		"`-Duser.timezone` or `TIME_ZONE` names a different time zone than the one Pharos has been using for this database.",
	},
	{
		"history_ahead", Warn, "The latest change in the config history is dated {offset} in the future, so a point-in-time restore would select the wrong versions.",
		"Add the time zone that Nacos used to db.url, such as serverTimezone=Asia/Shanghai for the Nacos container image. Also check the clocks.",
		"The config history of an external database contains a timestamp in the future, usually because of a wrong time zone.",
	},
	{
		"former_nacos", Warn, "Pharos behaves differently than Nacos would with this setup: {sign}.",
		"To resolve the difference, {cure}.",
		"Settings or files left by a Nacos installation would make Nacos behave differently than Pharos does.",
	},
	{
		"settings_ambiguous", Note, "Pharos may read these settings differently than Nacos did: {sign}.",
		"To decide, {cure}.",
		"The settings fit several Nacos versions that authenticate differently.",
	},
	{ID: "public_secret"},
	{
		"nacos_ai_data", Note, "The database holds data of the Nacos AI registry (rows of ai_resource: {resources}; configs of agents: {configs}). Pharos serves only MCP servers, so AI clients cannot use this data.",
		"Keep a Nacos server for the clients of agents, prompts and skills. Pharos retains the rows, and serves the configs as ordinary configs.",
		"The database holds skills, prompts or agents from Nacos 3.",
	},
	{
		"nacos_istio", Note, "{key} enables the Istio integration of Nacos, which Pharos does not have. Istio receives no services from Pharos.",
		"Keep a Nacos server for Istio, or describe the services with ServiceEntry resources that use Pharos DNS. Then remove the setting.",
		"The Istio (MCP and xDS) server of Nacos is enabled.",
	},
	{
		"nacos_kubernetes_sync", Note, "{key} enables the Kubernetes sync of Nacos. The setting has no effect, because Pharos syncs Kubernetes Services through its agent.",
		"Set the chart value sync.enabled, or add a kubernetes section to the file of `pharos agent`. Label the Services with pharos.sync=true. Then remove the setting.",
		"The Kubernetes sync of Nacos is enabled.",
	},
	{
		"nacos_control_plugin", Note, "{key} enables the control plugin of Nacos. Pharos does not apply its request and connection rules.",
		"Set pharos.rate-limit.requests to limit the requests of each client, and pharos.limits.connections to limit connections. Then remove the setting.",
		"The control (TPS) plugin of Nacos is enabled.",
	},
	{
		"nacos_webhook_plugin", Note, "{key} enables the webhook plugin of Nacos. Pharos does not call its URL when a config changes.",
		"Under Alarms › Receivers in the console, create a webhook receiver that subscribes to config changes. Then remove the setting.",
		"The webhook plugin of Nacos is enabled.",
	},
	{
		"certificate_invalid", Bad, "The certificate {file} has expired or is not yet valid. It is valid from {from} until {until}.",
		"Renew the certificate, and check the clock. Pharos reloads the certificate it presents to clients within 10 seconds. Replacing the certificate used between nodes requires a restart.",
		"A certificate in use has expired or is not yet valid.",
	},
	{
		"certificate_files", Bad, "The certificate {file} cannot be loaded, so the next startup will fail: {error}.",
		"Install the certificate and its matching private key as PEM files that the server's user can read.",
		"A certificate or key file is missing, unreadable or invalid, or the two do not match.",
	},
	{
		"grpc_plaintext", Warn, "TLS is enabled, but the gRPC port {port} still accepts plaintext connections. SDKs send tokens and configs unencrypted by default, even with an https:// address.",
		"Enable gRPC TLS in every client (Java: -Dnacos.remote.client.rpc.tls.enable=true), then set nacos.remote.server.rpc.tls.compatibility=false and restart the node.",
		"TLS is enabled, but the gRPC port also accepts plaintext connections, because the compatibility setting is `true` or only a Nacos setting enables TLS.",
	},
	{
		"open_files", Warn, "The server's open file limit is only {limit}, and each client connection uses one file descriptor.",
		"Set LimitNOFILE=65536 in the systemd unit, or run `ulimit -n 65536`, then restart the server.",
		"The open file limit is below 4,096.",
	},
	{
		"not_ready", Bad, "This node is not ready: {error}.",
		"Resolve this cause and the other alarms. If the node is still not ready, check its log.",
		"A node fails its readiness probe.",
	},
	{
		"node_behind", Warn, "The cluster has a leader, but this node cannot catch up with it.",
		"Check the node's disk speed and its network connection to the leader.",
		"A node cannot confirm that it has applied all durable writes, although other nodes can.",
	},
	{
		"settings_ignored", Note, "These settings have no effect: {keys}.",
		"Settings that only Nacos uses can stay or be removed. Correct any misspelled name. `pharos settings` shows the settings in effect.",
		"A setting is unknown or has no effect in Pharos. The keys of the stock Nacos settings files get a separate, optional note.",
	},
	{
		"debug_log", Note, "Debug logging is enabled.",
		"Set pharos.log.level=info.",
		"The log level is `debug`.",
	},

	// Checks of access control, server switches and clients.
	{ID: "no_admin"},
	{
		"public_password", Warn, "An administrator or the user nacos has the public default password, so that user has no permissions, and its tokens are invalid.",
		"Applications that send this password are anonymous, so give them accounts with `pharos app create`. Then delete the user with `pharos user delete`, or change the password with `pharos user password NAME`, which restores the user's roles and named tokens. The server log names the user.",
		"A holder of `ROLE_ADMIN` or the user `nacos` has the password `nacos`.",
	},
	{
		"default_password", Bad, "A user can log in with the default password of Nacos.",
		"Change the password with `pharos user password NAME`, or under Access › Users in the console. Applications that use the old password lose access, so first give them accounts with `pharos app create`. The server log names the user.",
		"Any other user has the password `nacos`.",
	},
	{
		"audit_log_has_passwords", Bad, "An earlier release wrote passwords to the audit log in plain text: {files}.",
		"Change the passwords of the users and health checks that these files name. Then stop the node, and delete the files and any copies of them.",
		"Audit log files contain passwords in plain text.",
	},
	{
		"audit_log_unchecked", Note, "The audit log was not fully checked for passwords: {error}.",
		"Run `pharos doctor` again. If the error remains, check that the server can read the audit log files.",
		"The search for passwords in the audit log failed or timed out. The next run continues with the remaining files.",
	},
	{
		"applications_govern", Note, "These accounts register instances, but can also call the service admin API, which bypasses intentions: {users}.",
		"Use `pharos user grant` to give application accounts permissions on discovery/NAME, then revoke naming/NAME, * or the administrator role. Wait until you retire Nacos, which does not recognize discovery/NAME.",
		"An account has registered an instance since the node started, and also has write permission to manage that service.",
	},
	{
		"admin_password_held", Note, "These applications recently logged in with an administrator's password: {programs}.",
		"Give each application an account with `pharos app create`, and deploy its password. Then change the administrator's password.",
		"An application sent an administrator's current password within the last day.",
	},
	{
		"accounts_unmarked", Warn, "The login policy can lock, expire or reject these accounts, which SDKs or scripts use: {users}.",
		"Mark each account with `pharos login-policy set --applications NAME` or `--people NAME`.",
		"Lockout, password expiry or `--reject-passwords` is on, and an SDK or a script has used an unmarked account within 35 days.",
	},
	{
		"permission_never_matches", Note, "These permissions can never match a request: {permissions}.",
		"`pharos user permissions` and `pharos token list` show why. Grant the corrected permission or create a new token, then revoke the old one.",
		"A role or an unexpired token has a permission that can never match, for example because of a typo.",
	},
	{ID: "access_denied"},
	{
		"permission_missing", Note, "These clients log in, but would be denied if authentication were enforced: {clients}.",
		"Grant the permissions that `pharos client list --denied` shows. For a token, create a new one that has them.",
		"Authentication is not enforced, and a client's account or token lacks a permission that the client uses.",
	},
	{ID: "auth_open"},
	{
		"management_open", Note, "The console and the admin API do not require authentication.",
		"Set nacos.core.auth.admin.enabled=true and nacos.core.auth.console.enabled=true. Clients are not affected.",
		"Authentication is disabled for clients, the console and the admin API.",
	},
	{
		"admin_api_open", Warn, "Anyone can read and change configs and services through the admin API without authentication.",
		"Give each script that calls the admin API an account or a token, then remove nacos.core.auth.admin.enabled=false.",
		"Authentication is disabled for the admin API, although it is enabled elsewhere.",
	},
	{
		"console_open", Warn, "Anyone can read and change configs and services in the console without logging in.",
		"Remove nacos.core.auth.console.enabled=false.",
		"Authentication is disabled for the console, although it is enabled elsewhere.",
	},
	{
		"switch_off", Warn, "The switch {name} is turned off.",
		"Turn it on under Cluster › Switches in the console.",
		"The switch `pushEnabled`, `healthCheckEnabled` or `distroEnabled` is off.",
	},
	{
		"status_overridden", Bad, "The server status is overridden to {status}, so service discovery requests are rejected.",
		"Clear overriddenServerStatus under Cluster › Switches in the console.",
		"The switch `overriddenServerStatus` is set to a status other than `UP`.",
	},
	{
		"old_clients", Note, "These clients use the deprecated Nacos 1.x protocols: {clients}.",
		"Upgrade their SDKs to 2.x or 3.x. Pharos continues to serve these clients in the meantime.",
		"SDKs subscribe to services over UDP, or listen to configs with long polling.",
	},
	{
		"ai_clients", Note, "These clients use parts of the Nacos 3 AI registry that Pharos does not have: {clients}.",
		"Keep a Nacos 3 server for these clients. They may keep running even though their agents are not registered.",
		"In the last 24 hours, a client sent an unsupported AI request, such as for an agent, a prompt or a skill.",
	},
	{
		"unsupported_requests", Note, "These clients sent requests that Pharos does not support: {requests}.",
		"Check whether each client works without its request. If not, correct the path, or keep a Nacos server for that client.",
		"In the last 24 hours, a client called an unknown or unsupported endpoint under `/v1`, `/v2` or `/v3`, or sent an unknown gRPC request type.",
	},
	{
		"reference_not_found", Warn, "The {holder} refers to the {target}, which matches nothing.",
		"Correct or remove the reference; otherwise notifications or approvals can be missed. `pharos namespace list` shows the namespace IDs.",
		"A receiver or an approval policy names a namespace, team or approver that does not exist.",
	},
	{
		"reference_unused", Note, "The {holder} refers to the {target}, which matches nothing.",
		"Correct or remove the reference, unless its target will be created later. `pharos namespace list` shows the namespace IDs.",
		"A silence, team, token or catalog entry names a namespace, user, service or config that does not exist.",
	},
	{
		"deprecated_service", Warn, "The service {service} is deprecated or retired, but was called in the last 7 days by {clients}.",
		"Migrate the callers to the successor named in the service's catalog entry.",
		"A service was looked up in the last 7 days, although its catalog entry marks it as deprecated or retired.",
	},
	{
		"rollout_forgotten", Warn, "The rollouts of these configs have not changed for 7 days: {configs}.",
		"Promote or roll back each rollout, because its clients do not receive changes to the current version. `pharos rollout list -A` lists the rollouts.",
		"A config rollout has had the same content and clients for 7 days.",
	},

	// Production readiness. A development server does not need these, so they are notes.
	{
		"single_node", Note, "Pharos runs on a single node, so clients cannot reach it while that node is down.",
		"For high availability, run three nodes. Start each node with --mode cluster and the member list.",
		"Pharos runs on a single node.",
	},
	{
		"no_backups", Note, "No backups are scheduled on {nodes}.",
		"Set pharos.backup.interval, for example to 6h, and set pharos.backup.target to an S3 bucket or a directory on another disk.",
		"A node has no backup schedule.",
	},
	{
		"backups_beside_data", Note, "Scheduled backups are stored in the data directory, so they would be lost with it.",
		"Set pharos.backup.target to an S3 bucket or a directory on another disk.",
		"The backup target is inside the data directory.",
	},
	{
		"no_receiver", Note, "No alarm receiver is configured, so alarms send no notifications.",
		"Add a receiver under Alarms › Receivers in the console, then send a test notification.",
		"No receiver is configured for alarms.",
	},
}
