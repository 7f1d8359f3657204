package rules

import (
	"maps"
	"slices"
	"strconv"
	"strings"
)

// hasPlaceholder reports whether v is a string with a placeholder that Spring resolves at run time.
func hasPlaceholder(v any) bool { return strings.Contains(scalarString(v), "${") }

// bind converts the alternative forms that Spring's binder accepts in v to the shape of f. These
// forms are a comma-separated string or a mapping of indexes for a list, a route in one line, and
// field names in any case.
func bind(f Field, v any) any {
	s, isText := v.(string)
	switch {
	case hasPlaceholder(v):
		return v
	case f.Type == List:
		return bindList(f, v)
	case f.Type == Map && v == "":
		return record{}
	case isText && f.expand != nil:
		return f.expand(s)
	case f.Type == Object && members(v) != nil:
		return bindRecord(f, members(v))
	}
	return v
}

func bindList(f Field, v any) any {
	all := slices.Clone(items(v))
	if s, isText := v.(string); isText {
		all = splitList(s)
	}
	for i := range len(members(v)) {
		index := strconv.Itoa(i)
		item, ok := members(v)[index]
		if !ok {
			if item, ok = members(v)["["+index+"]"]; !ok {
				return v
			}
		}
		all = append(all, item)
	}
	if all == nil {
		return v
	}
	for i, item := range all {
		all[i] = bind(*f.Item, item)
	}
	return all
}

func splitList(s string) []any {
	all := []any{}
	for item := range strings.SplitSeq(s, ",") {
		item = strings.TrimSpace(item)
		if item != "" {
			all = append(all, item)
		}
	}
	return all
}

func bindRecord(f Field, v record) record {
	out, keys, separators := maps.Clone(v), slices.Sorted(maps.Keys(v)), strings.NewReplacer("-", "", "_", "")
	for _, c := range f.Fields {
		indexed := record{} // from keys such as predicates[0]
		for _, key := range keys {
			name, index, hasIndex := strings.Cut(key, "[")
			if _, exists := out[c.Name]; exists || !strings.EqualFold(separators.Replace(name), c.Name) {
				continue
			}
			if !hasIndex {
				out[c.Name] = v[key]
				delete(out, key)
			} else if c.Type == List && strings.HasSuffix(index, "]") {
				indexed["["+index] = v[key]
				delete(out, key)
			}
		}
		if len(indexed) > 0 {
			out[c.Name] = indexed
		}
		if x, ok := out[c.Name]; ok {
			out[c.Name] = bind(c, x)
		}
	}
	return out
}

// expandRoute returns the fields of a route that is written as "id=uri,predicate,predicate".
func expandRoute(s string) any {
	id, rest, _ := strings.Cut(s, "=")
	parts := splitList(rest)
	if id == "" || len(parts) == 0 {
		return s
	}
	return record{"id": id, "uri": parts[0], "predicates": parts[1:]}
}
