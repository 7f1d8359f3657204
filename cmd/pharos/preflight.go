package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/pharos-registry/pharos/cmd/cli"
	"github.com/pharos-registry/pharos/cmd/node"
)

// preflight rehearses the start of a server. It accepts the server's flags.
func preflight(ctx context.Context, c *cli.Call) error {
	var r node.Rehearsal
	if l, err := loadSettings(c); err != nil {
		if l != nil && l.Settings.NeedsAuthChoice() {
			err = errors.Join(err, l.AuthChoiceError())
		}
		r.Err = err
		for line := range strings.SplitSeq(err.Error(), "\n") { // one line for each invalid value
			r.Findings.Add("settings_invalid", "", "error", line)
		}
	} else {
		r = node.Rehearse(ctx, l, node.RehearsalOptions{NacosRunning: cli.Flag[bool](c, "nacos-running")})
	}
	return cmp.Or(cli.PrintFindings(c.Stdout, r.Findings), c.Printf("%s", formatPlan(&r)), cli.Verdict(r.Findings))
}

func formatPlan(r *node.Rehearsal) string {
	var b strings.Builder
	if r.Err == nil {
		b.WriteString("The server would start.\n")
	} else {
		b.WriteString("The server would not start.\n")
	}
	for _, section := range r.Plan {
		fmt.Fprintf(&b, "\n%s\n", section.Title)
		for _, line := range section.Lines {
			fmt.Fprintf(&b, "  %s\n", cli.Printable(line))
		}
	}
	return b.String()
}
