package cli

import (
	"context"
	"net/http"
	"slices"
	"strings"

	"github.com/pharos-registry/pharos/cmd/client"
)

type presetInput struct {
	Name     string        `json:"name,omitempty"`
	Type     string        `json:"type"`
	Required bool          `json:"required,omitempty"`
	Fields   []presetInput `json:"fields,omitempty"`
}

type listedPreset struct {
	ID     string      `json:"id"`
	Kind   string      `json:"kind"`
	Inputs presetInput `json:"inputs"`
}

func findPresets(ctx context.Context, c *Call) ([]listedPreset, error) {
	catalog, err := client.Do[struct{ Presets []listedPreset }](ctx, c.Client, http.MethodGet, "/v3/admin/governance/rule/kinds", nil)
	return catalog.Presets, err
}

// isUnknownPreset reports whether --preset names a preset that the server does not have.
func isUnknownPreset(ctx context.Context, c *Call) bool {
	name := flagOrZero[string](c, "preset")
	if name == "" {
		return false
	}
	all, err := findPresets(ctx, c)
	return err == nil && !slices.ContainsFunc(all, func(p listedPreset) bool { return p.ID == name })
}

func listPresets(ctx context.Context, c *Call) error {
	all, err := findPresets(ctx, c)
	if err != nil {
		return err
	}
	return Table(c, all, "NAME\tKIND\tINPUTS", func(p listedPreset) []any {
		return []any{p.ID, p.Kind, strings.Join(mapSlice(p.Inputs.Fields, func(in presetInput) string { return in.Name }), ", ")}
	})
}
