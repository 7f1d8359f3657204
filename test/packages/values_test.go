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
type valueEffect struct{ value, filter, want, requires string }

const (
	podFilter       = ".StatefulSet.spec.template.spec"
	containerFilter = podFilter + ".containers[0]"
	envFilter       = containerFilter + ".env | from_entries | "
	claimFilter     = ".StatefulSet.spec.volumeClaimTemplates[0].spec"
	withPolicy      = "networkPolicy.enabled=true"
	withJob         = "maintenance.enabled=true,maintenance.args={recover}"
	withIngress     = "ingress.enabled=true,ingress.host=a.test"
	withSync        = "sync.enabled=true"
	syncPodFilter   = ".Deployment.spec.template.spec"
	syncFileFilter  = `(.ConfigMap.data["agent.yaml"] | fromjson)`
	withMonitor     = "serviceMonitor.enabled=true"
)

var effects = map[string]valueEffect{
	"image.repository":    {value: `"r.test/p"`, filter: containerFilter + `.image | split(":")[0]`},
	"image.tag":           {value: `"7"`, filter: containerFilter + `.image | split(":")[1]`},
	"image.pullPolicy":    {value: `"Never"`, filter: containerFilter + ".imagePullPolicy"},
	"imagePullSecrets":    {value: `[{"name":"pull"}]`, filter: podFilter + ".imagePullSecrets"},
	"replicas":            {value: `5`, filter: `[.StatefulSet.spec.replicas, (` + envFilter + `.NACOS_SERVERS | split(" ") | length)]`, want: `[5,5]`},
	"podManagementPolicy": {value: `"OrderedReady"`, filter: ".StatefulSet.spec.podManagementPolicy"},
	"clusterDomain":       {value: `"k.test"`, filter: envFilter + `[.NACOS_SERVERS, .NACOS_SERVER_IP] | map(contains(".svc.k.test"))`, want: `[true,true]`},
	"existingSecret":      {value: `"own"`, filter: "[.Secret, " + containerFilter + ".env[].valueFrom.secretKeyRef.name | values]", want: `["own","own","own"]`},
	"env":                 {value: `{"A":20000000,"B":true}`, filter: envFilter + "[.A, .B]", want: `["20000000","true"]`},
	"envFrom":             {value: `[{"secretRef":{"name":"db"}}]`, filter: containerFilter + ".envFrom"},
	"contextPath": {
		value: `"/p"`, filter: "[(" + envFilter + ".PHAROS_CONTEXT_PATH), (" + containerFilter + `[].httpGet?.path | rtrimstr("/v1/console/health/liveness") | rtrimstr("/v1/console/health/readiness") | values)]`,
		want: `["/p","/p","/p","/p"]`,
	},
	"probeScheme":        {value: `"HTTPS"`, filter: "[" + containerFilter + "[].httpGet?.scheme | values]", want: `["HTTPS","HTTPS","HTTPS"]`},
	"dns":                {value: `true`, filter: "[(.Service.spec.ports[] | select(.port == 53).targetPort), (" + envFilter + ".PHAROS_DNS_PORT)]", want: `[5353,5353,"5353"]`},
	"serviceAccountName": {value: `"backups"`, filter: podFilter + ".serviceAccountName"},

	"service.type":        {value: `"LoadBalancer"`, filter: ".Service.spec.type"},
	"service.nodePort":    {value: `30100`, filter: "[.Service.spec.ports[].nodePort]", want: `[30100,31100]`, requires: "service.type=NodePort"},
	"service.annotations": {value: `{"a":"b"}`, filter: ".Service.metadata.annotations"},

	"maintenance.enabled": {value: `true`, filter: ".StatefulSet.spec.replicas", want: `0`},
	"maintenance.pod":     {value: `2`, filter: "[.PersistentVolumeClaim.metadata.name, .Job.spec.template.spec.volumes[0][].claimName?]", want: `["data-pharos-2","data-pharos-2"]`, requires: withJob},
	"maintenance.args":    {value: `["recover",20000000]`, filter: ".Job.spec.template.spec.containers[0].args", want: `["recover","20000000"]`, requires: "maintenance.enabled=true"},
	"maintenance.trial":   {value: `true`, filter: "[.PersistentVolumeClaim, .Job.spec.template.spec.volumes[0].emptyDir]", want: `[null,{}]`, requires: withJob},
	"maintenance.serve":   {value: `true`, filter: "[.Job, .StatefulSet.spec.replicas]", want: `[null,1]`, requires: withJob},

	"storage.size":      {value: `"3Gi"`, filter: claimFilter + ".resources.requests.storage"},
	"storage.className": {value: `"fast"`, filter: claimFilter + ".storageClassName"},

	"backup.size": {
		value: `"3Gi"`, filter: "[.PersistentVolumeClaim.spec.resources.requests.storage, " + containerFilter + ".volumeMounts[1].mountPath, (" + envFilter + ".PHAROS_BACKUP_TARGET)]",
		want: `["3Gi","/backups","/backups/$(POD_NAME)"]`,
	},
	"backup.className":     {value: `"nfs"`, filter: ".PersistentVolumeClaim.spec.storageClassName", requires: "backup.size=1Gi"},
	"backup.existingClaim": {value: `"own"`, filter: "[.PersistentVolumeClaim, " + podFilter + ".volumes[0].persistentVolumeClaim.claimName]", want: `[null,"own"]`, requires: "backup.size=1Gi"},

	"ingress.enabled":     {value: `true`, filter: ".Ingress.spec.rules[0] | [.host, (.http.paths[0] | .path, .backend.service.name)]", want: `["a.test","/nacos","pharos"]`, requires: "ingress.host=a.test"},
	"ingress.host":        {value: `"a.test"`}, // has an effect only with ingress.enabled
	"ingress.className":   {value: `"nginx"`, filter: ".Ingress.spec.ingressClassName", requires: withIngress},
	"ingress.tlsSecret":   {value: `"tls"`, filter: ".Ingress.spec.tls", want: `[{"hosts":["a.test"],"secretName":"tls"}]`, requires: withIngress},
	"ingress.annotations": {value: `{"a":"b"}`, filter: ".Ingress.metadata.annotations | {a}", requires: withIngress},

	"serviceMonitor.enabled":   {value: `true`, filter: ".ServiceMonitor.spec.endpoints[0].path", want: `"/nacos/actuator/prometheus"`},
	"serviceMonitor.labels":    {value: `{"a":"b"}`, filter: ".ServiceMonitor.metadata.labels | {a}", requires: withMonitor},
	"serviceMonitor.interval":  {value: `"10s"`, filter: ".ServiceMonitor.spec.endpoints[0].interval", requires: withMonitor},
	"serviceMonitor.tlsConfig": {value: `{"serverName":"a.test"}`, filter: ".ServiceMonitor.spec.endpoints[0].tlsConfig", requires: withMonitor},
	"prometheusRule.enabled":   {value: `true`, filter: ".PrometheusRule.spec.groups[0].name", want: `"pharos"`},
	"prometheusRule.labels":    {value: `{"a":"b"}`, filter: ".PrometheusRule.metadata.labels | {a}", requires: "prometheusRule.enabled=true"},
	"dashboard.enabled":        {value: `true`, filter: `.ConfigMap | [.metadata.labels.grafana_dashboard, .data["pharos.json"] > ""]`, want: `["1",true]`},
	"dashboard.labels":         {value: `{"a":"b"}`, filter: ".ConfigMap.metadata.labels | {a}", requires: "dashboard.enabled=true"},

	"sync.enabled":           {value: `true`, filter: "[.Deployment.spec.replicas, ([.Role.rules[]?.verbs[]] | unique), " + syncPodFilter + ".tolerations[]?.tolerationSeconds]", want: `[1,["list","watch"],15,15]`},
	"sync.namespaces":        {value: `["*"]`, filter: "[.ClusterRoleBinding.roleRef.kind, " + syncFileFilter + ".kubernetes.namespaces[]]", want: `["ClusterRole","*"]`, requires: withSync},
	"sync.registryNamespace": {value: `"prod"`, filter: syncFileFilter + ".namespace", requires: withSync},
	"sync.group":             {value: `"K8S"`, filter: syncFileFilter + ".kubernetes.group", requires: withSync},
	"sync.existingSecret":    {value: `"own"`, filter: syncPodFilter + " | [.initContainers, .volumes[1].secret.secretName]", want: `[null,"own"]`, requires: withSync},
	"sync.caSecret":          {value: `"ca"`, filter: "[" + syncPodFilter + ".volumes[2].secret.secretName, " + syncFileFilter + ".caFile]", want: `["ca","/sync/ca/ca.crt"]`, requires: withSync},
	"sync.resources":         {value: `{"limits":{"memory":"2Gi"}}`, filter: syncPodFilter + ".containers[0].resources | {limits}", requires: withSync},

	"networkPolicy.enabled": {value: `true`, filter: ".NetworkPolicy.spec.ingress[1].ports", want: `[{"port":8848},{"port":9848}]`},
	"networkPolicy.from":    {value: `[{"namespaceSelector":{}}]`, filter: ".NetworkPolicy.spec.ingress[1].from", requires: withPolicy},
	"networkPolicy.egress":  {value: `[{"ports":[{"port":3306}]}]`, filter: ".NetworkPolicy.spec.egress[2:]", requires: withPolicy},

	"resources":                 {value: `{"limits":{"memory":"2Gi"}}`, filter: containerFilter + ".resources | {limits}"},
	"podSecurityContext":        {value: `{"runAsUser":7}`, filter: podFilter + ".securityContext | {runAsUser}"},
	"podLabels":                 {value: `{"a":"b"}`, filter: "[.StatefulSet, .Job | .spec.template.metadata.labels.a]", want: `["b","b"]`, requires: withJob},
	"podAnnotations":            {value: `{"a":"b"}`, filter: ".StatefulSet.spec.template.metadata.annotations"},
	"priorityClassName":         {value: `"high"`, filter: podFilter + ".priorityClassName"},
	"nodeSelector":              {value: `{"a":"b"}`, filter: podFilter + ".nodeSelector"},
	"tolerations":               {value: `[{"operator":"Exists"}]`, filter: podFilter + ".tolerations"},
	"topologySpreadConstraints": {value: `[{"maxSkew":1}]`, filter: podFilter + ".topologySpreadConstraints"},
	"affinity":                  {value: `{"nodeAffinity":{}}`, filter: podFilter + ".affinity"},
	"volumes":                   {value: `[{"name":"tls"}]`, filter: "[" + podFilter + ".volumes[]?, .Job.spec.template.spec.volumes[1:][] | .name]", want: `["tls","tls"]`, requires: withJob},
	"volumeMounts":              {value: `[{"name":"tls","mountPath":"/tls"}]`, filter: containerFilter + ".volumeMounts[1:]"},

	// This value affects only upgrades; see TestChartUpgradeChecks.
	"confirmScaleDown": {value: `true`},

	// Helm passes these values to a subchart.
	"enabled": {value: `true`},
	"global":  {value: `{"a":"b"}`},
}

// schema holds the part of a JSON schema that the test uses.
type schema struct{ Properties map[string]schema }

// valueNames returns the dotted names of all values in the schema, and of any values that appear
// only in defaults.
func (s schema) valueNames(prefix string, defaults map[string]any) (all []string) {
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
			all = append(all, inner.valueNames(prefix+name+".", below)...)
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
	names := s.valueNames("", defaults)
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
