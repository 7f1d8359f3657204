package rules

import (
	"encoding/json"
	"os"
	"regexp"
	"strings"
	"testing"

	st "github.com/pharos-registry/pharos/service/servicetest"
)

func TestValidationProblems(t *testing.T) {
	for _, c := range [][3]string{
		{"a-flow-rules", "{}", " type"},
		{"a-flow-rules", "[null,{'resource':' ','count':'NaN','grade':2}]", "/0 required, /1/resource required, /1/grade choice, /1/count type"},
		{"a-flow-rules", "[{'resource':'r','limitApp':'a,b','count':-1,'strategy':1}]", "/0/limitApp oneCaller, /0/count least, /0/refResource required"},
		{"a-flow-rules", "[{'resource':'r','count':'1','controlBehavior':2,'warmUpPeriodSec':0,'maxQueueingTimeMs':0,'regex':true}]", "/0/maxQueueingTimeMs least, /0/regex regex"},
		{"a-flow-rules", "[{'resource':'r','count':1,'clusterMode':true,'clusterConfig':{'sampleCount':3}}]", "/0/clusterConfig/flowId required, /0/clusterConfig/windowIntervalMs multiple"},
		{"a-degrade-rules", "[{'resource':'r','grade':1,'count':50},{'resource':'r','count':50,'timeWindow':1.5}]", "/0/count most, /0/timeWindow required, /1/timeWindow type"},
		{"a-authority-rules", "[{'resource':'r','limitApp':'a, b'},{'resource':'r','limitApp':'c'}]", "/0/limitApp spaces, /1/resource duplicate"},
		{"a-system-rules", "[{'qps':-1},{'highestCpuUsage':80}]", "/0 noLimit, /1/highestCpuUsage most"},
		{"a-gw-flow-rules", "[{'resource':'r','count':1,'interval':1,'intervalUnit':1,'paramItem':{'parseStrategy':2}}]", "/0/paramItem/fieldName required, /0/intervalSec interval"},
		{"a.tag-router", "{'key':'a','tags':[{'name':'x'},{'name':'y','match':[{'key':'k','value':{}}]}]}", "/tags/0 either, /tags/1/match/0/value empty, /tags/1/match version"},
		{"a.B.condition-router", "{'key':'a.B','scope':'service','conditions':[]}", "/scope scope, /conditions empty"},
		{"a.condition-router", "{'key':'a','conditions':['a==1 => b=2','a=1 && b=2 =>','=> a=1 => b=1','true => false']}", "/conditions/0 syntax, /conditions/1 syntax, /conditions/2 syntax"},
		{"a.condition-router", "{'key':'a','configVersion':'v3.1','conditions':['=> a=1']}", "/conditions/0 type"},
		{"a.B:1:g.configurators", "{'key':'a.B:1:g','configs':[{'parameters':{'a':'1&2'}}]}", "/scope required, /key key, /configs/0/side required, /configs/0/parameters parameter"},
		{"a.script-router", "{'key':'a','script':'x'}", "/enabled required"},
		{"edge", "[{'id':'a','uri':'orders:80','predicates':['Path']},{'id':'a','uri':'lb://a_b'}]", "/0/uri uri, /0/predicates/0 syntax, /1/uri uri, /1/predicates required"},
		{"edge", "[{'uri':'lb://a','order':'${o:1}','predicates':'${p}'},'${route}']", ""},
		{"edge", "[{'uri':'lb://a','order':null,'predicates':['Path=/']}]", "/0/order null"},
		{"a-system-rules", "[{'qps':100,'avgRt':null}]", "/0/avgRt null"},
		{"a-flow-rules", "[{'resource':'r','count':1,'grade':null,'strategy':null,'limitApp':null}]", "/0/grade null"},
		{"a-flow-rules", "[{'resource':'r','count':1,'warmUpPeriodSec':'soon'}]", "/0/warmUpPeriodSec unused"},
		{"a-degrade-rules", "[{'resource':'r','count':1,'timeWindow':'5.0'}]", "/0/timeWindow digits"},
		{"a.condition-router", "{'key':'a','configVersion':'v3.1','conditions':[{'to':[{'weight':1},{'weight':0}]},{'to':[{'weight':0}]}]}", "/conditions/0/to/1/weight zeroWeight"},
	} {
		k := kindFor(t, "", c[0], "spring.cloud.gateway.routes: []")
		got := validate(k.Root, k.target(c[0]), parseQuoted(t, c[1]))
		st.Equal(t, c[1], st.Join(got, func(p Problem) string { return p.Path + " " + p.Key }), c[2])
	}
}

func TestConsoleHasAllLabels(t *testing.T) {
	words, err := os.ReadFile("../../../ui/src/i18n/en/rules.ts")
	st.Must(t, err)
	_, labels, _ := strings.Cut(string(words), "labels: {")
	catalog, err := json.Marshal(newCatalog())
	st.Must(t, err)
	for _, m := range regexp.MustCompile(`"(label|id)":"(.*?)"`).FindAllStringSubmatch(string(catalog), -1) {
		if (m[1] == "label" && !strings.Contains(labels, " "+m[2]+": ")) || !strings.Contains(string(words), m[2]) {
			t.Errorf("no text for %s", m[0])
		}
	}
}
