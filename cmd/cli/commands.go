package cli

import "slices"

// commands returns all commands, in the order of the help.
func commands() []*Command {
	return slices.Concat(
		profileCommands(),
		completionCommands(),
		configCommands(),
		serviceCommands(),
		instanceCommands(),
		ruleCommands(),
		dnsCommands(),
		userCommands(),
		namespaceCommands(),
		migrationCommands(),
		diagnosisCommands(),
	)
}
