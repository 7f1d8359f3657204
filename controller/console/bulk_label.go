package console

import (
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/pharos-registry/pharos/controller/form"
	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/config"
	"github.com/pharos-registry/pharos/service/console/bulk"
)

// maxLabelBytes limits each value of a relabel action. No database column for these values is
// wider.
const maxLabelBytes = 1024

// maxAppNameLen is the maximum length of an application name in characters, which is the width of
// the Nacos column.
const maxAppNameLen = 128

// parseRelabel parses the parameters of a relabel action. Their names differ from the config list
// filters, because the same request may use those filters to select configs.
func parseRelabel(f *form.Form) (r bulk.Relabel) {
	value := func(name string) *string {
		p := f.OrNil(name)
		if p == nil {
			return nil
		}
		if len(*p) > maxLabelBytes {
			f.Keep(service.Errorf(service.BadParam, "%s is longer than %d bytes", name, maxLabelBytes).
				Because("too_many_bytes", "limit", maxLabelBytes).At(name))
		}
		v := strings.TrimSpace(strings.Clone(*p)) // the plan outlives the request buffer
		return &v
	}
	r.Type, r.App, r.Desc = value("setType"), value("setAppName"), value("setDesc")
	if r.Type != nil && !config.KnownType(*r.Type) {
		f.Keep(service.Errorf(service.BadParam, "setType is not a known config type").Because("not_a_choice").At("setType"))
	}
	if v := value("setTags"); v != nil {
		r.Tags = splitTags(v)
	}
	r.Add, r.Remove = splitTags(value("addTags")), splitTags(value("removeTags"))
	if r.App != nil && utf8.RuneCountInString(*r.App) > maxAppNameLen {
		f.Keep(service.Errorf(service.BadParam, "setAppName is limited to %d characters", maxAppNameLen).
			Because("too_long", "limit", maxAppNameLen).At("setAppName"))
	}
	joined := strings.Join(slices.Concat(r.Tags, r.Add), ",")
	if err := (&config.Publish{Desc: r.Desc, Tags: &joined}).CheckAbout(); err != nil {
		f.Keep(err)
	}
	if r.Blank() {
		f.Keep(service.Errorf(service.BadParam, "no change specified; set setType, setAppName, setDesc, setTags, addTags or removeTags").Because("no_change"))
	}
	return r
}

// splitTags splits a comma-separated list and drops blank entries. It never returns nil.
func splitTags(list *string) []string {
	tags := []string{}
	if list == nil {
		return tags
	}
	for t := range strings.SplitSeq(*list, ",") {
		t = strings.TrimSpace(t)
		if t != "" {
			tags = append(tags, t)
		}
	}
	return tags
}
