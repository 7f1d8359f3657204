package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/pharos-registry/pharos/cmd/internal/databases"
	"github.com/pharos-registry/pharos/cmd/internal/datadir"
	"github.com/pharos-registry/pharos/cmd/node/internal/keyhistory"
	"github.com/pharos-registry/pharos/cmd/settings"
	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/service/auth"
)

// maxPlanServices limits the services that the plan lists by name.
const maxPlanServices = 20

// PlanSection describes one aspect of what a server would do.
type PlanSection struct {
	Title string
	Lines []string
}

// plan describes what the server would do. It omits the sections that have nothing to say.
func (p *preflight) plan(ctx context.Context) []PlanSection {
	return slices.DeleteFunc([]PlanSection{
		{"Mode", []string{p.startup.env.mode()}},
		{"Ports", p.describePorts()},
		{"Storage", append(p.describeStorage(), p.describeMounts()...)},
		{"Recovery copy", p.describeRecoveryCopy(ctx)},
		{"Login", p.describeLogin()},
		{"Tokens", append(p.describeKeyChange(), p.describeTokens()...)},
		{"Accounts", p.describeAccounts(ctx)},
		{"Configs", p.describeConfigs(ctx)},
		{"Stops working", p.describeLosses(ctx)},
	}, func(s PlanSection) bool { return len(s.Lines) == 0 })
}

func (p *preflight) describePorts() []string {
	set := &p.startup.env.settings
	var ports []string
	for _, port := range requiredPorts(set) {
		ports = append(ports, fmt.Sprintf("%d (%s)", port.number, port.use))
	}
	lines := []string{strings.Join(ports, ", ") + " on " + cmp.Or(set.Server.Bind, "all addresses")}
	if !set.Cluster.Standalone {
		lines = append(lines, fmt.Sprintf("The nodes must reach each other on the peer port, %d. Preflight does not test this, so check your firewalls and network policies.", set.Server.PeerPort()))
	}
	if port := set.Console.Port; port != 0 && port != set.Server.Port {
		lines = append(lines, fmt.Sprintf("%d (console), if it is free. Nacos 1 and 2 have no console port, and an application on this machine may need this port. "+
			"To close it, set nacos.console.port=0; the HTTP port also serves the console.", port))
	}
	if servesDNS(set) {
		lines = append(lines, fmt.Sprintf("%d (DNS, UDP and TCP) on %s", set.DNS.Port, cmp.Or(set.DNS.Bind, "all addresses")))
	}
	if p.startup.nacosHolds {
		lines = append(lines, "Ports in use were not reported. Stop Nacos before you start the server.")
	}
	return lines
}

func (p *preflight) describeStorage() []string {
	set := p.startup.env.settings
	if !set.Storage.External() {
		return []string{"embedded, in " + set.Data.Dir}
	}
	o, _ := databases.External(set) // the startup checks report invalid keys and URLs
	var hosts []string
	for _, source := range o.Sources {
		targets, _ := source.Targets()
		for _, t := range targets {
			hosts = append(hosts, t.Addr+"/"+t.DBName)
		}
	}
	lines := []string{set.Storage.Platform + " at " + strings.Join(hosts, ", ") + ", with local data in " + set.Data.Dir}
	if p.startup.mainDB != nil && p.startup.external == nil {
		lines = append(lines, "The database is empty, so the server would create the Nacos tables.")
	}
	return lines
}

// mayReplaceNacos reports whether this would be the first start on the files or the database of a
// Nacos server.
func (p *preflight) mayReplaceNacos() bool {
	set, db := &p.startup.env.settings, p.startup.mainDB
	hasTables := set.Storage.External() && (db == nil || p.startup.external != nil)
	return isNewDataDir(set.Data.Dir) && (hasNacosNamingFiles(set.Data.Dir) || hasTables)
}

func (p *preflight) describeMounts() []string {
	if !p.mayReplaceNacos() {
		return nil
	}
	return []string{"In a container, run preflight with the server's mounts. Nacos writes to them as root, but the Pharos image runs as user 65532, so they may need chown or fsGroup."}
}

// describeRecoveryCopy lists the data in the recovery copy that makes a server contact other systems.
func (p *preflight) describeRecoveryCopy(ctx context.Context) (lines []string) {
	if p.startup.recoveryCopy == nil {
		return nil
	}
	receivers, instances, err := p.startup.recoveryCopy.Preview(ctx, "receiver")
	if err != nil {
		return []string{"unknown receivers and persistent instances: " + err.Error()}
	}
	for k, n := range instances {
		lines = append(lines, fmt.Sprintf("persistent instances of %s/%s/%s: %d", cmp.Or(k.Namespace, "public"), k.Group, k.Name, n))
	}
	slices.Sort(lines)
	if len(lines) > maxPlanServices {
		lines = append(lines[:maxPlanServices], fmt.Sprintf("other services with persistent instances: %d", len(lines)-maxPlanServices))
	}
	if len(receivers) > 0 {
		lines = slices.Insert(lines, 0, "receivers: "+strings.Join(receivers, ", "))
	}
	if len(lines) == 0 {
		return nil
	}
	return append(lines, "Unless another server is using this database, the server would load this data, notify the receivers, and serve and probe the instances.",
		`If both the database and the members differ from the recorded ones, it would hold them instead; see "Clone a database for staging" in docs/storage.md.`)
}

