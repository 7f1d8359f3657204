package settings

import "time"

// Naming holds the service discovery settings.
type Naming struct {
	ExpireInstance     bool          // nacos.naming.expireInstance: remove instances that stop sending heartbeats
	ClientExpired      time.Duration // nacos.naming.client.expired.time: idle timeout of an HTTP client
	PushTaskDelay      time.Duration // nacos.naming.push.pushTaskDelay: batching window for a service's changes
	PushTimeout        time.Duration // nacos.naming.push.pushTaskTimeout: wait for a push acknowledgment
	PushRetryDelay     time.Duration // nacos.naming.push.pushTaskRetryDelay: delay before retrying a push
	CleanEmptyInterval time.Duration // nacos.naming.clean.empty-service.interval
	CleanEmptyAfter    time.Duration // nacos.naming.clean.empty-service.expired-time
	CleanMetaInterval  time.Duration // nacos.naming.clean.expired-metadata.interval
	CleanMetaAfter     time.Duration // nacos.naming.clean.expired-metadata.expired-time
	MaxMetadataLength  int           // nacos.naming.service.metadata.length, in characters
	ParamCheck         bool          // nacos.core.param.check.enabled
	Warmup             bool          // nacos.naming.data.warmup; has no effect
	SnowflakeWorker    int           // nacos.core.snowflake.worker-id; -1 derives it from the address
	FuzzyPatterns      int           // nacos.naming.fuzzy.watch.max.pattern.count: per node
	FuzzyMatches       int           // nacos.naming.fuzzy.watch.max.pattern.match.service.count: per pattern
	CMDBFile           string        // pharos.naming.cmdb.file: labels for IP addresses
	CMDBURL            string        // pharos.naming.cmdb.url: serves the same format as CMDBFile
	CMDBInterval       time.Duration // nacos.cmdb.dumpTaskInterval: refresh interval of CMDBURL
	CheckCommand       string        // pharos.naming.check.command: custom health check command; empty disables it
	CheckHook          string        // pharos.naming.check.hook: custom health check URL; empty disables it
}

func defaultNaming() Naming {
	return Naming{
		ExpireInstance:     true,
		ClientExpired:      3 * time.Minute,
		PushTaskDelay:      50 * time.Millisecond,
		PushTimeout:        5 * time.Second,
		PushRetryDelay:     time.Second,
		CleanEmptyInterval: time.Minute,
		CleanEmptyAfter:    time.Minute,
		CleanMetaInterval:  5 * time.Second,
		CleanMetaAfter:     time.Minute,
		MaxMetadataLength:  1024,
		ParamCheck:         true,
		SnowflakeWorker:    -1,
		FuzzyPatterns:      20,
		FuzzyMatches:       500,
		CMDBInterval:       time.Hour,
	}
}

func (n *Naming) keys() []settingDef {
	const day = 24 * time.Hour
	return []settingDef{
		{name: "nacos.naming.expireInstance", doc: "Remove ephemeral instances that stop sending heartbeats.", value: boolean(&n.ExpireInstance)},
		{name: "nacos.naming.client.expired.time", doc: "How long an HTTP client can be inactive before its instances are removed, in milliseconds. The instances of an unreachable node also stay listed for this long.", value: millis(&n.ClientExpired, time.Second, day)},
		{
			name: "nacos.naming.push.pushTaskDelay", doc: "After Pharos pushes a service change to subscribers, it batches further changes for this many milliseconds. The first change is pushed immediately, whereas Nacos delays it by 500 milliseconds.", value: millis(&n.PushTaskDelay, 0, time.Minute),
		},
		{name: "nacos.naming.push.pushTaskTimeout", doc: "Timeout for a subscriber to acknowledge a push, in milliseconds. It is extended for large pushes, and while the subscriber acknowledges earlier ones.", value: millis(&n.PushTimeout, 10*time.Millisecond, time.Minute)},
		{name: "nacos.naming.push.pushTaskRetryDelay", doc: "Delay before a failed push to a subscriber is first retried, in milliseconds. Further retries back off.", value: millis(&n.PushRetryDelay, time.Millisecond, time.Minute)},
		{name: "nacos.naming.clean.empty-service.interval", doc: "Interval between scans for empty services to remove, in milliseconds.", value: millis(&n.CleanEmptyInterval, 100*time.Millisecond, day)},
		{name: "nacos.naming.clean.empty-service.expired-time", doc: "How long a service can have no instances before it is removed, in milliseconds.", value: millis(&n.CleanEmptyAfter, 0, 365*day)},
		{name: "nacos.naming.clean.expired-metadata.interval", doc: "Interval between checks for expired metadata of removed instances and services that could not be deleted immediately, in milliseconds.", value: millis(&n.CleanMetaInterval, 100*time.Millisecond, day)},
		{name: "nacos.naming.clean.expired-metadata.expired-time", doc: "How long metadata is retained after its instance or service is removed, in milliseconds.", value: millis(&n.CleanMetaAfter, 0, 365*day)},
		{name: "nacos.naming.service.metadata.length", doc: "Maximum total length of an instance's metadata keys and values, in characters.", value: number(&n.MaxMetadataLength, 1, 1<<20)},
		{name: "nacos.core.param.check.enabled", doc: "Validate the format and length of request parameters, such as service names and data IDs.", value: boolean(&n.ParamCheck)},
		{name: "nacos.naming.data.warmup", inert: true, doc: "In Nacos, it rejects reads until a starting node has loaded instances from the other nodes.", value: boolean(&n.Warmup)},
		{name: "nacos.core.snowflake.worker-id", doc: "Worker ID in the Snowflake instance IDs that this node generates. -1 derives it from the node's address.", value: number(&n.SnowflakeWorker, -1, 1023)},
		{name: "nacos.naming.fuzzy.watch.max.pattern.count", doc: "Maximum number of distinct fuzzy watch patterns for services on each node.", value: number(&n.FuzzyPatterns, 1, 1<<20)},
		{name: "nacos.naming.fuzzy.watch.max.pattern.match.service.count", doc: "Maximum number of services that a fuzzy watch pattern can match.", value: number(&n.FuzzyMatches, 1, 1<<20)},
		{name: "pharos.naming.cmdb.file", doc: "Path of a CMDB file, which assigns labels to IP addresses. Label selectors, rollouts and DNS use these labels.", value: text(&n.CMDBFile)},
		{name: "pharos.naming.cmdb.url", masked: true, doc: "URL that returns CMDB labels for IP addresses, in the same format as `pharos.naming.cmdb.file`.", value: webURL(&n.CMDBURL)},
		{name: "nacos.cmdb.dumpTaskInterval", doc: "Interval between requests to `pharos.naming.cmdb.url`, in seconds.", value: seconds(&n.CMDBInterval, time.Second, 30*day)},
		{name: "pharos.naming.check.command", doc: "Command, with its arguments, that Pharos runs for health checks of type `CUSTOM`. If empty, no command is run.", value: text(&n.CheckCommand)},
		{name: "pharos.naming.check.hook", masked: true, doc: "URL that Pharos calls for health checks of type `CUSTOM`. If empty, no URL is called.", value: webURL(&n.CheckHook)},
	}
}
