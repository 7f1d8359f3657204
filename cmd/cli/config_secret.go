package cli

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"slices"
	"strings"

	"github.com/pharos-registry/pharos/cmd/client"
	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/config/mask"
	"github.com/pharos-registry/pharos/service/console/replace"
)

func setSecretCommand() *Command {
	return &Command{
		Name: "config set-secret", Args: "NAME [KEY]", Summary: "Set or add a secret, whose value is read from standard input", Run: setSecret,
		Flags: combineFlags(changeRequestFlags, dryRunFlag, func(f *flag.FlagSet) {
			f.String("type", "", "`type` of a new config: yaml, properties or json (default: the extension of NAME)")
		}),
	}
}

func setSecret(ctx context.Context, c *Call) (err error) {
	x := client.Secret{ConfigKey: configKey(c, c.Args[0]), Type: Flag[string](c, "type"), Key: c.Arg(1)}
	switch {
	case len(c.Args) > 1 && x.Key == "": // an unset script variable must not select the whole config
		return Usagef("KEY must not be empty; omit it for a config that is one secret")
	case strings.Contains(x.Key, "="):
		return Usagef("KEY must not contain a value; pass the value on standard input")
	case !slices.Contains([]string{"", "yaml", "properties", "json"}, x.Type):
		return Usagef("--type must be yaml, properties or json")
	}
	if x.Value, err = readSecret(ctx, c); err != nil {
		return err
	}
	var result replace.SecretSet
	write := func(opts client.Consent) (err error) {
		result, err = c.Client.SetSecret(ctx, x, opts)
		return err
	}
	p, err := optionalPreview(ctx, c, write)
	if err != nil {
		return err
	}
	omitSecret(p, &x)
	if c.isOn("dry-run") {
		return reportSecretPreview(c, p, write)
	}
	noteWarnings(c, p)
	return reportSecret(c, &x, write(writeOptions(c)), &result)
}

// reportSecretPreview implements --dry-run. The preview is nil if the server has denied it.
func reportSecretPreview(c *Call, p *service.Preview, write writeFunc) error {
	if p == nil {
		_, err := fetchPreview(c, write)
		return cmp.Or(err, errNotChecked)
	}
	return reportPreview(c, p)
}

func reportSecret(c *Call, x *client.Secret, err error, result *replace.SecretSet) error {
	if e, proposed := errors.AsType[*client.ProposedError](err); proposed {
		e.Request.Changes, e.Request.Preview = nil, nil // both hold content
	}
	if err != nil {
		return err
	}
	if !result.Masked {
		c.Notef("Warning: the key is not recognized as a secret, so its value is not masked; rename the key, or add a word of it to pharos.console.mask.keys.")
	}
	if !result.Changed {
		return c.reportSuccess(nil, "No changes.")
	}
	return c.reportSuccess(nil, "secret set in config %q", x.DataID)
}

// readSecret prompts without echo on a terminal. Otherwise it returns standard input without one final line ending.
func readSecret(ctx context.Context, c *Call) (value string, err error) {
	if _, isTerminal := stdinTerminal(c); isTerminal {
		value, err = readPassword(ctx, c, "Enter the secret")
	} else {
		value, err = readFile(ctx, c, "-")
	}
	if line, ok := strings.CutSuffix(value, "\n"); ok {
		value = strings.TrimSuffix(line, "\r")
	}
	value = strings.TrimPrefix(value, "\ufeff")
	if err == nil && value == "" {
		err = Usagef("the secret is empty; pass it on standard input")
	}
	return value, err
}

// omitSecret replaces the content in a preview, which may be nil, with the name of the key.
func omitSecret(p *service.Preview, x *client.Secret) {
	if p == nil {
		return
	}
	r := replacement{newValue: x.Value}
	for i := range p.Effects {
		e := &p.Effects[i]
		r.omitContent(e, nil)
		if e.Values == nil {
			e.Values = &service.ValueChanges{Keys: []service.ValueChange{{Key: cmp.Or(x.Key, x.DataID), Action: "add", After: mask.NewToken}}, Total: 1}
		}
	}
}
