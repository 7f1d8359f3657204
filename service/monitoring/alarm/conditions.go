package alarm

import "time"

// restartGracePeriod is long enough for a node to restart without firing an alarm.
const restartGracePeriod = 2 * time.Minute

//nolint:gochecknoglobals // read-only table
var conditionTable = append([]Condition{
	{
		ID: NoLeader, Severity: Bad, For: time.Minute, Outage: true, doctorChecks: "no_quorum",
		Title: Words{"No leader", "没有 Leader"},
		Text:  Words{"The cluster has no leader", "集群没有 Leader"},
		Cure: Words{
			"Restore a quorum by bringing more than half of the nodes back online. Durable writes fail until then. `pharos doctor` shows which nodes are unreachable.",
			"恢复过半数节点以形成多数派，在此之前持久化写入都会失败。运行 `pharos doctor` 可查看哪些节点不可达。",
		},
		Meaning: "No node knows of a leader, so the cluster rejects durable writes.",
	},
	{
		ID: "disk_stalled", Severity: Bad, Outage: true,
		Title: Words{"Disk stalled", "磁盘无响应"},
		Text:  Words{"Writes to the data directory {dir} are not completing in time", "对数据目录 {dir} 的写入无法及时完成"},
		Cure: Words{
			"Check the volume and the kernel log (`dmesg`). The node recovers without a restart when its disk does.",
			"检查存储卷和内核日志（`dmesg`）。磁盘恢复后节点会自动恢复，无需重启。",
		},
		Meaning:   "A node's disk hangs or is extremely slow, so the node rejects durable writes.",
		Threshold: "A write that takes more than 7 seconds.",
	},
	{
		ID: DatabaseDown, Severity: Bad, For: 30 * time.Second, Outage: true,
		Title: Words{"Database unavailable", "数据库不可用"},
		Text:  Words{"The database {host} accepts no writes: {error}", "数据库 {host} 无法写入：{error}"},
		Cure: Words{
			"Start the primary database or promote a replica, and keep only one host writable. If it is running, check db.url, db.user and db.password. Pharos reconnects automatically.",
			"启动主库或提升一个从库，并确保只有一台主机可写。如果它已在运行，请检查 db.url、db.user 和 db.password。Pharos 会自动重连。",
		},
		Meaning: "No host of the external database accepts a node's writes. A stopped standby or a busy connection pool does not count. If several nodes are affected, they share one alarm, whose subject is `database`.",
	},
	{
		ID: ServiceDown, Severity: Bad, For: 10 * time.Second, Outage: true,
		Title: Words{"Service down", "服务不可用"},
		Text:  Words{"{name} has no serving instance{because}", "{name} 没有可用实例{because}"},
		Cure: Words{
			"Start or enable an instance. `pharos explain instance {serviceArgs}` shows why callers get no instance. If the service is no longer needed, see `pharos help service delete`.",
			"启动或上线一个实例。运行 `pharos explain instance {serviceArgs}` 可查看调用方拿不到实例的原因。如果不再需要该服务，请参阅 `pharos help service delete`。",
		},
		Meaning: "A service that used to serve has no instance that is healthy, enabled and has a weight above 0. The alarm keeps firing after Pharos cleans up the empty service. It ends without a notification when you delete the service or its namespace, or set the lifecycle stage in its catalog entry to retired or planned. It also ends after one day if the service has no instances and no objective of its own. A trial raises no alarm: a service without a subscriber or an objective, whose instances all registered over HTTP and expired without any heartbeat. A trial is listed as empty while its instances expire. Every node must be reachable to confirm a trial.",
	},
	{
		ID: StaleResponses, Severity: Bad, For: 20 * time.Second,
		Title: Words{"Serving stale data", "正在提供旧数据"},
		Text: Words{
			"This node has not applied the latest changes and cannot relay requests, so it may serve old data and accept revoked credentials",
			"该节点尚未应用最新的变更，也无法转发请求，因此可能返回旧数据并接受已吊销的凭据",
		},
		Cure: Words{
			"Check the node's connection to the other nodes, its disk and the database; `pharos doctor` helps find the cause. The node catches up without a restart once the cause is fixed.",
			"检查该节点与其他节点的连接、它的磁盘以及数据库，可用 `pharos doctor` 查找原因。原因排除后节点会自动追上，无需重启。",
		},
		Meaning:   "A node that is [behind](cluster-behavior.md#a-node-that-is-behind) serves HTTP, gRPC or DNS requests from its own data, because no healthier node is available. The metric `pharos_stale_responses_total` counts these requests. A node that relays its requests raises no alarm. Neither does a partitioned node that knows of no missing change.",
		Threshold: "A request in the last 15 seconds, served after the node had been behind for 2 seconds.",
	},
	{
		ID: "backup_failing", Severity: Bad,
		Title: Words{"Backup failed", "备份失败"},
		Text:  Words{"The last scheduled backup to {target} failed: {error}", "最近一次到 {target} 的定时备份失败：{error}"},
		Cure: Words{
			"Check the free space, permissions and credentials of `pharos.backup.target`, then test it with `pharos backup create`. Pharos retries within 15 minutes.",
			"检查 `pharos.backup.target` 的剩余空间、权限和凭据，然后用 `pharos backup create` 验证。Pharos 会在 15 分钟内重试。",
		},
		Meaning: "The last scheduled backup failed.",
	},
	{
		ID: "configs_vanished", Severity: Bad,
		Title: Words{"Data vanished from the database", "数据从数据库中消失"},
		Text: Words{
			"The database is incomplete, so the missing data is served from the local copy until {until}. Missing {missing}",
			"数据库不完整，缺失的数据由本地副本继续提供，直到 {until}。缺失的{missing}",
		},
		Cure: Words{
			"If a dump is loading, wait for it. Otherwise, write the data back; preview that with `pharos database write-back --dry-run`. If the deletion was intended, accept it; preview that with `pharos database accept --dry-run`.",
			"如果正在导入备份，请等待导入完成。否则请将数据写回，预览命令为 `pharos database write-back --dry-run`。如果是有意删除，请接受删除，预览命令为 `pharos database accept --dry-run`。",
		},
		Meaning:   "Configs, accounts or namespaces vanished from the external database without history. Pharos serves them for `pharos.db.hold-time`, and then deletes the configs, which can still be restored.",
		Threshold: "10 configs, or all configs together with the history.",
	},
	{
		ID: "changes_lost", Severity: Bad,
		Title: Words{"Database lost changes", "数据库丢失变更"},
		Text:  Words{"The database went backward and lost the last change of these configs ({count}): {configs}", "数据库发生回退，{count} 个配置的最近一次变更已丢失：{configs}"},
		Cure: Words{
			"List the configs with `pharos database missing`. To recover a lost change, undo its reversal by the user (SQL) under Changes, or with `pharos changes undo`. Repeat recent changes to rollouts, namespaces, users, passwords and permissions, which are not listed. If the restore was intended, dismiss this alarm; preview that with `pharos database dismiss --dry-run`.",
			"用 `pharos database missing` 列出这些配置。要找回丢失的变更，请在“变更”页面或用 `pharos changes undo` 撤销用户 (SQL) 的回退操作。灰度、命名空间、用户、密码和权限的变更不会列出，请重新执行近期的此类变更。如果这是有意的恢复，请忽略此告警，预览命令为 `pharos database dismiss --dry-run`。",
		},
		Meaning: "A restore or a failover of the external database undid config changes in the last 24 hours, and they have been neither repeated nor dismissed.",
	},
	{
		ID: "copy_unheld", Severity: Bad, For: 30 * time.Second,
		Title: Words{"Recovery copy has no holder", "恢复副本没有持有者"},
		Text: Words{
			"No server updates the recovery copy, and this server's own data is not in it",
			"没有服务器在更新恢复副本，本服务器自己的数据也不在副本中",
		},
		Cure: Words{
			"Start the server that held the copy. If it is gone for good, make this server the holder; see `pharos help database take-over`.",
			"请启动原先持有副本的服务器。如果它已永久下线，请让本服务器成为持有者，参阅 `pharos help database take-over`。",
		},
		Meaning: "An independent server runs, and the holder of the recovery copy has stopped. A replacement with an empty disk would load the former holder's tokens, approval policies and persistent instances.",
	},
	{
		ID: "change_set_stuck", Severity: Bad, For: time.Minute,
		Title: Words{"Change set stuck", "变更集未完成"},
		Text:  Words{"A change set in the namespace {name} was accepted but is not complete: {error}", "命名空间 {name} 中有一个变更集已被接受但尚未完成：{error}"},
		Cure: Words{
			"If an encryption key is missing, add it to `pharos.config.encryption.old-keys` on every node and restart the nodes. Otherwise check the database and the leader's log. The change set completes automatically once the cause is fixed.",
			"如果缺少加密密钥，请在每个节点上将其加入 `pharos.config.encryption.old-keys` 并重启节点。否则请检查数据库和 Leader 的日志。原因排除后，变更集会自动完成。",
		},
		Meaning: "Pharos accepted a change set but cannot complete it, for example because the database is down or an encryption key is missing.",
	},
	{
		ID: ReceiverFailing, Severity: Bad, For: time.Minute,
		Title:   Words{"Receiver failing", "告警通知失败"},
		Text:    Words{"The last notification to the receiver {name} failed: {error}", "发往接收方 {name} 的上一条通知失败：{error}"},
		Cure:    Words{"Correct the receiver under Alarms › Receivers in the console, then send a test notification.", "在控制台的“告警 › 接收方”中更正该接收方，然后发送一条测试通知。"},
		Meaning: "The last notification to a receiver failed. This alarm is sent only to the other receivers. It ends when a notification or a test succeeds.",
	},
	{
		ID: ServiceShrunk, Severity: Warn, For: time.Minute, Outage: true,
		Title: Words{"Too few instances", "服务实例不足"},
		Text:  Words{"{name} is down to {count} of {usual} instances{threshold}", "{name} 的可用实例降至 {count}/{usual}{threshold}"},
		Cure: Words{
			"Check the last deployment and the hosts of the missing instances, or add instances. To change the threshold, open the service in the console and select Set objective.",
			"检查最近一次发布和缺失实例所在的主机，或增加实例。如需调整阈值，请在控制台打开该服务并点击“设置目标”。",
		},
		Meaning:   "Too few instances of a service are serving, compared with its usual count. The usual count is the peak number of serving instances in the last hour, or the number of enabled instances with a weight above 0 if that is higher. The peak omits the extra instances of a deployment that at most doubles the count for up to 15 minutes. One hour after instances leave, the smaller count becomes the usual count.",
		Threshold: "By default, half of the usual count or less. Set the percentage with `minShare` in the service's objective; `atMinShare` also fires the alarm at exactly that percentage. Exactly that percentage counts only if instances failed or left, not if they were disabled or a deployment replaced them all.",
	},
	{
		ID: NodeLagging, Severity: Warn, For: restartGracePeriod, doctorChecks: "member_name secret_mismatch peer_port_closed node_hangs node_down link_broken node_behind",
		Title: Words{"Node lagging", "节点落后"},
		Text:  Words{"Node {name} {lag}", "节点 {name} {lag}"},
		Cure: Words{
			"Check the node's process, disk and network; `pharos doctor` helps find the cause. Do not restart another node until this node has recovered.",
			"检查该节点的进程、磁盘和网络，可用 `pharos doctor` 查找原因。在它恢复之前不要重启其他节点。",
		},
		Meaning:   "A node is unreachable, is behind on the Raft log, or is missing ephemeral instances that other nodes have.",
		Threshold: "5 seconds behind on the Raft log, or more than 1,000 instance changes queued for the node.",
	},
	{
		ID: ServiceFlapping, Severity: Warn, Outage: true,
		Title: Words{"Service flapping", "服务抖动"},
		Text:  Words{"Instances of {name} repeatedly go down and come back", "{name} 的实例反复上下线"},
		Cure: Words{
			"Open the service's SLA report in the console to find the instance that fails most often. Check it for a crash loop, GC pauses or packet loss.",
			"在控制台打开该服务的 SLA 报告，找到掉线最多的实例，排查反复崩溃、GC 停顿或丢包。",
		},
		Meaning:   "An instance repeatedly becomes unhealthy or leaves, or the whole service repeatedly goes down. The alarm keeps firing for 10 minutes after the threshold was last reached.",
		Threshold: "4 times within 10 minutes.",
	},
	{
		ID: ConfigBehind, Severity: Warn, For: restartGracePeriod,
		Title: Words{"Outdated clients", "配置未生效"},
		Text:  Words{"{count} of the clients listening to {name} did not fetch its latest version", "{name} 的新版本尚有 {count} 个客户端未获取"},
		Cure: Words{
			"Open the config's Listeners tab in the console and push the config again, or restart the outdated clients.",
			"在控制台打开该配置的“监听者”标签页并重新推送，或重启未更新的客户端。",
		},
		Meaning: "A connected client was notified of a config change but has not fetched it. Pharos stops tracking such a client after 30 minutes, or when its connection has long-polled for a minute without that config.",
	},
	{
		ID: tokenRejected, Severity: Warn, For: 30 * time.Second, Outage: true,
		Title: Words{"Access token rejected", "访问令牌被拒绝"},
		Text:  Words{"These clients keep sending a rejected access token: {clients}", "以下客户端持续发送已被拒绝的访问令牌：{clients}"},
		Cure: Words{
			"If a client has a fixed token or an old password, replace it. Other clients log in again within five minutes; restart those that do not. The Clients page lists all denied clients.",
			"如果客户端配置的是固定令牌或旧密码，请更换。其他客户端会在五分钟内重新登录，否则请重启。“客户端”页面会列出所有被拒绝的客户端。",
		},
		Meaning:   "Clients are denied because their access token is invalid, expired or revoked. The Go SDK and older Java SDKs do not log in again after a rejection, so they can keep a token from a replaced Nacos server for hours. The alarm names up to 20 clients.",
		Threshold: "The same request has been denied for 30 seconds.",
	},
	{
		ID: "sync_stalled", Severity: Warn, For: restartGracePeriod,
		Title: Words{"Kubernetes sync stalled", "Kubernetes 同步停滞"},
		Text: Words{
			"The Kubernetes sync {name} is not updating these services ({count}): {services}",
			"Kubernetes 同步 {name} 已停止更新 {count} 个服务：{services}",
		},
		Cure: Words{
			"Check that the sync's agent is running, and read its log (with the Helm chart, `kubectl logs deployment/pharos-sync`). If you removed the sync on purpose, delete its remaining instances with `pharos instance delete`, or wait up to an hour for them to expire.",
			"确认该同步的 Agent 正在运行，并查看其日志（使用 Helm Chart 时运行 `kubectl logs deployment/pharos-sync`）。如果是有意移除该同步，请用 `pharos instance delete` 删除其遗留的实例，或等待它们在一小时内过期。",
		},
		Meaning:   "The agent of a Kubernetes sync has stopped, or cannot read from Kubernetes or write to Pharos, so callers may receive pods that no longer exist. A sync that has no instances raises no alarm.",
		Threshold: "The agent has not confirmed a service for 1 minute.",
	},
	{
		ID: CertificateExpiring, Severity: Warn, doctorChecks: "certificate_invalid",
		Title: Words{"Certificate expiring", "证书即将过期"},
		Text:  Words{"The certificate {file} expires on {until}", "证书 {file} 将于 {until} 过期"},
		Cure: Words{
			"Renew the certificate. Pharos reloads the certificate it presents to clients within 10 seconds. Replacing the certificate used between nodes requires a restart.",
			"请续期该证书。面向客户端的证书会在 10 秒内重新加载；更换节点间的证书需要重启。",
		},
		Meaning:   "A certificate that a node presents to clients or to other nodes expires soon.",
		Threshold: "Less than 21 days left, and less than a quarter of the certificate's lifetime.",
	},
	{
		ID: tokenExpires, Severity: Warn,
		Title: Words{"Token expiring", "令牌即将过期"},
		Text:  Words{"The token {token} of {user} is in use, but is valid only until {until}", "{user} 的令牌 {token} 仍在使用，但有效期只到 {until}"},
		Cure: Words{
			"Extend the token with `pharos token extend {tokenArgs}`. If it has reached the maximum lifetime, deploy a new token. If it is no longer needed, revoke it with `pharos token revoke`.",
			"用 `pharos token extend {tokenArgs}` 延长该令牌的有效期。如果它已达到最长有效期，请部署新令牌。如果不再需要，请用 `pharos token revoke` 吊销。",
		},
		Meaning:   "A named token that is in use is about to expire. The alarm keeps firing after the expiry, until the token is extended or revoked, or no longer counts as in use. A token that use keeps valid raises it only near its maximum lifetime.",
		Threshold: "Used in the last 35 days, and 14 days or less left. For a token with a lifetime of 14 days or less, both periods are half of that lifetime. A token with a lifetime of one day or less raises no alarm.",
	},
	{
		ID: RolloutStopped, Severity: Warn,
		Title: Words{"Rollout stopped automatically", "灰度发布被自动停止"},
		Text: Words{
			"The guard {action} the rollout of {name}{scope}, because {because}",
			"自动保护{action}了 {name} 的灰度发布{scope}，原因：{because}",
		},
		Cure: Words{
			"See the details in the console or with `pharos rollout status`. If the new version failed, fix it and roll it out again, and restart any canary that has not recovered. Otherwise, remove the cause and resume the rollout. To abandon a version of a service, stop its instances and end the rollout.",
			"在控制台或用 `pharos rollout status` 查看详情。如果新版本出现故障，请修复后重新灰度发布，并重启尚未恢复的灰度实例；否则，请排除原因后继续灰度发布。如要放弃服务的新版本，请停止其实例并结束灰度发布。",
		},
		Meaning: "The guard of a rollout has paused it or rolled it back. An automatic config rollout also pauses if nothing shows that the new version works, or if it cannot take its next step. The alarm ends without a notification when a user continues, rolls back or ends the rollout. After the guard rolls back a config, it lasts at least a minute, and until the canaries recover or are replaced, or a user runs `pharos rollout end`. If the rollback removed keys that Java clients had, the alarm names them; its end does not mean that these clients have restarted.",
	},
	{
		ID: RolloutWithholds, Severity: Warn, For: 5 * time.Minute,
		Title: Words{"Rollout keeps instances idle", "灰度发布导致实例闲置"},
		Text: Words{
			"The promoted rollout of {name} sends all traffic to {serving} of its {total} healthy instances",
			"{name} 已全量的灰度发布把全部流量发往 {total} 个健康实例中的 {serving} 个",
		},
		Cure: Words{
			"If the idle instances run an old version, stop them. If they run a new version, end the rollout; `pharos rollout end service/{serviceArgs} --dry-run` previews that step.",
			"如果闲置实例是旧版本，请停止它们；如果是新版本，请结束灰度发布，可先用 `pharos rollout end service/{serviceArgs} --dry-run` 预览。",
		},
		Meaning:   "A promoted service rollout withholds traffic from instances that could serve. A later release normally gets traffic, but not if no label tells it apart from the old version.",
		Threshold: "More idle instances than serving ones.",
	},
	{
		ID: PlanHeld, Severity: Warn, For: time.Minute,
		Title: Words{"Rollout blocked", "灰度发布受阻"},
		Text: Words{
			"Rollout {plan} of {name} is blocked because its next step would leave traffic without healthy instances",
			"{name} 的灰度发布 {plan} 受阻：执行下一步后将没有健康实例承接流量",
		},
		Cure: Words{
			"Repair the instances that should receive the traffic, or undo the rollout on the service's Traffic tab in the console.",
			"修复将要接收流量的实例，或在控制台该服务的“流量”标签页中撤销这次灰度发布。",
		},
		Meaning: "A rollout that shifts instance weights step by step (a `plan` in the API) is in the state `held`. Either an instance that should receive traffic is unhealthy or gone, or the next step would leave no serving instance.",
	},
	{
		ID: "disk_low", Severity: Warn, For: 5 * time.Minute,
		Title: Words{"Low disk space", "磁盘空间不足"},
		Text:  Words{"The data directory {dir} has only {free} of free space", "数据目录 {dir} 仅剩 {free} 可用空间"},
		Cure: Words{
			"Enlarge the volume, or store less history by lowering nacos.config.retention.days, pharos.audit.max-total and pharos.log.max-total.",
			"扩容，或调低 nacos.config.retention.days、pharos.audit.max-total 和 pharos.log.max-total 以减少保留的历史数据。",
		},
		Meaning:   "The data directory is running out of space. This is not checked on Windows.",
		Threshold: "Less free space than `pharos.doctor.min-free-disk`, which defaults to 512 MB.",
	},
	{
		ID: "connections_high", Severity: Warn, For: 5 * time.Minute,
		Title:     Words{"High connection count", "连接数过高"},
		Text:      Words{"{open} of the {limit} allowed connections are in use", "{limit} 个连接中已使用 {open} 个"},
		Cure:      Words{"Raise pharos.limits.connections and the open file limit, or add a node.", "调高 pharos.limits.connections 和可打开文件数上限，或增加节点。"},
		Meaning:   "A node is close to its connection limit.",
		Threshold: "More than 70% of the limit.",
	},
	{
		ID: "memory_high", Severity: Warn, For: 5 * time.Minute,
		Title: Words{"High memory usage", "内存占用过高"},
		Text:  Words{"The server uses {used} of memory, and its limit is {limit}", "进程已使用 {used} 内存，上限为 {limit}"},
		Cure: Words{
			"Raise the memory limit of the container or systemd unit. If GOMEMLIMIT is set, raise it too.",
			"调高容器或 systemd 单元的内存上限；若设置了 GOMEMLIMIT，也一并调高。",
		},
		Meaning:   "A node is close to its memory limit.",
		Threshold: "More than 90% of the cgroup limit or `GOMEMLIMIT`, whichever is lower.",
	},
	{
		ID: "data_differs", Severity: Warn, For: time.Minute,
		Title: Words{"Inconsistent data", "节点数据不一致"},
		Text:  Words{"Configs or services ({count}) have been inconsistent between nodes for over 30 seconds", "{count} 个配置或服务与其他节点不一致已超过 30 秒"},
		Cure: Words{
			"Compare the nodes under Cluster › Nodes in the console, then restart the node whose data differs from the others. If that node still differs and at least two others agree, stop it, move its data directory aside, and start it again to copy their data.",
			"在控制台的“集群 › 节点”中对比各节点，然后重启数据与其余节点不一致的节点。如果该节点仍不一致，且至少另有两个节点彼此一致，请停止它，移走其数据目录后再启动，它会从其余节点复制数据。",
		},
		Meaning:   "Configs or services differ between nodes, and automatic repair has not corrected them.",
		Threshold: "A difference that is more than 30 seconds old.",
	},
	{
		ID: "storage_damaged", Severity: Bad,
		Title: Words{"Damaged data", "数据损坏"},
		Text:  Words{"This server cannot repair its data: {error}", "该服务器无法自行修复数据：{error}"},
		Cure: Words{
			"Stop the server and move its data directory away. Restore a standalone server with `pharos storage restore`; a cluster node copies the data when it starts.",
			"停止服务器并移走数据目录。单机请用 `pharos storage restore` 恢复；集群节点启动后会自动复制数据。",
		},
		Meaning: "The embedded database does not match its checksums. Requests that need the damaged part fail.",
	},
	{
		ID: "storage_repaired", Severity: Warn,
		Title:   Words{"Node rebuilt after damage", "节点因数据损坏而重建"},
		Text:    Words{"This node found damage and moved its files to {dir}: {error}", "该节点发现数据损坏，已将文件移至 {dir}：{error}"},
		Cure:    Words{"Check the node's disk. When the cluster is healthy, move the directory `damaged` out of the node's data directory.", "请检查该节点的磁盘。集群恢复正常后，将 `damaged` 目录移出该节点的数据目录。"},
		Meaning: "A cluster node has replaced damaged files, and still keeps them.",
	},
	{
		ID: "clock_skew", Severity: Warn, For: time.Minute,
		Title: Words{"Clock skew", "时钟偏差"},
		Text: Words{
			"This node's clock differs from the clock of {other} by {offset}, so locks and tokens expire at the wrong time",
			"该节点的时钟与 {other} 相差 {offset}，锁和令牌会在错误的时间过期",
		},
		Cure:      Words{"Synchronize all nodes with NTP: `timedatectl set-ntp true`.", "用 NTP 同步所有节点：`timedatectl set-ntp true`。"},
		Meaning:   "A node's clock differs from the median of all nodes.",
		Threshold: "More than 1 second.",
	},
	{
		ID: "drained", Severity: Warn, For: 30 * time.Minute,
		Title:   Words{"Node drained", "节点已摘流"},
		Text:    Words{"The node is drained and rejects gRPC connections from SDKs", "该节点已摘流，不接受 SDK 的 gRPC 连接"},
		Cure:    Words{"When maintenance is finished, restart the node or run `pharos drain {node} --undo`.", "维护完成后，重启该节点或运行 `pharos drain {node} --undo`。"},
		Meaning: "A node was drained with `pharos drain` and has not been put back into service.",
	},
	{
		ID: ChangeRequestWaiting, Severity: Note,
		Title: Words{"Approval pending", "等待审批"},
		Text:  Words{"{author} requests approval for changes in the namespace {namespace}: {what}", "{author} 在 {namespace} 提交的变更申请等待审批：{what}"},
		Cure: Words{
			"Approve or reject the change request under Changes › Change requests in the console, or with `pharos change-request approve` or `pharos change-request reject`.",
			"在控制台的“变更 › 变更申请”中批准或驳回，也可以使用 `pharos change-request approve` 或 `pharos change-request reject`。",
		},
		Meaning: "A change request is waiting for approval. The notification names its author and configs, and links to it. No notification is sent when the request is approved or rejected.",
	},
}, silentConditions...)
