/** The text and the fix of each check that a server reports, as in service/monitoring/doctor/checks.go. */
export const checks: Record<string, [string, string]> = {
  member_name: ['{from} 无法解析该节点的主机名。', '更正成员列表，或在每个节点的 DNS 或 /etc/hosts 中添加该主机名。'],
  ports_overlap: [
    '该节点与 {other} 都需要端口 {port}。',
    '成员列表只填写 HTTP 端口。节点还会使用其上下各偏移 1000 的端口，因此同一机器上的端口不能相差 1000 或 2000。',
  ],
  address_loopback: ['该节点使用回环地址，{other} 无法从其他机器访问。', '将 nacos.inetutils.ip-address 及成员列表中的对应项改为所有节点都能访问的地址。'],
  secret_mismatch: [
    '该节点与 {from} 无法相互认证。',
    '为所有节点设置相同的 pharos.cluster.secret，或同一 CA 签发的有效证书，并重启修改过的节点。如需不停机更换密钥，请同时将 pharos.cluster.old-secret 设为正在提供服务的节点所用的值。',
  ],
  rotation_incomplete: [
    '密钥正在轮换，但以下节点还没有新值，或尚未确认：{nodes}。',
    '请为它们设置与该节点相同的新值和旧值，并逐个重启。已不存在的节点请用 `pharos cluster remove` 移除。在此之前请保留旧值。',
  ],
  old_secret_accepted: ['该节点仍接受 {keys} 中的旧密钥。', '请在 {time} 之后删除 {keys}，并逐个重启节点。在此之前，SDK 持有的登录令牌可能仍需要旧值。'],
  cluster_trusts_database: [
    '集群未设置密钥，节点之间通过外部数据库相互认证。任何能写入该数据库的人都可以加入集群。',
    '请确保只有节点能写入该数据库，并使用存储卷，或将令牌密钥设为 `secrets/token.key` 的内容，以免替换节点后登录令牌失效。也可以添加 pharos.cluster.secret 并设置 pharos.cluster.old-secret=none，然后逐个重启节点。',
  ],
  node_key_unpublished: [
    '该节点无法将公钥发布到外部数据库，新节点无法与它连接：{error}。',
    '请恢复数据库，并授予数据库用户写权限。也可以添加 pharos.cluster.secret 并设置 pharos.cluster.old-secret=none，然后逐个重启节点。',
  ],
  cluster_closed: ['该单节点集群未设置密钥，其他节点无法加入。', '添加节点之前，请设置 pharos.cluster.secret 并重启该节点。'],
  peer_port_closed: [
    '该节点的 HTTP 端口可用，但 {from} 无法连接其节点间通信端口 {port}。',
    '在节点之间放行 TCP 端口 {port}，并确认该节点以 --mode cluster 启动。',
  ],
  node_hangs: ['端口 {port} 接受连接，但不响应 {from}。', '检查进程是否被暂停、正在换页或 CPU 不足。若持续如此，请重启。'],
  node_down: ['{from} 无法访问该节点。', '启动该节点；在其机器上运行 `pharos preflight` 可查看无法启动的原因。若已永久下线，用 `pharos cluster remove` 移除。'],
  link_broken: ['该节点正在运行，但 {from} 无法直接访问它。', '双向检查它们之间 TCP 端口 {port} 的路由和防火墙。'],
  grpc_port_closed: ['{from} 无法访问其 gRPC 端口 {port}。2.0 及以上的 SDK 需要该端口。', '在防火墙中放行 TCP 端口 {port}：SDK 使用 HTTP 端口加 1000。'],
  no_quorum: [
    '集群没有 Leader，持久化写入被拒绝。{all} 个投票节点中有 {up} 个可达且保有 Raft 日志。',
    '先处理其他问题，并用原有数据目录启动已停止的节点。使用外部数据库时，丢失磁盘的集群会在所有节点运行、且被替换的旧节点停止后自动重建。其他情况下，仅当半数及以上节点的数据永久丢失时，才停止其余节点并运行 `pharos recover`。',
  ],
  even_voters: ['{all} 个投票节点的容错能力与少一个时相同。', '使用三个或五个投票节点，其余节点以 pharos.cluster.learner=true 启动。'],
  versions_differ: ['节点版本不一致：{groups}。', '逐个节点完成升级。在此之前，旧版本不支持的写入会被拒绝。'],
  settings_differ: [
    '节点的 {key} 不一致：{groups}。',
    '在所有节点上为 {key} 设置相同的值，并重启修改过的节点。更换节点的令牌密钥时，请将原来的值填入 pharos.auth.token.old-secret，使该节点继续接受它已签发的登录令牌。',
  ],
  node_silent: ['该节点正在运行，但没有返回自检结果。', '若其版本较旧，请升级；否则运行 `pharos doctor --server {node}`。'],
  data_unwritable: ['数据目录 {dir} 不可写：{error}。', '释放空间、以读写方式挂载，并授权给运行服务的用户；或改用其他 --data。'],
  network_disk: ['数据目录位于网络文件系统（{type}），其文件锁不可靠。', '停止服务，将目录移到本地磁盘或块存储。'],
  backups_foreign: [
    '{target} 中有 {count} 个定时备份不属于本服务器现有的数据，已予保留。',
    '如果服务器丢失了数据，请用 `pharos storage restore` 恢复其中最新的一个；否则用 `pharos backup delete` 删除它们。',
  ],
  rows_left_behind: [
    '内置数据库中有 {configs} 个配置和 {users} 个用户，使用外部数据库时不会生效。',
    '停止服务，并以相同的服务端配置项运行 `pharos storage migrate`；集群中只需在一个节点上运行。若要改回内置数据库，请删除数据库类型的配置项，并设置 `EMBEDDED_STORAGE=embedded`。',
  ],
  copy_failing: [
    '审批策略、调用授权、接收方、DNS 区域和持久实例未复制到外部数据库，会随数据目录一起丢失：{error}。',
    '请允许数据库用户创建并写入表 pharos_copy 和 pharos_copy_rows，然后重启。在此之前，请将数据目录放在持久卷上并定期备份。',
  ],
  clone_held: [
    '外部数据库是另一台服务器的数据库的克隆。本服务器不发送通知，也不提供或探测继承来的持久实例。',
    '如果本服务器用于取代原服务器，请解除暂停，参阅 `pharos help database take-over`。如果是预发环境，请保持暂停，或先删除继承来的接收方和实例。',
  ],
  copy_foreign: [
    '外部数据库中保存的是另一台服务器的数据副本，或更新的数据副本。本服务器的审批策略、调用授权、接收方、DNS 区域和持久实例未被复制。',
    '请将数据目录放在持久卷上。若另一台服务器已不存在：要沿用它的数据，请停止各节点，移走数据目录后再启动；要复制本服务器的数据，请参阅 `pharos help database take-over`。',
  ],
  other_writer: [
    '另一台服务器正在写入此数据库，最近一次在 {time}。它修改了以下配置：{configs}。',
    '如果那是 Nacos，在其最后一个客户端迁走之前，请只通过 Nacos 发布配置，因为单机模式的 Nacos 感知不到 Pharos 所做的修改。除非运行 `pharos migrate --follow`，否则两端不共享实例。如果不是 Nacos，请停止那台服务器，或让它使用独立的数据库。',
  ],
  layout_mistaken: [
    '早期版本把这个 Nacos 2 数据库误认为 Nacos 3 的，提供的是租户 public 下的副本，Nacos 2 所做的修改不会生效。',
    '以 pharos.db.layout=2 同时重启所有节点：空租户下的行也包含此后发布的内容。若该库确由 Nacos 3 使用过，请设为 3。',
  ],
  rows_hidden: [
    '数据库中租户“{tenant}”下的内容不会提供给客户端，且与公共命名空间不一致：{configs}。',
    '比较 config_info 中空租户与 public 下的行，发布正确的内容并删除多余的行。若所用租户有误，请设置 pharos.db.layout。',
  ],
  rows_unserved: [
    'config_info 表中的这些行缺少 Data ID 或分组，或与其他行同名，因此不会提供给客户端：id {ids}。',
    '将每一行与当前生效的配置比较，发布仍然需要的内容，然后按 id 删除该行。',
  ],
  history_unindexed: [
    '配置历史的数据量较大，而历史表缺少索引。因此，列出命名空间的变更和已删除的配置时，需要多次请求才能找到较早的记录。',
    '请添加以下索引，无需重启：{statements}',
  ],
  names_ignore_case: [
    '这些数据库表的排序规则不区分大小写：{tables}。如果新配置或命名空间的名称与已有名称仅大小写或重音不同，Pharos 会拒绝创建。',
    '如需使用这类名称，请对这些表执行 ALTER TABLE … CONVERT TO CHARACTER SET utf8mb4 COLLATE utf8mb4_bin，然后重启各节点。',
  ],
  zone_kept: [
    '数据库中的时间仍按 {zone} 读取，而 Nacos 在此会使用 {former}，它写入的历史时间会有偏差。',
    '在所有节点的 db.url 中加入 serverTimezone：若重要的历史由 Nacos 写入则用 {former}，否则用 {zone}。',
  ],
  history_ahead: [
    '历史中最后一次变更比当前时间晚 {offset}，按时间点恢复会选错版本。',
    '在 db.url 中加入 Nacos 运行时的时区（其镜像为 serverTimezone=Asia/Shanghai），并检查时钟。',
  ],
  former_nacos: ['本服务与此处原有 Nacos 的行为不同：{sign}。', '消除差异的方法：{cure}。'],
  settings_ambiguous: ['Pharos 对这些服务端配置项的理解可能与 Nacos 不同：{sign}。', '请做出选择：{cure}。'],
  nacos_ai_data: [
    '数据库中存有 Nacos AI 注册中心的数据（ai_resource 表 {resources} 行，Agent 的配置 {configs} 个）。Pharos 只支持 MCP 服务，AI 客户端无法使用这些数据。',
    '为使用 Agent、Prompt 和 Skill 的客户端保留一个 Nacos 服务端。Pharos 会保留这些数据，并把其中的配置作为普通配置提供。',
  ],
  nacos_istio: [
    '{key} 启用了 Nacos 的 Istio 集成，但 Pharos 没有该功能，Istio 无法从 Pharos 获取服务。',
    '为 Istio 保留一个 Nacos 服务端，或改用通过 Pharos DNS 解析的 ServiceEntry 资源，然后删除该配置项。',
  ],
  nacos_kubernetes_sync: [
    '{key} 启用了 Nacos 的 Kubernetes 同步。Pharos 通过 Agent 同步 Kubernetes Service，因此该配置项不生效。',
    '设置 Chart 参数 sync.enabled，或在 `pharos agent` 的文件中添加 kubernetes 一节；给 Service 加上标签 pharos.sync=true，然后删除该配置项。',
  ],
  nacos_control_plugin: [
    '{key} 启用了 Nacos 的流量控制插件，但 Pharos 不会执行其请求和连接规则。',
    '用 pharos.rate-limit.requests 限制每个客户端的请求速率，用 pharos.limits.connections 限制连接数，然后删除该配置项。',
  ],
  nacos_webhook_plugin: [
    '{key} 启用了 Nacos 的 Webhook 插件，但配置变更时 Pharos 不会调用其 URL。',
    '在控制台的“告警 › 接收方”中创建订阅配置变更的 Webhook 接收方，然后删除该配置项。',
  ],
  certificate_invalid: ['证书 {file} 仅在 {from} 至 {until} 有效。', '更新证书并检查时钟。面向客户端的证书会在 10 秒内重新加载；节点间的证书需要重启。'],
  certificate_files: ['证书 {file} 无法加载，下次启动会失败：{error}。', '安装相互匹配的 PEM 证书和私钥，并确保运行服务的用户可读。'],
  grpc_plaintext: [
    '已启用 TLS，但 gRPC 端口 {port} 仍接受明文连接。即使地址以 https:// 开头，SDK 默认也会明文传输令牌和配置。',
    '先在所有客户端启用 gRPC TLS（Java：-Dnacos.remote.client.rpc.tls.enable=true），再设置 nacos.remote.server.rpc.tls.compatibility=false 并重启节点。',
  ],
  open_files: ['进程最多只能打开 {limit} 个文件，而每个客户端需要一个。', '在 systemd 单元中设置 LimitNOFILE=65536，或执行 `ulimit -n 65536`，然后重启。'],
  not_ready: ['该节点未就绪：{error}。', '处理该原因及其他问题。若仍未就绪，请查看该节点的日志。'],
  node_behind: ['集群有 Leader，但该节点无法追上。', '检查其磁盘速度以及与 Leader 之间的网络。'],
  settings_ignored: [
    '以下服务端配置项不起作用：{keys}。',
    '只有 Nacos 才使用的配置项可以保留或删除；拼写有误的请更正。`pharos settings` 会列出当前生效的配置项。',
  ],
  debug_log: ['日志级别为 debug。', '设置 pharos.log.level=info。'],
  public_password: [
    '某个管理员或用户 nacos 仍在使用公开的默认密码，因此该用户没有任何权限，它创建的令牌也无效。',
    '发送该密码的应用按匿名调用方处理，请用 `pharos app create` 为它们创建账号。然后用 `pharos user delete` 删除该用户，或用 `pharos user password NAME` 修改密码；修改密码会恢复它的角色和命名令牌。用户名见服务日志。',
  ],
  default_password: [
    '有用户可以用 Nacos 的默认密码登录。',
    '用 `pharos user password NAME` 或在控制台的“权限控制 › 用户”中修改密码。使用旧密码的应用会失去访问权限，请先用 `pharos app create` 为它们创建账号。用户名见服务日志。',
  ],
  audit_log_has_passwords: [
    '旧版本把明文密码写入了审计日志：{files}。',
    '请更换这些文件中涉及的用户和健康检查的密码，然后停止该节点，删除这些文件及其所有副本。',
  ],
  audit_log_unchecked: ['未能完整检查审计日志中是否含有密码：{error}。', '请再次运行 `pharos doctor`。如果错误依旧，请确认服务可以读取审计日志文件。'],
  applications_govern: [
    '以下账号会注册实例，同时还能使用服务的管理接口，而调用授权对这些接口不生效：{users}。',
    '用 `pharos user grant` 为应用的账号授予 discovery/NAME 权限，取代 naming/NAME、* 或管理员角色。请在不再有旧版服务器使用这些账号之后再操作。',
  ],
  admin_password_held: ['以下应用最近使用管理员的密码登录过：{programs}。', '用 `pharos app create` 为每个应用创建账号并部署其密码，然后修改管理员密码。'],
  accounts_unmarked: [
    '以下账号正被 SDK 或脚本使用，登录策略可能将其锁定、使其密码过期或拒绝其密码：{users}。',
    '用 `pharos login-policy set --applications NAME` 或 `--people NAME` 标记每个账号。',
  ],
  permission_never_matches: [
    '以下权限不会匹配任何请求：{permissions}。',
    '用 `pharos user permissions` 和 `pharos token list` 查看原因。授予正确的权限或创建新令牌，然后撤销原有的。',
  ],
  permission_missing: [
    '这些客户端已登录，但开启鉴权后会被拒绝：{clients}。',
    '请授予 `pharos client list --denied` 列出的权限。如果使用的是令牌，请新建一个具备这些权限的令牌。',
  ],
  management_open: ['控制台和管理 API 无需登录。', '设置 nacos.core.auth.admin.enabled=true 和 nacos.core.auth.console.enabled=true。客户端不受影响。'],
  admin_api_open: ['任何人无需登录即可通过管理 API 读取和修改配置与服务。', '先为调用它的脚本分配账号或令牌，再删除 nacos.core.auth.admin.enabled=false。'],
  console_open: ['任何人无需登录即可在控制台中读取和修改配置与服务。', '删除 nacos.core.auth.console.enabled=false。'],
  switch_off: ['开关 {name} 已关闭。', '在“集群 › 开关”中重新开启。'],
  status_overridden: ['服务状态被强制设为 {status}，服务发现的请求会被拒绝。', '在“集群 › 开关”中清除 overriddenServerStatus。'],
  old_clients: ['以下客户端使用已弃用的 Nacos 1.x 协议：{clients}。', '将其 SDK 升级到 2.x 或 3.x。Pharos 会继续为它们提供服务。'],
  ai_clients: [
    '以下客户端在使用 Nacos 3 AI 注册中心中 Pharos 不支持的功能：{clients}。',
    '请为这些客户端保留一台 Nacos 3 服务器。即使 Agent 未能注册，它们也可能照常运行。',
  ],
  unsupported_requests: [
    '以下客户端发送了 Pharos 不支持的请求：{requests}。',
    '请确认各客户端缺少该请求时能否正常工作。如果不能，请更正请求路径，或为其保留一台 Nacos 服务器。',
  ],
  reference_not_found: ['{holder} 引用的 {target} 不存在。', '请更正或删除该引用，否则可能漏发通知或无人审批。`pharos namespace list` 可列出命名空间 ID。'],
  reference_unused: ['{holder} 引用的 {target} 不存在。', '请更正或删除该引用，除非稍后会创建该对象。`pharos namespace list` 可列出命名空间 ID。'],
  deprecated_service: ['已弃用或已退役的服务 {service} 在最近 7 天内仍被 {clients} 调用。', '将调用方迁移到服务目录条目中指定的后继服务。'],
  rollout_forgotten: [
    '以下配置的灰度发布已有 7 天没有变化：{configs}。',
    '请全量发布或回滚这些灰度，否则其客户端收不到当前版本的变更。可用 `pharos rollout list -A` 列出所有灰度发布。',
  ],
  single_node: ['只有一个节点，它停机期间客户端没有可用的服务器。', '生产环境请部署三个节点：每个节点以 --mode cluster 启动，并配置成员列表。'],
  no_backups: ['{nodes} 未开启定时备份。', '设置 pharos.backup.interval（如 6h），并将 pharos.backup.target 设为 S3 或另一块磁盘上的目录。'],
  backups_beside_data: ['定时备份保存在数据目录中，会随数据目录一起丢失。', '将 pharos.backup.target 设为 S3 或另一块磁盘上的目录。'],
  no_receiver: ['告警没有接收方，不会通知任何人。', '在“告警 › 接收方”中添加接收方，然后发送一条测试通知。'],
  history_ids_unordered: [
    '数据库未按顺序分配配置历史的 ID，因此 Pharos 改按时间排序。此时若时钟或时区有误，回滚、撤销和按时间点恢复可能选错版本。',
    '请保持时钟同步。在 TiDB 上，his_config_info 需要 AUTO_ID_CACHE 1，而已有的表无法添加该选项：请将新备份恢复到空数据库，Pharos 建表时会带上该选项。',
  ],
  no_transaction_timeout: [
    '数据库或其代理不支持用于限制空闲事务的会话变量。如果节点在写入时断电，它持有的行锁会阻塞其他写入，直到数据库关闭该连接。',
    '请在数据库或代理中限制空闲事务，例如设置 ProxySQL 的 mysql-max_transaction_idle_time。也可以将 db.user 的所有语句路由到主库，然后重启各节点。',
  ],
  no_schema_lock: [
    '数据库拒绝 GET_LOCK，因此 Pharos 建表时未加锁，也无法阻止两个恢复操作同时写入该数据库。',
    '每次只运行一个 `pharos storage restore`，待其完成后再启动节点。',
  ],
  no_read_only_transactions: ['数据库拒绝只读事务，因此备份使用普通事务。备份仍然一致，但数据库不会强制备份只读。', '无需处理。'],
};
