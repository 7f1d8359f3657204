package cli

import (
	"flag"

	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/config"
)

const earlierSecretsHint = "add --keep-secrets or --restore-secrets" //nolint:gosec // not a credential

// earlierSecretsFlags declares the flags of a command that can give a secret an earlier value.
func earlierSecretsFlags(f *flag.FlagSet) {
	f.Bool("keep-secrets", false, "keep the current value of each secret that would get an earlier one")
	f.Bool("restore-secrets", false, "also restore the earlier values of secrets")
}

func secretsChoice(c *Call) config.SecretsChoice {
	switch {
	case c.isOn("keep-secrets"):
		return config.SecretsKeep
	case c.isOn("restore-secrets"):
		return config.SecretsRestore
	}
	return config.SecretsUndecided
}

func checkSecretsFlags(c *Call) error {
	if c.isOn("keep-secrets") && c.isOn("restore-secrets") {
		return Usagef("specify either --keep-secrets or --restore-secrets, but not both")
	}
	return nil
}

// noteEarlierSecrets lists the secrets that a write keeps or replaces. The preview may be nil.
func noteEarlierSecrets(c *Call, p *service.Preview) {
	if p == nil || len(p.EarlierSecrets) == 0 {
		return
	}
	c.Notef("%s", map[config.SecretsChoice]string{
		config.SecretsUndecided: "These secrets would get an earlier value, which requires --keep-secrets or --restore-secrets:",
		config.SecretsKeep:      "These secrets keep their current value:",
		config.SecretsRestore:   "These secrets get an earlier value:",
	}[secretsChoice(c)])
	for i := range p.EarlierSecrets {
		x, remark := &p.EarlierSecrets[i], ""
		if x.CannotKeep {
			remark = "; the earlier content has no matching place to keep them"
		} else if x.AccountChanges {
			remark = "; the address or user changes too"
		}
		c.Notef("  %s%s", Printable(x.String()), remark)
	}
}

// checkEarlierSecrets is noteEarlierSecrets before a write. It returns an error if the server would reject the
// write, so that the user is not asked to confirm it.
func checkEarlierSecrets(c *Call, p *service.Preview) error {
	noteEarlierSecrets(c, p)
	if p != nil && len(p.EarlierSecrets) > 0 && secretsChoice(c) == config.SecretsUndecided {
		return Exitf(ExitConflict, "nothing was written, because secrets would get an earlier value; %s", earlierSecretsHint)
	}
	return nil
}
