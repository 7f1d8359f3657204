package settings

import "github.com/pharos-registry/pharos/service/base/egress"

// RateLimit limits the rate of each client's HTTP and gRPC requests to one node.
type RateLimit struct {
	Rate    int      // pharos.rate-limit.requests: requests per second; 0 means no limit
	Burst   int      // pharos.rate-limit.burst: 0 means 10 times Rate
	By      string   // pharos.rate-limit.by: address or account
	Proxies []string // pharos.rate-limit.trusted-proxies: CIDR ranges, IP addresses or service/base/egress keywords
}

func defaultRateLimit() RateLimit { return RateLimit{By: "address", Proxies: []string{egress.None}} }

func (r *RateLimit) keys() []settingDef {
	return []settingDef{
		{
			name: "pharos.rate-limit.requests", value: number(&r.Rate, 0, 1_000_000),
			doc: "Maximum number of HTTP and gRPC requests per second from one client to one node. Heartbeats, health checks and the console are exempt. 0 disables the limit.",
		},
		{
			name: "pharos.rate-limit.burst", value: number(&r.Burst, 0, 10_000_000),
			doc: "Number of requests that an idle client can send at once, such as at startup. 0 means 10 times `pharos.rate-limit.requests`.",
		},
		{
			name: "pharos.rate-limit.by", value: oneOf(&r.By, "address", "account"),
			doc: "What counts as one client. With `address`, each account has a separate limit at each address. With `account`, all addresses of an account share one limit. Unauthenticated requests are always limited by address.",
		},
		{
			name: "pharos.rate-limit.trusted-proxies", value: networkList(&r.Proxies),
			doc: "Networks of your load balancers. For their connections, the rate limit uses the last address in `X-Forwarded-For`, or the address that a gRPC client reports.",
		},
	}
}
