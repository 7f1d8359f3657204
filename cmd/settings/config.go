package settings

import "time"

// Config holds the config management settings.
type Config struct {
	RetentionDays      int           // nacos.config.retention.days: retention of config history
	HistoryVersions    int           // pharos.config.history.versions: rows kept per config; 0 is no limit
	MaxContent         int64         // maxContent: maximum config length in characters (UTF-16 code units)
	Cache              int64         // pharos.config.cache: size of the content cache in bytes
	ManageCapacity     bool          // isManageCapacity: count usage per group and namespace
	CapacityLimitCheck bool          // isCapacityLimitCheck: reject writes that exceed a quota
	ClusterQuota       int           // defaultClusterQuota: total number of configs
	GroupQuota         int           // defaultGroupQuota: configs per group
	TenantQuota        int           // defaultTenantQuota: configs per namespace
	MaxSize            int           // defaultMaxSize: config size quota in bytes
	MaxAggrCount       int           // defaultMaxAggrCount: parts per aggregated config
	MaxAggrSize        int           // defaultMaxAggrSize: bytes per part
	CorrectUsage       time.Duration // correctUsageDelay: interval between usage recounts
	ExpansionPercent   int           // initialExpansionPercent: headroom for a scope that is already at its default quota, in percent of that quota
	GrayVersions       int           // nacos.config.gray.version.max.count: canary versions per config
	GrayCompatible     bool          // nacos.config.gray.compatible.model: also write the old beta and tag tables
	SearchQueue        int           // nacos.config.search.max_capacity: maximum queued content searches
	SearchThreads      int           // nacos.config.search.max_thread: maximum concurrent content searches
	SearchWait         time.Duration // nacos.config.search.wait_timeout
	PushMaxRetry       int           // nacos.config.push.maxRetryTime; has no effect
	PushTimeout        time.Duration // nacos.config.push.timeout; has no effect
	PushBatch          int           // nacos.config.push.batchSize: fuzzy-watch keys in one message
	FuzzyPatterns      int           // nacos.config.fuzzy.watch.max.pattern.count
	FuzzyMatches       int           // nacos.config.fuzzy.watch.max.pattern.match.config.count
	MaxParked          int           // pharos.config.listen.parked: maximum waiting long polls; 0 means 100,000
	EncryptionKey      string        // pharos.config.encryption.key (secret): Base64 32-byte key for encryption at rest
	EncryptionOldKeys  []string      // pharos.config.encryption.old-keys (secret): used only for decryption
	// These Nacos 1.x HTTP notification settings have no effect. They are only reported by the
	// server/state endpoint.
	NotifyConnectTimeout    int  // notifyConnectTimeout, ms
	NotifySocketTimeout     int  // notifySocketTimeout, ms
	HealthCheck             bool // isHealthCheck
	MaxHealthCheckFailCount int  // maxHealthCheckFailCount
}

func defaultConfig() Config {
	return Config{
		RetentionDays: 30, MaxContent: 10 << 20, Cache: 32 << 20,
		ManageCapacity: true, ClusterQuota: 100_000, GroupQuota: 200, TenantQuota: 200,
		MaxSize: 100 << 10, MaxAggrCount: 10_000, MaxAggrSize: 1024,
		CorrectUsage: 10 * time.Minute, ExpansionPercent: 100,
		GrayVersions: 10, GrayCompatible: true,
		SearchQueue: 4, SearchThreads: 2, SearchWait: 8 * time.Second,
		PushMaxRetry: 50, PushTimeout: 3 * time.Second, PushBatch: 20,
		FuzzyPatterns: 20, FuzzyMatches: 500,
		NotifyConnectTimeout: 100, NotifySocketTimeout: 200, HealthCheck: true, MaxHealthCheckFailCount: 12,
	}
}

func (c *Config) keys() []settingDef {
	keys := append(c.contentKeys(), c.quotaKeys()...)
	return append(keys, c.watchKeys()...)
}

func (c *Config) contentKeys() []settingDef {
	return []settingDef{
		{name: "nacos.config.retention.days", doc: "Number of days to retain config history.", value: number(&c.RetentionDays, 1, 36500)},
		{name: "pharos.config.history.versions", doc: "Maximum number of history entries to retain per config. 0 means no limit.", value: number(&c.HistoryVersions, 0, 1<<30)},
		{name: "maxContent", doc: "Maximum size of a config's content.", value: size(&c.MaxContent, 1<<10, 1<<30)},
		{name: "pharos.config.cache", doc: "Size of the in-memory cache of recently used config content. Content that is not cached is read from disk.", value: size(&c.Cache, 1<<20, 1<<40)},
		{name: "nacos.config.gray.version.max.count", doc: "Maximum number of canary (gray) versions per config.", value: number(&c.GrayVersions, 1, 10_000)},
		{name: "nacos.config.gray.compatible.model", doc: "Also write canary versions to the beta and tag tables that older Nacos versions read.", value: boolean(&c.GrayCompatible)},
		{name: "nacos.config.search.max_capacity", doc: "Maximum number of queued searches of config content.", value: number(&c.SearchQueue, 1, 10_000)},
		{name: "nacos.config.search.max_thread", doc: "Maximum number of concurrent searches of config content.", value: number(&c.SearchThreads, 1, 1000)},
		{name: "nacos.config.search.wait_timeout", doc: "Timeout for a search of config content, in milliseconds.", value: millis(&c.SearchWait, time.Millisecond, time.Hour)},
		{name: "pharos.config.encryption.key", secret: true, doc: "Base64-encoded 32-byte key for encrypting config content at rest. If empty, content is stored unencrypted.", value: aesKey(&c.EncryptionKey)},
		{name: "pharos.config.encryption.old-keys", secret: true, doc: "Previous values of `pharos.config.encryption.key`, separated by commas. Pharos uses them only to decrypt content.", value: list(&c.EncryptionOldKeys)},
	}
}

