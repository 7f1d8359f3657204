package config

import (
	"path"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/pharos-registry/pharos/persistence/textutil"
	"github.com/pharos-registry/pharos/service"
)

// Limits on a publish, from Nacos's ParamUtils. Lengths are in characters.
const (
	maxTagLength       = 16
	maxTags            = 5
	maxConfigTagLength = 64
	maxDescLength      = 128
	maxUseLength       = 32
	maxEffectLength    = 32
	maxSchemaLength    = 32_768
	maxTenantLength    = 128
	maxDataIDLength    = 255
	maxGroupLength     = 128
	maxAppNameLength   = 128
	defaultType        = "text"
)

// knownTypes is the set of valid config types. Any other type is stored as text.
//
//nolint:gochecknoglobals // read-only table
var knownTypes = map[string]bool{
	"properties": true, "xml": true, "json": true, "text": true, "html": true, "yaml": true, "toml": true, "unset": true,
}

// KnownType reports whether a publish stores t unchanged.
func KnownType(t string) bool { return knownTypes[t] }

// validType returns t if it is a known config type, and the default type otherwise.
func validType(t string) string {
	if knownTypes[t] {
		return t
	}
	return defaultType
}

// typeFromExtension returns the config type implied by the file extension of a data ID.
func typeFromExtension(dataID string) string {
	switch ending := strings.ToLower(strings.TrimPrefix(path.Ext(dataID), ".")); ending {
	case "yml":
		return "yaml"
	case "htm":
		return "html"
	case "unset":
		return defaultType
	default:
		return validType(ending)
	}
}

// isValidName reports whether s contains only Unicode letters, digits and "_-.:", like Nacos's
// ParamUtils.isValid.
func isValidName(s string) bool {
	for _, r := range s {
		if !unicode.IsLetter(r) && !unicode.IsDigit(r) && !strings.ContainsRune("_-.:", r) {
			return false
		}
	}
	return true
}

func isBlank(s string) bool { return strings.TrimSpace(s) == "" }

func badParamf(format string, args ...any) *service.Error {
	return service.Errorf(service.BadParam, format, args...)
}

// CheckKey returns an error if k is not a valid config key.
func CheckKey(k Key) error {
	switch {
	case !isValidName(k.Tenant):
		return badParamf("invalid tenant").Because("invalid_name", "name", k.Tenant).At("namespaceId")
	case len(k.Tenant) > maxTenantLength && textutil.UTF16Length(k.Tenant) > maxTenantLength:
		return badParamf("too long tenant, over %d", maxTenantLength).Because("too_long", "limit", maxTenantLength).At("namespaceId")
	case isBlank(k.DataID) || !isValidName(strings.TrimSpace(k.DataID)):
		return badParamf("invalid dataId : %s", k.DataID).Because("invalid_name", "name", k.DataID).At("dataId")
	case isBlank(k.Group) || !isValidName(k.Group):
		return badParamf("invalid group : %s", k.Group).Because("invalid_name", "name", k.Group).At("groupName")
	}
	return nil
}

// checkKeyAndContent validates the key and the content of a publish.
func (s *Service) checkKeyAndContent(k Key, content string) error {
	if err := s.CheckKey(k); err != nil {
		return err
	}
	switch {
	case len(k.DataID) > maxDataIDLength && utf8.RuneCountInString(k.DataID) > maxDataIDLength:
		return badParamf("too long dataId, over %d", maxDataIDLength).Because("too_long", "limit", maxDataIDLength).At("dataId")
	case len(k.Group) > maxGroupLength && utf8.RuneCountInString(k.Group) > maxGroupLength:
		return badParamf("too long group, over %d", maxGroupLength).Because("too_long", "limit", maxGroupLength).At("groupName")
	}
	return checkContent(content, s.o.MaxContent)
}

// CheckTag returns an error if tag is not valid for a canary version. A blank tag is accepted.
func CheckTag(tag string) error {
	switch {
	case isBlank(tag):
		return nil
	case !isValidName(strings.TrimSpace(tag)):
		return badParamf("invalid tag : %s", tag).Because("invalid_name", "name", tag).At("tag")
	case textutil.UTF16Length(tag) > maxTagLength:
		return badParamf("too long tag, over %d", maxTagLength).Because("too_long", "limit", maxTagLength).At("tag")
	}
	return nil
}

func checkContent(s string, limit int64) error {
	switch {
	case isBlank(s):
		return badParamf("content is blank : %s", s).Because("content_blank").At("content")
	case int64(len(s)) > limit && int64(textutil.UTF16Length(s)) > limit:
		return badParamf("invalid content, over %d", limit).Because("content_too_long", "limit", limit).At("content")
	}
	if err := checkEncoding(s); err != nil {
		return badParamf("the content %v", err).Because("not_utf8").At("content")
	}
	return nil
}

// maxMessageLength limits the change message of a publish, in code points, as in Nacos 3.3.
const maxMessageLength = 512

// check validates p. It checks the fields in the same order as Nacos.
func (p *Publish) check(s *Service) error {
	if err := s.checkKeyAndContent(p.Key, p.Content); err != nil {
		return err
	}
	if err := CheckTag(p.Tag); err != nil {
		return err
	}
	if m := p.By.Message; !utf8.ValidString(m) || utf8.RuneCountInString(m) > maxMessageLength {
		return badParamf("changeMessage must be valid UTF-8 and is limited to %d characters", maxMessageLength).
			Because("too_long", "limit", maxMessageLength).At("changeMessage")
	}
	return p.CheckAbout()
}

// cleanTags trims the tags of a comma-separated list, and drops empty and repeated tags.
func cleanTags(list *string) *string {
	if list == nil {
		return nil
	}
	var tags []string
	for tag := range strings.SplitSeq(*list, ",") {
		tag = strings.TrimSpace(tag)
		if tag != "" && !slices.Contains(tags, tag) {
			tags = append(tags, tag)
		}
		if len(tags) > maxTags { // CheckAbout rejects the list
			break
		}
	}
	return new(strings.Join(tags, ","))
}

// CheckAbout validates the metadata fields of p. [Service.Publish] also calls it.
func (p *Publish) CheckAbout() error {
	if p.Tags != nil {
		tags := strings.Split(strings.TrimRight(*p.Tags, ","), ",")
		if len(tags) > maxTags {
			return badParamf("too much config_tags, over %d", maxTags).Because("too_many_items", "limit", maxTags).At("configTags")
		}
		for _, t := range tags {
			if textutil.UTF16Length(t) > maxConfigTagLength {
				return badParamf("too long tag, over %d", maxConfigTagLength).Because("tag_too_long", "limit", maxConfigTagLength).At("configTags")
			}
		}
	}
	for _, f := range []struct {
		name  string
		value *string
		limit int
	}{
		{"appName", p.AppName, maxAppNameLength},
		{"config_tags", p.Tags, maxSchemaLength},
		{"desc", p.Desc, maxDescLength},
		{"use", p.Use, maxUseLength},
		{"effect", p.Effect, maxEffectLength},
		{"schema", p.Schema, maxSchemaLength},
	} {
		switch {
		case f.value == nil:
		case len(*f.value) > f.limit && textutil.UTF16Length(*f.value) > f.limit:
			return badParamf("too long %s, over %d", f.name, f.limit).Because("too_long", "limit", f.limit).At(f.name)
		case !utf8.ValidString(*f.value):
			return badParamf("%s %v", f.name, textutil.ErrNotUTF8).Because("not_utf8").At(f.name)
		}
	}
	return nil
}
