// Page search for the command palette. It matches words in any order, in either language, and tolerates a typo.
import type { Dictionary } from '../i18n/dictionary';
import { secretsIn } from '../lib/secrets';
import type { PlaceId } from './nav';

/** Alternative names and tasks for each page. Both languages match, regardless of the display language. */
export const synonyms: Record<PlaceId, string> = {
  overview: 'overview home dashboard status problems incident running canary gray grey rollout 概览 首页 问题 故障 灰度',
  services: 'services service discovery naming registry providers retire 服务 注册 发现',
  instances: 'instances hosts weight disable disabled enable offline health 实例 权重 下线 上线 健康',
  topology: 'topology dependencies graph map 拓扑 依赖 调用关系',
  sla: 'sla slo availability uptime objective budget outages 可用性 可用率 目标',
  owners: 'owners catalog catalogue entry entries cards oncall 负责人 服务目录 服务目录条目 名片',
  configs: 'configs configuration publish edit export beta canary gray grey rollout 配置 发布 导出 灰度',
  keys: 'keys values find search replace leaked password secret rotate 配置项 键值 查找 替换 密码 泄露',
  compare: 'compare diff differences copy promote namespaces environments 比较 对比 差异 同步',
  recycle: 'recycle bin trash deleted removed restore undelete config 回收站 删除 恢复 找回',
  import: 'import upload zip 导入 上传',
  traffic: 'traffic rollouts canary gray grey split share version ramp drain swap plans blue green pause 流量 全量发布 摘流 灰度 金丝雀 分流 蓝绿',
  rules: 'rules sentinel dubbo routing rate limit circuit breaker flow 规则 限流 熔断 路由',
  callers: 'callers intentions who may call allow deny restrict allowlist blocklist limits on 调用授权 访问意图 调用方 谁能调用 白名单 黑名单',
  clients: 'clients applications apps connections subscribers why 客户端 应用 连接 订阅者',
  listeners: 'listeners convergence outdated behind stale push 监听 生效 推送',
  loudest: 'loudest busiest 请求排行',
  samples: 'connect sdk samples examples code java spring go python curl 接入 示例',
  dns: 'dns zones records domain cname 域名 解析',
  changes: 'changes history timeline what changed activity undo revert rollback roll back 变更 变更历史 时间线 撤销 回滚 回退',
  approvals: 'approvals approve propose drafts review change request 审批 审核 变更申请 变更单 草稿',
  timemachine: 'point-in-time point in time pitr recovery machine restore namespace rollback roll back undo 按时间点恢复 时光机 时间机器 恢复 回滚',
  audit: 'audit log logins requests 审计 日志',
  history: 'history of config releases versions rollback roll back 配置历史 历史 版本 发布记录 回滚',
  alarms: 'alarms alerts firing 告警 报警',
  doctor: 'doctor troubleshooting diagnose diagnosis support bundle authentication 诊断 体检 鉴权',
  thresholds: 'thresholds conditions alarm alert 阈值 条件 告警',
  silences: 'silences mute maintenance alarm alert 静默 屏蔽 告警',
  receivers: 'receivers notifications notify webhook dingtalk wecom feishu lark slack mail email alarm alert 接收方 通知 钉钉 企业微信 飞书 邮件 告警',
  nodes: 'nodes cluster members leader quorum raft 节点 集群',
  charts: 'charts metrics monitoring cpu memory latency pushes 图表 监控 指标 内存',
  backups: 'backups snapshot restore 备份 快照 恢复',
  server: 'server settings properties 服务端配置项 服务器配置 参数',
  switches: 'switches flags 开关',
  teams: 'teams members access rights permissions grant 团队 成员 权限 授权',
  namespaces: 'namespaces tenants environments protection policy require approval 命名空间 租户 环境 保护 策略 审批',
  users: 'users accounts access reset password 用户 账号 密码',
  roles: 'roles rbac 角色',
  permissions: 'permissions rights rbac grant explain 权限 授权',
  applications: 'applications apps service accounts credentials rotate rotation 应用 应用账号 凭据 轮换',
  tokens: 'tokens api keys credentials 令牌 密钥 凭据',
  sessions: 'sessions logout 会话',
};

/** The names of pages and actions in the Nacos console, by the place that replaces them. */
const nacosNames: Record<string, string> = {
  services: 'servicemanagement management list details create subscribers 服务管理 服务列表 服务详情 创建服务 订阅者 订阅者列表',
  configs:
    'configurations configmanagement management list details clone synchronize query import 导入 配置管理 配置列表 配置详情 配置编辑 克隆 同步配置 导出配置',
  import: 'configuration 导入配置',
  traffic: 'beta',
  teams: 'roles 角色',
  clients: 'subscriber list 订阅者列表',
  listeners: 'listening query 监听查询',
  history: 'historical details configuration 历史版本 历史详情 配置回滚',
  nodes: 'management list clustermanagement 集群管理 节点列表',
  namespaces: 'create 新建命名空间',
  users: 'user list management authority control 用户列表 用户管理 权限控制',
  roles: 'role management binding 角色管理 绑定角色',
  permissions: 'privilege management 权限管理',
};

