package packages

import (
	"os"
	"slices"
	"testing"

	"go.yaml.in/yaml/v3"
)

// valueEffect describes how setting a chart value changes the rendered objects. filter is a jq
// filter over the objects, keyed by kind. It must return want, or value if want is empty. An empty
// filter means that the value changes nothing. requires holds other values that must also be set.
type effect struct{ value, filter, gives, beside string }

const (
	ofPod       = ".StatefulSet.spec.template.spec"
	ofContainer = ofPod + ".containers[0]"
	ofEnv       = ofContainer + ".env | from_entries | "
	ofClaim     = ".StatefulSet.spec.volumeClaimTemplates[0].spec"
	withPolicy  = "networkPolicy.enabled=true"
	withJob     = "maintenance.enabled=true,maintenance.args={recover}"
)

var effects = map[string]effect{
	"image.repository":    {value: `"r.test/p"`, filter: ofContainer + `.image | split(":")[0]`},
	"image.tag":           {value: `"7"`, filter: ofContainer + `.image | split(":")[1]`},
	"image.pullPolicy":    {value: `"Never"`, filter: ofContainer + ".imagePullPolicy"},
	"imagePullSecrets":    {value: `[{"name":"pull"}]`, filter: ofPod + ".imagePullSecrets"},
	"replicas":            {value: `5`, filter: `[.StatefulSet.spec.replicas, (` + ofEnv + `.NACOS_SERVERS | split(" ") | length)]`, gives: `[5,5]`},
	"podManagementPolicy": {value: `"OrderedReady"`, filter: ".StatefulSet.spec.podManagementPolicy"},
	"clusterDomain":       {value: `"k.test"`, filter: ofEnv + `[.NACOS_SERVERS, .NACOS_SERVER_IP] | map(contains(".svc.k.test"))`, gives: `[true,true]`},
	"existingSecret":      {value: `"own"`, filter: "[.Secret, " + ofContainer + ".env[].valueFrom.secretKeyRef.name | values]", gives: `["own","own"]`},
	"env":                 {value: `{"A":20000000,"B":true}`, filter: ofEnv + "[.A, .B]", gives: `["20000000","true"]`},
	"envFrom":             {value: `[{"secretRef":{"name":"db"}}]`, filter: ofContainer + ".envFrom"},
	"contextPath": {
		value: `"/p"`, filter: "[(" + ofEnv + ".PHAROS_CONTEXT_PATH), (" + ofContainer + `[].httpGet?.path | rtrimstr("/v1/console/health/liveness") | rtrimstr("/v1/console/health/readiness") | values)]`,
		gives: `["/p","/p","/p","/p"]`,
	},
	"probeScheme":        {value: `"HTTPS"`, filter: "[" + ofContainer + "[].httpGet?.scheme | values]", gives: `["HTTPS","HTTPS","HTTPS"]`},
	"dns":                {value: `true`, filter: "[(.Service.spec.ports[] | select(.port == 53).targetPort), (" + ofEnv + ".PHAROS_DNS_PORT)]", gives: `[5353,5353,"5353"]`},
	"serviceAccountName": {value: `"backups"`, filter: ofPod + ".serviceAccountName"},

	"service.type":        {value: `"LoadBalancer"`, filter: ".Service.spec.type"},
	"service.nodePort":    {value: `30100`, filter: "[.Service.spec.ports[].nodePort]", gives: `[30100,31100]`, beside: "service.type=NodePort"},
	"service.annotations": {value: `{"a":"b"}`, filter: ".Service.metadata.annotations"},

	"maintenance.enabled": {value: `true`, filter: ".StatefulSet.spec.replicas", gives: `0`},
	"maintenance.pod":     {value: `2`, filter: "[.PersistentVolumeClaim.metadata.name, .Job.spec.template.spec.volumes[0][].claimName?]", gives: `["data-pharos-2","data-pharos-2"]`, beside: withJob},
	"maintenance.args":    {value: `["recover",20000000]`, filter: ".Job.spec.template.spec.containers[0].args", gives: `["recover","20000000"]`, beside: "maintenance.enabled=true"},
	"maintenance.serve":   {value: `true`, filter: "[.Job, .StatefulSet.spec.replicas]", gives: `[null,1]`, beside: withJob},

	"storage.size":      {value: `"3Gi"`, filter: ofClaim + ".resources.requests.storage"},
	"storage.className": {value: `"fast"`, filter: ofClaim + ".storageClassName"},

	"networkPolicy.enabled": {value: `true`, filter: ".NetworkPolicy.spec.ingress[1].ports", gives: `[{"port":8848},{"port":9848}]`},
	"networkPolicy.from":    {value: `[{"namespaceSelector":{}}]`, filter: ".NetworkPolicy.spec.ingress[1].from", beside: withPolicy},
	"networkPolicy.egress":  {value: `[{"ports":[{"port":3306}]}]`, filter: ".NetworkPolicy.spec.egress[2:]", beside: withPolicy},

	"resources":                 {value: `{"limits":{"memory":"2Gi"}}`, filter: ofContainer + ".resources | {limits}"},
	"podSecurityContext":        {value: `{"runAsUser":7}`, filter: ofPod + ".securityContext | {runAsUser}"},
	"podAnnotations":            {value: `{"a":"b"}`, filter: ".StatefulSet.spec.template.metadata.annotations"},
	"priorityClassName":         {value: `"high"`, filter: ofPod + ".priorityClassName"},
	"nodeSelector":              {value: `{"a":"b"}`, filter: ofPod + ".nodeSelector"},
	"tolerations":               {value: `[{"operator":"Exists"}]`, filter: ofPod + ".tolerations"},
	"topologySpreadConstraints": {value: `[{"maxSkew":1}]`, filter: ofPod + ".topologySpreadConstraints"},
	"affinity":                  {value: `{"nodeAffinity":{}}`, filter: ofPod + ".affinity"},
	"volumes":                   {value: `[{"name":"tls"}]`, filter: "[" + ofPod + ".volumes[]?, .Job.spec.template.spec.volumes[1:][] | .name]", gives: `["tls","tls"]`, beside: withJob},
	"volumeMounts":              {value: `[{"name":"tls","mountPath":"/tls"}]`, filter: ofContainer + ".volumeMounts[1:]"},

	// Helm passes these values to a subchart.
	"enabled": {value: `true`},
	"global":  {value: `{"a":"b"}`},
}

