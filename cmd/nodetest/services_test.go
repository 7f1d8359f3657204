package nodetest_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/pharos-registry/pharos/cmd/nodetest"
)

func TestServiceListFiltersAndSorts(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		l := nodetest.Cluster(t, 3)
		m, other := l.Nodes[0], l.Nodes[2]
		const list, instance = "/v3/console/ext/services?namespaceId=public", "/v1/ns/instance?port=80&serviceName="
		const lasting = "&metadata=preserved.heart.beat.timeout=3600000,preserved.ip.delete.timeout=3600000"
		send(t, m, "POST "+instance+"cart&ip=127.0.0.1"+lasting+",owner=zoe", "POST "+instance+"pay&ip=127.0.0.2"+lasting,
			"POST "+instance+"orders&ip=127.0.0.3"+lasting, "POST "+instance+"orders&ip=127.0.0.4"+lasting, "POST "+instance+"orders&ip=127.0.0.5"+lasting,
			"PUT /v3/admin/governance/card?serviceName=soon&lifecycle=planned&owner=ann")
		waitForText(l, other, time.Minute, list+"&state=up", true, `"totalCount":3`)
		time.Sleep(10 * time.Second) // so that these instances become the baseline
		send(t, m, "DELETE "+instance+"orders&ip=127.0.0.4", "DELETE "+instance+"orders&ip=127.0.0.5", "DELETE "+instance+"pay&ip=127.0.0.2")
		const first = `"pageItems":[{"namespaceId":"public","groupName":"DEFAULT_GROUP","serviceName":`
		waitForText(l, other, time.Minute, list, true, `"down":1,"degraded":1`)
		for query, texts := range map[string][]string{
			"":                                {`"totalCount":3`},
			"&state=shrunk":                   {`"totalCount":1`, first + `"orders"`},
			"&state=degraded":                 {`"totalCount":1`, first + `"orders"`},
			"&state=down":                     {`"totalCount":1`, first + `"pay"`},
			"&state=healthy":                  {`"totalCount":2`},
			"&details=true":                   {`"totalCount":4`, `"owner":"zoe"`, `"target":99.9`},
			"&details=true&state=empty":       {`"totalCount":1`, `"empty":1`},
			"&details=true&sort=owner":        {first + `"soon"`, `"registered":false`},
			"&details=true&text=ZOE":          {`"totalCount":1`, first + `"cart"`},
			"&details=true&unowned=true":      {`"totalCount":2`},
			"&details=true&serviceName=soon":  {`"totalCount":1`},
			"&details=true&lifecycle=odd":     {"lifecycle must be"},
			"&board=true&sort=sla":            {first + `"pay"`, `"counts":{"down":1,"degraded":1`},
			"&all=true&board=true&sort=sla":   {first + `"pay"`},
			"&sort=sla&pageNo=2&pageSize=1":   {first + `"orders"`},
			"&details=true&lifecycle=planned": {`"totalCount":1`},
		} {
			for _, text := range texts {
				waitForText(l, other, 0, list+query, true, text)
			}
		}
		const alarms = "/v3/admin/governance/alarm/list?serviceName="
		waitForText(l, other, time.Minute, alarms+"pay", true, `"condition":"service_down"`)
		waitForText(l, other, 0, alarms+"cart", true, `"totalCount":0`)
	})
}

func TestCallersOfAllNodes(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		l := nodetest.Cluster(t, 3)
		const ext, limit, lookup = "/v3/console/ext/", "PUT /v3/admin/governance/intention?serviceName=orders", "GET /v1/ns/instance/list?serviceName=orders&app="
		m, other := l.Nodes[0], l.Nodes[2]
		send(t, m, "POST /v1/ns/instance?serviceName=orders&ip=127.0.0.7&port=80&ephemeral=false", limit+"&allow=app:web&dubbo=orders")
		time.Sleep(time.Second)
		send(t, m, lookup+"web", lookup+"batch")
		send(t, l.Nodes[1], lookup+"batch")
		for _, text := range []string{`"totalCount":2`, `"mode":"observe","denied":1`, `"pageItems":[{"from":{"kind":"application","name":"batch"}`, `"known":1,"denied":1`, `"lookups":2`} {
			waitForText(l, other, 0, ext+"callers?serviceName=orders", true, text)
		}
		waitForText(l, other, 0, ext+"callers?serviceName=orders&q=we", true, `"totalCount":1`)
		waitForText(l, other, 0, ext+"callers/denied", true, `"counts":{"DEFAULT_GROUP@@orders":1}`)
		waitForText(l, other, 0, ext+"topology?days=1", true, `"denied":"observe"`)
		waitForText(l, other, 0, ext+"topology?days=1&focus=application:web", false, `"denied"`)

		send(t, m, limit+"&mode=enforce", `POST /v1/cs/configs?group=SENTINEL_GROUP&dataId=orders-flow-rules&content=[{"resource":"/","count":1}]`)
		const rules = "/v3/admin/governance/rule/list"
		waitForText(l, other, time.Minute, rules, true, `"totalCount":2`)
		waitForText(l, other, 0, rules+"?callers=true", true, "orders.condition-router")
		waitForText(l, other, 0, rules+"?callers=true", false, "orders-flow-rules")
		waitForText(l, other, 0, ext+"topology?days=1&groupBy=group", true, `"denied":"enforce"`)
	})
}
