// Package settings loads a server's configuration into one typed struct, from defaults, the settings
// files of Nacos, the environment and flags.
package settings

// Settings is the whole validated configuration of one server. Most field comments name the field's
// key; docs/reference/settings.md lists them all.
type Settings struct {
	Server  Server
	Console Console
	GRPC    GRPC
	TLS     TLS
	Limits  Limits
	Data    Data
	Storage Storage
	Backup  Backup
	Cluster Cluster

	RateLimit RateLimit
	Outbound  Outbound
	Alarms    Alarms

	Naming  Naming
	DNS     DNS
	Config  Config
	Locks   Locks
	Auth    Auth
	Log     Log
	Metrics Metrics
	Doctor  Doctor

	// NacosVersion is the major version of Nacos that this server replaces: 3, 2 for Nacos 1 and 2, or 0 if
	// the version is ambiguous. It reflects only the settings until [Loaded.ResolveNacosVersion] is called.
	NacosVersion int
}

// Default returns the default settings.
func Default() Settings {
	return Settings{
		Server:  defaultServer(),
		Console: defaultConsole(),
		GRPC:    defaultGRPC(),
		TLS:     defaultTLS(),
		Limits:  defaultLimits(),
		Data:    Data{Dir: "data"},
		Storage: defaultStorage(),
		Backup:  defaultBackup(),
		Cluster: defaultCluster(),

		RateLimit: defaultRateLimit(),
		Outbound:  defaultOutbound(),

		Naming:  defaultNaming(),
		DNS:     defaultDNS(),
		Config:  defaultConfig(),
		Locks:   defaultLocks(),
		Auth:    defaultAuth(),
		Log:     defaultLog(),
		Metrics: defaultMetrics(),
		Doctor:  defaultDoctor(),
	}
}

// section is a titled group of settings.
type section struct {
	title string
	keys  []settingDef
}

// sections binds every key to its field in s, in display order.
func (s *Settings) sections() []section {
	all := []section{
		{"HTTP", s.Server.keys()},
		{"Console", s.Console.keys()},
		{"gRPC", s.GRPC.keys()},
		{"TLS", s.TLS.keys()},
		{"Limits", append(s.Limits.keys(), s.RateLimit.keys()...)},
		{"Data directory", s.Data.keys()},
		{"Database", s.Storage.keys()},
		{"Backups", s.Backup.keys()},
		{"Cluster", s.Cluster.keys()},
		{"Outgoing connections", s.Outbound.keys()},
		{"Alarms", s.Alarms.keys()},
		{"Service discovery", s.Naming.keys()},
		{"DNS", s.DNS.keys()},
		{"Config management", s.Config.keys()},
		{"Locks", s.Locks.keys()},
		{"Authentication and authorization", s.Auth.keys()},
		{"LDAP", s.Auth.LDAP.keys()},
		{"OIDC", s.Auth.OIDC.keys()},
		{"Logging", s.Log.keys()},
		{"Metrics", s.Metrics.keys()},
		{"Doctor", s.Doctor.keys()},
	}
	for _, sec := range all {
		for i, k := range sec.keys {
			sec.keys[i].newNames = newNamesOf(k)
		}
	}
	return all
}

// allKeys returns the keys of all sections.
func allKeys(sections []section) []settingDef {
	var keys []settingDef
	for _, sec := range sections {
		keys = append(keys, sec.keys...)
	}
	return keys
}

// Data holds the data directory settings.
type Data struct {
	Dir string // pharos.data.dir; relative to the working directory

	IgnoreDerby bool // pharos.data.ignore-derby: start even if a Nacos Derby database is present
}

func (d *Data) keys() []settingDef {
	return []settingDef{
		{name: "pharos.data.dir", flag: "data", usage: "data directory", doc: "Directory for all persistent data, including the embedded database, keys and the Raft log.", value: nonEmptyText(&d.Dir)},
		{name: "pharos.data.ignore-derby", doc: "Start even if the embedded Derby database of a Nacos server (`derby-data`) is present. Pharos does not read that database.", value: boolean(&d.IgnoreDerby)},
	}
}