func (c *Config) quotaKeys() []settingDef {
	const maxValue = 1 << 30
	return []settingDef{
		{name: "isManageCapacity", doc: "Track the number of configs in each group and namespace, for quotas.", value: boolean(&c.ManageCapacity)},
		{name: "isCapacityLimitCheck", doc: "Reject config writes that exceed a quota.", value: boolean(&c.CapacityLimitCheck)},
		{name: "defaultClusterQuota", doc: "Default quota for the total number of configs. Enforced only if `isCapacityLimitCheck` is `true`.", value: number(&c.ClusterQuota, 0, maxValue)},
		{name: "defaultGroupQuota", doc: "Default quota for the number of configs in a group. Enforced only if `isCapacityLimitCheck` is `true`.", value: number(&c.GroupQuota, 0, maxValue)},
		{name: "defaultTenantQuota", doc: "Default quota for the number of configs in a namespace. Enforced only if `isCapacityLimitCheck` is `true`.", value: number(&c.TenantQuota, 0, maxValue)},
		{name: "defaultMaxSize", doc: "Default quota for the size of a config, in bytes. Enforced only if `isCapacityLimitCheck` is `true`.", value: number(&c.MaxSize, 0, maxValue)},
		{name: "defaultMaxAggrCount", doc: "Default quota for the number of parts in an aggregated config.", value: number(&c.MaxAggrCount, 0, maxValue)},
		{name: "defaultMaxAggrSize", doc: "Default quota for the size of each part of an aggregated config, in bytes.", value: number(&c.MaxAggrSize, 0, maxValue)},
		{name: "correctUsageDelay", doc: "Interval between recounts of quota usage, in seconds.", value: seconds(&c.CorrectUsage, time.Second, 365*24*time.Hour)},
		{name: "initialExpansionPercent", doc: "Headroom for a group or namespace that has already reached the default quota when Pharos starts tracking it. Its quota becomes its usage plus this percentage of the default quota.", value: number(&c.ExpansionPercent, 0, 10_000)},
	}
}

func (c *Config) watchKeys() []settingDef {
	return []settingDef{
		{name: "nacos.config.push.maxRetryTime", inert: true, doc: "In Nacos, it sets the maximum number of attempts to notify a gRPC listener of a config change.", value: number(&c.PushMaxRetry, 0, 10_000)},
		{name: "nacos.config.push.timeout", inert: true, doc: "In Nacos, it sets the timeout for a gRPC listener to acknowledge a config change.", value: millis(&c.PushTimeout, time.Millisecond, time.Hour)},
		{name: "nacos.config.push.batchSize", doc: "Maximum number of configs listed in one fuzzy watch notification.", value: number(&c.PushBatch, 1, 10_000)},
		{name: "nacos.config.fuzzy.watch.max.pattern.count", doc: "Maximum number of distinct fuzzy watch patterns for configs on each node.", value: number(&c.FuzzyPatterns, 1, 1<<20)},
		{name: "nacos.config.fuzzy.watch.max.pattern.match.config.count", doc: "Maximum number of configs that a fuzzy watch pattern can match.", value: number(&c.FuzzyMatches, 1, 1<<20)},
		{name: "pharos.config.listen.parked", doc: "Maximum number of long-polling config requests that can wait on a node at the same time. 0 means 100,000.", value: number(&c.MaxParked, 0, 1<<30)},
		{name: "notifyConnectTimeout", inert: true, doc: "Pharos only reports the value at the `server/state` endpoint.", value: number(&c.NotifyConnectTimeout, 0, 1<<30)},
		{name: "notifySocketTimeout", inert: true, doc: "Pharos only reports the value at the `server/state` endpoint.", value: number(&c.NotifySocketTimeout, 0, 1<<30)},
		{name: "isHealthCheck", inert: true, doc: "Pharos only reports the value at the `server/state` endpoint.", value: boolean(&c.HealthCheck)},
		{name: "maxHealthCheckFailCount", inert: true, doc: "Pharos only reports the value at the `server/state` endpoint.", value: number(&c.MaxHealthCheckFailCount, 0, 1<<30)},
	}
}