// requiresLogin reports whether a management API in the given mode would require a login.
func (p *preflight) requiresLogin(mode settings.AuthMode) bool {
	a := p.startup.auth
	hasAdmin := a != nil && (a.service.Settled() || p.startup.createsAdmin)
	return mode == settings.AuthEnforce || (mode != settings.AuthOff && hasAdmin)
}

// clientsLogIn reports whether clients would have to log in.
func (p *preflight) clientsLogIn() bool {
	mode := p.startup.env.settings.Auth.Client()
	return mode != settings.AuthObserve && p.requiresLogin(mode)
}

func (p *preflight) describeLogin() []string {
	set := &p.startup.env.settings
	a := &set.Auth
	describe := func(mode settings.AuthMode) string {
		switch {
		case mode == settings.AuthLocal && set.NeedsAuthChoice():
			return "not chosen"
		case p.requiresLogin(mode):
			return "required"
		case mode == settings.AuthOff:
			return "not required"
		default:
			return "required only once an administrator exists; until then, other machines are denied"
		}
	}
	var clients string
	switch mode := a.Client(); {
	case mode == settings.AuthEnforce, mode == settings.AuthLocal:
		clients = describe(mode)
	case a.Mode != "":
		clients = "not required, because pharos.auth.mode is " + a.Mode
	default:
		clients = "not required, because nacos.core.auth.enabled is false"
	}
	return []string{"clients: " + clients, "admin API: " + describe(a.AdminAPI()), "console: " + describe(a.ConsoleAPI())}
}

// describeKeyChange says what happens to the current login tokens if the signing key changes.
func (p *preflight) describeKeyChange() []string {
	const effect = "Running Go, Python and older Java clients would be denied until their next login, which takes up to five minutes, or over four hours if they use LDAP or last logged in to an earlier release."
	history := p.startup.env.inputs.keyHistory
	if history == nil {
		return nil
	}
	switch history.Change() {
	case keyhistory.Retired:
		return []string{"The cluster secret would replace the generated token key. Current login tokens stay valid for one token lifetime, unless a secret changes again."}
	case keyhistory.PartlyRetired:
		return []string{"The server would reject the login tokens from before its last start, because you are adding the cluster secret with this upgrade. To keep them, upgrade first, and then add the secret.", effect}
	case keyhistory.Displaced:
		return []string{"The token secret would replace the generated token key, so the server would reject all current login tokens. To keep them, set pharos.auth.token.old-secret=none, or use the content of secrets/token.key as the token secret.", effect}
	case keyhistory.Replaced:
		return []string{"The token secret or the cluster secret has changed since the last start, so the server would reject current login tokens. " +
			"To keep them, set pharos.auth.token.old-secret or pharos.cluster.old-secret to the previous value, or to none if the secret was unset.", effect}
	case keyhistory.Rotating:
		return []string{"The server would accept the login tokens of both the old and the new secret. Remove the old value five minutes after all nodes have the new value."}
	case keyhistory.OldRemoved:
		return []string{"The server would reject the login tokens of the old secret. SDKs replace theirs within five minutes after all nodes have the new value."}
	case keyhistory.Unknown:
		return []string{"If you are adding a token secret or a cluster secret with this upgrade, the server would reject all current login tokens. To keep them, upgrade first, and then add the cluster secret."}
	default:
		return nil
	}
}

// describeTokens warns if the server would reject the tokens of running clients, after the swap or
// after the loss of its data directory.
func (p *preflight) describeTokens() (lines []string) {
	set := &p.startup.env.settings
	if !p.clientsLogIn() || set.Auth.TokenSecret != "" {
		return nil
	}
	if isNewDataDir(set.Data.Dir) {
		lines = []string{
			"The server would sign tokens with its own key, and reject the tokens that Nacos issued. Running Go, Python and older Java clients keep a rejected token, which can last over four hours.",
			"If you are replacing Nacos, first shorten the token lifetime on Nacos (NACOS_AUTH_TOKEN_EXPIRE_SECONDS, or the setting that ends in token.expire.seconds), " +
				"and wait until the earlier tokens have expired. Otherwise, restart those clients after you replace the server.",
		}
	}
	if history := p.startup.env.inputs.keyHistory; history != nil && history.Source() == keyhistory.Generated {
		lines = append(lines, "The generated token key is stored only in the data directory. Every time the server, or the whole cluster, starts without that directory, it rejects all earlier login tokens.",
			"Set your own token secret (NACOS_AUTH_TOKEN or nacos.core.auth.plugin.nacos.token.secret.key), or keep the data directory on a persistent volume.")
		if datadir.Exists(filepath.Join(set.Data.Dir, datadir.Secrets, tokenKeyFile)) {
			lines = append(lines, "Use the content of secrets/token.key as that secret. With any other value, set pharos.auth.token.old-secret=none to keep the login tokens of running clients.")
		}
	}
	return lines
}