// schema holds the part of a JSON schema that the test uses.
type schema struct{ Properties map[string]schema }

// valueNames returns the dotted names of all values in the schema, and of any values that appear
// only in defaults.
func (s schema) names(prefix string, defaults map[string]any) (all []string) {
	for name := range defaults {
		if _, ok := s.Properties[name]; !ok {
			all = append(all, prefix+name)
		}
	}
	for name, inner := range s.Properties {
		if inner.Properties == nil {
			all = append(all, prefix+name)
		} else {
			below, _ := defaults[name].(map[string]any)
			all = append(all, inner.names(prefix+name+".", below)...)
		}
	}
	return all
}

func TestEveryValueHasAnEffect(t *testing.T) {
	var s schema
	var defaults map[string]any
	for file, into := range map[string]any{"values.schema.json": &s, "values.yaml": &defaults} {
		text, err := os.ReadFile("../../scripts/packaging/chart/" + file)
		if err == nil {
			err = yaml.Unmarshal(text, into)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	names := s.names("", defaults)
	for _, name := range names {
		if effects[name].value == "" {
			t.Errorf("no test uses the value %s: add it to effects", name)
		}
	}
	for name := range effects {
		if !slices.Contains(names, name) {
			t.Errorf("the chart has no value %s", name)
		}
	}
}
