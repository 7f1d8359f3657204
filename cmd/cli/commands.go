package cli

import (
	"slices"
	"strings"
)

// commands returns the commands of this package.
func commands() []*Command {
	return withCommonBehavior(slices.Concat(
		profileCommands(),
		completionCommands(),
		configCommands(),
		[]*Command{setSecretCommand(), replaceCommand(), copyCommand()},
		changeCommands(),
		changeRequestCommands(),
		serviceCommands(),
		instanceCommands(),
		rolloutCommands(),
		ruleCommands(),
		dnsCommands(),
		userCommands(),
		appCommands(),
		tokenCommands(),
		loginPolicyCommands(),
		namespaceCommands(),
		backupCommands(),
		databaseCommands(),
		migrationCommands(),
		clientCommands(),
		diagnosisCommands(),
		alarmCommands(),
		receiverCommands(),
		apiCommands(),
	))
}

// helpGroups lists the help sections and their top-level commands. The last section holds all
// remaining commands.
//
//nolint:gochecknoglobals // read-only table
var helpGroups = []struct{ title, words string }{
	{"Run a server or an agent", "serve dev settings preflight ready agent"},
	{"Configs and services", "config service instance namespace rule dns"},
	{"Changes", "changes change-request rollout"},
	{"Access", "login logout whoami profile user app token login-policy"},
	{"Operations", "doctor explain client alarm receiver bundle cluster drain recover"},
	{"Backup and migration", "backup database storage migrate replicate"},
	{"Other commands", ""},
}

func helpGroupOf(word string) string {
	for _, g := range helpGroups {
		if slices.Contains(strings.Fields(g.words), word) {
			return g.title
		}
	}
	return helpGroups[len(helpGroups)-1].title
}

// groupSummaries holds the help summary of each command group.
//
//nolint:gochecknoglobals // read-only table
var groupSummaries = map[string]string{
	"alarm":          "List and silence alarms",
	"app":            "Manage the accounts of applications, and rotate their passwords",
	"receiver":       "Manage the destinations of alarm notifications",
	"backup":         "Create, verify and restore backups",
	"client":         "List clients, and find those that are denied or outdated",
	"cluster":        "Inspect and remove cluster nodes",
	"completion":     "Generate shell completion scripts",
	"config":         "Read, publish and watch configs",
	"database":       "Decide about lost data and the recovery copy in an external database",
	"dns":            "Manage DNS zones and records",
	"change-request": "Submit and approve config change requests",
	"explain":        "Explain why a client does or does not receive an instance or config",
	"instance":       "Manage service instances and their traffic",
	"login-policy":   "Manage password rules, lockout and console login restrictions",
	"namespace":      "Manage namespaces",
	"profile":        "Manage saved server addresses and logins",
	"rollout":        "Roll out a new version of a config or service gradually",
	"rule":           "Manage Sentinel, Dubbo and gateway traffic rules",
	"service":        "Manage services",
	"storage":        "Restore data, migrate data or reset a password while the server is stopped",
	"token":          "Manage access tokens for your scripts",
	"user":           "Manage users, roles and permissions",
}

// shorthands maps flag names to their one-letter forms.
//
//nolint:gochecknoglobals // read-only table
var shorthands = map[string]string{
	"namespace": "n", "group": "g", "output": "o", "yes": "y", fileFlag: "f", "all-namespaces": "A", "function": "f",
	"method": "X", "raw-field": "f", "field": "F", "header": "H",
}

// aliases maps a full command name to the aliases of its last word.
//
//nolint:gochecknoglobals // read-only table
var aliases = map[string][]string{
	"change-request":   {"cr", "draft"},
	"rollout promote":  {"all"},
	"rollout pause":    {"hold"},
	"rollout rollback": {"undo", "back"},
	"config restore":   {"rollback"},
	"rollout set":      {"widen"},
}

// synonyms lists the names that other tools use for a command, for "did you mean" suggestions.
//
//nolint:gochecknoglobals // read-only table
var synonyms = map[string][]string{
	"serve":     {"start", "run"},
	"list":      {"ls"},
	"get":       {"show", "cat", "describe"},
	"set":       {"put", "publish"},
	"delete":    {"rm", "del", "remove"},
	"namespace": {"ns"},
	"app":       {"application", "applications", "apps"},
	"service":   {"svc"},
	"rollback":  {"abort", "revert"},
	"restore":   {"undo", "revert"},
	"logout":    {"logoff"},
	"alarm":     {"alert", "alerts"},
}