func (p *preflight) describeAccounts(ctx context.Context) (lines []string) {
	set, in := &p.startup.env.settings, &p.startup.env.inputs
	if p.startup.auth == nil {
		return nil
	}
	a, err := auth.InspectAccounts(ctx, p.startup.mainDB, auth.InspectOptions{LDAP: in.ldap != nil, OIDC: in.oidc != nil})
	if err != nil {
		return []string{"unknown: " + err.Error()}
	}
	var promoted []string
	switch {
	case p.startup.createsAdmin:
		promoted = []string{p.startup.auth.service.SetupState().User}
		lines = append(lines, "pharos.auth.admin.password would make "+promoted[0]+" the first administrator.")
	case p.startup.auth.setupCode != "":
		lines = append(lines, "No administrator can log in. The server would log a one-time code that creates one.")
	case set.Auth.AdminPassword != "" && p.startup.auth.service.HasAdmin():
		lines = append(lines, "pharos.auth.admin.password would be ignored, because an administrator exists. Log in with the existing password.")
	}
	for _, name := range p.startup.auth.service.PublicPasswordUsers() {
		lines = append(lines, "The user "+name+" has the public default password, and therefore no permissions. Clients that send it are anonymous, and are denied where a login is required.")
	}
	add := func(text string, names, except []string) {
		names = slices.DeleteFunc(slices.Clone(names), func(name string) bool { return slices.Contains(except, name) || slices.Contains(promoted, name) })
		if len(names) > 0 {
			lines = append(lines, text+": "+strings.Join(names, ", "))
		}
	}
	add("administrators", a.Admins, nil)
	add("cannot log in, although they have the administrator role", a.LockedAdmins, nil)
	add("cannot log in, because they are disabled (enabled=0), which Nacos ignores", a.Disabled, nil)
	add("cannot log in, because the password is not a bcrypt hash", a.WithoutPassword, a.LockedAdmins)
	if p.clientsLogIn() || p.requiresLogin(set.Auth.AdminAPI()) || p.requiresLogin(set.Auth.ConsoleAPI()) {
		add("lose access where a login is required, because they have no permission", a.WithoutPermission, nil)
		add("limited to their permissions where a login is required", a.NonAdmins, a.WithoutPermission)
	}
	return lines
}

func (p *preflight) describeConfigs(ctx context.Context) (lines []string) {
	db := p.startup.mainDB
	if db == nil {
		return nil
	}
	counts, err := db.CountServed(ctx)
	tenants, tenantsErr := db.Tenants(ctx)
	if err = cmp.Or(err, tenantsErr); err != nil {
		return []string{"unknown: " + err.Error()}
	}
	lines = []string{fmt.Sprintf("public: %d", counts[""])}
	delete(counts, "")
	for _, t := range tenants {
		if name := t.ID; name != "" && name != "public" {
			if t.Name != t.ID {
				name += " (" + t.Name + ")"
			}
			lines = append(lines, fmt.Sprintf("%s: %d", name, counts[t.ID]))
			delete(counts, t.ID)
		}
	}
	delete(counts, "public") // these rows are not served; see the check rows_hidden
	for _, id := range slices.Sorted(maps.Keys(counts)) {
		lines = append(lines, fmt.Sprintf("%s (not in the namespace list): %d", id, counts[id]))
	}
	return lines
}

// describeLosses lists the Nacos features that this installation uses and Pharos lacks, and the data
// that a swap leaves behind.
func (p *preflight) describeLosses(ctx context.Context) (lines []string) {
	if p.mayReplaceNacos() {
		lines = []string{
			"any persistent instances, and the weights, offline flags and service metadata set in the Nacos console, because Nacos stores them in data/protocol or data/naming, not in the database; " +
				"record them before you stop Nacos and set them again, or copy the services and persistent instances with pharos migrate while Nacos is running",
			"any entry point, health check or Kubernetes operator that runs a script in the container, because the Pharos image has no shell",
		}
	}
	plugins := p.startup.env.loaded.Plugins
	for _, check := range slices.Sorted(maps.Keys(plugins)) {
		lines = append(lines, "the plugin that "+plugins[check]+" enables")
	}
	db := p.startup.mainDB
	if db == nil {
		return lines
	}
	probe := persistence.PublishConfig{Group: "pharos", DataID: "preflight", Time: time.Now()}
	if _, err := db.Apply(ctx, probe); errors.Is(err, persistence.ErrDenied) { // a rehearsal only validates the write
		lines = append(lines, "publishing configs, because the database user cannot write; grant it INSERT, UPDATE and DELETE")
	}
	if n, err := db.AIData(ctx); err == nil && n != (persistence.AIData{}) {
		lines = append(lines, fmt.Sprintf("the AI registry, except MCP servers (rows of ai_resource: %d; configs of agents: %d)", n.Resources, n.Configs))
	}
	if keys, _ := db.Aggregated(ctx); len(keys) > 0 { // the findings report an outage
		lines = append(lines, fmt.Sprintf("updates to the parts of aggregated configs (configs: %d); their merged content is still served", len(keys)))
	}
	return lines
}
