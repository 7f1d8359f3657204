package alarm

// silentConditions are reported while they hold, but never fire.
//
//nolint:gochecknoglobals // read-only table
var silentConditions = []Condition{
	{
		ID: noHealthyInstance, Severity: Bad, Silent: true, Outage: true, CaseOf: ServiceDown,
		Title: Words{"Service down", "服务不可用"},
		Text:  Words{"{name} has no healthy instance", "{name} 没有健康实例"},
		Cure:  Words{"Find out why the health checks fail, then restart or replace an instance.", "查看健康检查失败的原因，然后重启或更换实例。"},
	},
	{
		ID: outOfTraffic, Severity: Bad, Silent: true, Outage: true, CaseOf: ServiceDown,
		Title: Words{"Service down", "服务不可用"},
		Text:  Words{"All healthy instances of {name} are disabled or have weight 0", "{name} 的健康实例已全部下线或权重为 0"},
		Cure:  Words{"Enable an instance, and give it a weight above 0.", "请上线一个实例，并将其权重设为大于 0。"},
	},
	{
		ID: belowThreshold, Severity: Bad, Silent: true, Outage: true,
		Title: Words{"Below protection threshold", "低于保护阈值"},
		Text: Words{
			"{name} has {healthy} of {total} instances healthy, so callers also receive the unhealthy ones",
			"{name} 的 {total} 个实例中仅 {healthy} 个健康，调用方也会拿到不健康的实例",
		},
		Cure: Words{"Repair or deregister the unhealthy instances.", "请修复或注销不健康的实例。"},
	},
	{
		ID: UnhealthyInstances, Severity: Warn, Silent: true,
		Title: Words{"Unhealthy instances", "实例不健康"},
		Text:  Words{"{name} has {healthy} of {total} instances healthy", "{name} 的 {total} 个实例中有 {healthy} 个健康"},
		Cure:  Words{"The healthy instances are handling all traffic. Find out why the health checks fail.", "流量已由健康实例承担。请查看健康检查失败的原因。"},
	},
	{
		ID: NodeDown, Severity: Warn, Silent: true, CaseOf: NodeLagging,
		Title: Words{"Node unreachable", "节点不可达"},
		Text:  Words{"Node {name} is unreachable", "节点 {name} 不可达"},
		Cure:  Words{"Check the node's process and network, then restart it.", "检查该节点的进程和网络，然后重新启动。"},
	},
	{
		ID: NoReserve, Severity: Warn, Silent: true, doctorChecks: NoReserve,
		Title: Words{"No fault tolerance", "没有容错余量"},
		Text: Words{
			"The cluster has no fault tolerance: {up} of {all} voting nodes are reachable. Durable writes stop if another node fails",
			"集群没有容错余量：{all} 个投票节点中 {up} 个可达，再有一个节点故障将无法持久化写入",
		},
		Cure: Words{
			"Bring the missing nodes back before you restart any other node. `pharos cluster status` shows their state.",
			"先恢复缺失的节点，再重启其他节点。运行 `pharos cluster status` 可查看节点状态。",
		},
		Meaning: "Some voting nodes are down, and one more failure would lose the quorum.",
	},
	{
		ID: AccessDenied, Severity: Warn, Silent: true, Outage: true, doctorChecks: AccessDenied,
		Title: Words{"Access denied", "访问被拒绝"},
		Text:  Words{"Requests from these clients are denied: {clients}", "以下客户端的请求被拒绝：{clients}"},
		Cure: Words{
			"The Clients page and `pharos client list --denied` show the account and the missing permission. Grant the permission, or correct the client's credentials or namespace ID.",
			"“客户端”页面和 `pharos client list --denied` 会显示所用账号和缺少的权限。请授予该权限，或更正客户端的凭据或命名空间 ID。",
		},
		Meaning: "A client's requests are being denied. Requests that would only be denied do not count.",
	},
	{
		ID: SubscribersLagging, Severity: Warn, Silent: true,
		Title: Words{"Lagging subscribers", "订阅者滞后"},
		Text:  Words{"These clients have not acknowledged a push in time, and may be using outdated instance lists: {clients}", "以下客户端未及时确认推送，可能仍在使用过期的实例列表：{clients}"},
		Cure: Words{
			"Check these clients for CPU overload and long garbage collection pauses. If many clients lag, compare the Push traffic chart with the network's bandwidth. Each client receives the newest lists when it catches up.",
			"请检查这些客户端是否 CPU 过载或长时间 GC 停顿。如果大量客户端滞后，请对照“推送流量”图表检查网络带宽。客户端恢复后会收到最新的实例列表。",
		},
	},
	{
		ID: LargeInstanceList, Severity: Warn, Silent: true,
		Title: Words{"Large instance list", "实例列表过大"},
		Text:  Words{"The instance list of {name} is {size}. By default, the Java SDK stops receiving updates above 10 MiB", "{name} 的实例列表已达 {size}。默认情况下，超过 10 MiB 后 Java SDK 将收不到更新"},
		Cure: Words{
			"Reduce the instance metadata, split the service, or switch Dubbo to application-level registration. To raise the limit, start each subscriber with `-Dnacos.remote.client.grpc.maxinbound.message.size=33554432`. The limit applies to the uncompressed list.",
			"请精简实例元数据、拆分服务，或将 Dubbo 改为应用级注册。如需提高上限，请在每个订阅者的启动参数中加入 `-Dnacos.remote.client.grpc.maxinbound.message.size=33554432`。该上限按压缩前的大小计算。",
		},
	},
	{
		ID: ConfigMissing, Severity: Note, Silent: true,
		Title: Words{"Config not found", "配置不存在"},
		Text:  Words{"Clients listen to configs that do not exist: {configs}", "客户端监听的配置不存在：{configs}"},
		Cure: Words{
			"Create the config, or correct the client's namespace, group or data ID. No action is needed if the config is optional.",
			"请创建该配置，或更正客户端的命名空间、分组或 Data ID。如果该配置是可选的，则无需处理。",
		},
	},
	{
		ID: UnknownNamespace, Severity: Warn, Silent: true,
		Title: Words{"Unknown namespace", "命名空间未创建"},
		Text: Words{
			"The namespace {namespaceId} was never created, but contains data (configs: {configs}, services: {services})",
			"命名空间 {namespaceId} 尚未创建，但其中有 {configs} 个配置和 {services} 个服务",
		},
		Cure: Words{"Create the namespace to see its contents, or correct the namespace ID in the clients.", "创建该命名空间即可查看其内容，或更正客户端中的命名空间 ID。"},
	},
	{
		ID: SetupNeeded, Severity: Warn, Silent: true, doctorChecks: "no_admin",
		Title: Words{"No administrator", "尚无管理员"},
		Text:  Words{"No administrator account exists", "尚未创建管理员账号"},
		Cure: Words{
			"Open the console to create the administrator, or start the server with pharos.auth.admin.password set.",
			"在控制台中创建管理员，或在启动时设置 pharos.auth.admin.password。",
		},
		Meaning: "The first administrator has not been created.",
	},
	{
		ID: AuthOpen, Severity: Note, Silent: true, doctorChecks: AuthOpen,
		Title: Words{"Client authentication off", "客户端鉴权未开启"},
		Text:  Words{"Clients can read and write without authentication", "客户端无需鉴权即可读写"},
		Cure: Words{
			"Give each client an account with `pharos app export --observed` and `pharos app apply`. When `pharos client list --denied` is empty, set nacos.core.auth.enabled=true, and remove pharos.auth.mode.",
			"用 `pharos app export --observed` 和 `pharos app apply` 为每个客户端创建账号。`pharos client list --denied` 的结果为空后，再设置 nacos.core.auth.enabled=true，并删除 pharos.auth.mode。",
		},
		Meaning: "Authentication is not enforced for clients.",
	},
	{
		ID: PublicSecret, Severity: Note, Silent: true, doctorChecks: PublicSecret,
		Title: Words{"Public secret ignored", "已忽略公开的密钥"},
		Text:  Words{"Pharos ignores {keys}, because the value is publicly known or invalid", "{keys} 的值已公开或无效，Pharos 已将其忽略"},
		Cure: Words{
			"Remove the value; clients are not affected. To replace it with a new token secret, also set pharos.auth.token.old-secret=none, which keeps the login tokens valid.",
			"删除该值即可，客户端不受影响。如需改用新的令牌密钥，请同时设置 pharos.auth.token.old-secret=none，现有登录令牌即可保持有效。",
		},
		Meaning: "The token secret or the server identity is a published example, a placeholder or invalid.",
	},
}