/** Returns all words that find a place, apart from its title. */
export const keywordsOf = (id: PlaceId) => `${synonyms[id]} ${nacosNames[id] ?? ''}`;

/** Other names of the palette's actions, including those of the Nacos console. */
export const actionKeywords: Record<string, string> = {
  new: 'create new configuration 新建配置 创建配置',
  approval: 'set up setup require approval approve approvers review policy 设置审批 审批人 审批策略 审核',
  settings: 'setting center 设置中心',
};

// Reports whether text starts with word, allowing one substituted, missing or extra letter, or one transposition.
function beginsNearly(text: string, word: string): boolean {
  let same = 0;
  while (same < word.length && text[same] === word[same]) same++;
  const [rest, left] = [text.slice(same), word.slice(same)];
  const swapped = left.slice(1, 2) + left.slice(0, 1) + left.slice(2);
  return [left.slice(1), swapped].some((one) => rest.startsWith(one)) || [left, left.slice(1)].some((one) => rest.startsWith(one, 1));
}

/** The match distance for each kind of match. Lower is better. */
export const distances = { title: 0, synonym: 1, partOfTitle: 2, part: 3, slip: 4 };

function distanceOf(word: string, title: string[], others: string[]): number {
  const whole = (one: string) => [word, `${word}s`, `${word}es`].includes(one) || `${one}s` === word;
  // Chinese has no spaces, so a query word can be part of a word or contain several words.
  const han = /\p{Script=Han}/u.test(word);
  const part = (one: string) => (han ? one.includes(word) || word.includes(one) : one.startsWith(word));
  if (title.some(whole)) return distances.title;
  if (others.some(whole)) return distances.synonym;
  if (title.some(part)) return distances.partOfTitle;
  if (others.some(part)) return distances.part;
  return !han && word.length > 4 && [...title, ...others].some((one) => beginsNearly(one, word)) ? distances.slip : Infinity;
}

const wordsOf = (text: string) =>
  text
    .toLowerCase()
    .split(/[\s/:：()?？]+/)
    .filter(Boolean);

/**
 * Returns the distance of a query from a title and its synonyms. It is the distance of the worst word, or Infinity if
 * any word has no match.
 */
export function distance(typed: string, title: string, others = ''): number {
  return Math.max(0, ...wordsOf(typed).map((word) => distanceOf(word, wordsOf(title), wordsOf(others))));
}

const rolloutWords = 'beta gray grey canary 灰度';

// The tasks that have another name or another place in the Nacos console. The labels come from the catalog, so a hint always
// matches its controls. Among equally good results, the palette lists the places in this order.
const hints: [place: PlaceId, keywords: string, text: (t: Dictionary) => string][] = [
  ['configs', rolloutWords, (t) => t.palette.hints.beta(t.config.gray, t.gray.start)],
  ['traffic', rolloutWords, (t) => t.palette.hints.rollouts(t.config.gray, t.summary.tabs.traffic)],
  ['overview', rolloutWords, (t) => t.palette.hints.running],
  ['configs', 'clone 克隆', (t) => t.palette.hints.clone(t.configs.clone)],
  ['import', 'import 导入', (t) => t.palette.hints.import],
  ['configs', 'import export 导入 导出', (t) => t.palette.hints.transfer(t.configs.import, t.configs.exportAll, t.configs.export)],
  ['services', 'subscribers 订阅者', (t) => t.palette.hints.subscribers(t.summary.tabs.callers)],
  ['clients', 'subscribers 订阅者', (t) => t.palette.hints.subscriptions],
  ['listeners', 'listening listeners 监听', (t) => t.palette.hints.listeners(t.why.findListener)],
  ['history', 'historical versions 历史版本', (t) => t.palette.hints.versions(t.config.history, t.history.restore)],
  ['roles', 'roles 角色', (t) => t.palette.hints.roles(t.access.bind)],
  ['permissions', 'permissions privilege 权限', (t) => t.palette.hints.permissions(t.access.grant)],
  ['teams', 'permissions roles 权限 角色', (t) => t.palette.hints.teams(t.teams.create)],
];

/** Returns the instruction for the task that a query names at a place, if there is one. A lower rank is listed first. */
export function hintFor(t: Dictionary, typed: string, id: PlaceId): { text: string; rank: number } | undefined {
  // One or two Latin letters do not identify a task.
  const words = wordsOf(typed).filter((word) => !/^[a-z]{1,2}$/.test(word));
  const rank = hints.findIndex(([place, keywords]) => place === id && words.some((word) => distance(word, keywords) < Infinity));
  const hint = hints[rank];
  return hint && { text: hint[2](t), rank };
}

const dots = (text: string) => secretsIn(text).reduceRight((shown, { from, to }) => `${shown.slice(0, from)}••••••${shown.slice(to)}`, text);

/** Masks the secret values in a config line, including lines with several keys, as in JSON and URLs. */
export const withoutSecrets = (line: string) =>
  dots(line)
    .split(/(?<=[{,;?&])/)
    .map(dots)
    .join('');
