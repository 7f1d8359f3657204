package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
)

// part is a section of a benchmark that the -ops flag can select.
type part struct {
	name string
	run  func(context.Context) error
}

// runParts runs the selected parts, continuing after failures.
func (b *bench) runParts(ctx context.Context, all []part) error {
	parts, err := selectParts(b.only, all)
	errs := []error{err}
	for _, p := range parts {
		if ctx.Err() != nil {
			break
		}
		progress("starting part %s", p.name)
		if err := p.run(ctx); err != nil {
			progress("part %s failed: %v", p.name, err)
			errs = append(errs, fmt.Errorf("%s: %w", p.name, err))
		}
	}
	return errors.Join(errs...)
}

// selectParts returns the parts in a comma-separated list, or all parts if the list is empty.
func selectParts(list string, all []part) (selected []part, _ error) {
	if list == "" {
		return all, nil
	}
	for name := range strings.SplitSeq(list, ",") {
		i := slices.IndexFunc(all, func(p part) bool { return p.name == name })
		if i < 0 {
			return nil, fmt.Errorf("unknown part %q in -ops; run with -h to list the parts", name)
		}
		selected = append(selected, all[i])
	}
	return selected, nil
}
