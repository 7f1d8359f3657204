package config

import (
	"slices"
	"strings"
	"unicode/utf8"
)

// Labels holds the labels that an SDK reports, for matching gray rules, as one "key=value" line
// each. It is a string so that Viewer stays small and comparable.
type Labels string

// LabelsOf returns the labels of a gRPC connection that gray rules can match: the application name,
// the SDK version, and all labels prefixed with "app_", without that prefix.
func LabelsOf(connection map[string]string, version string) Labels {
	var lines []string
	add := func(k, v string) {
		if isLabelWord(k) && isLabelWord(v) {
			lines = append(lines, k+"="+v)
		}
	}
	add("AppName", connection["AppName"])
	add("ClientVersion", version)
	for k, v := range connection {
		if k, ok := strings.CutPrefix(k, "app_"); ok {
			add(k, v)
		}
	}
	slices.Sort(lines)
	return Labels(intern(strings.Join(lines, "\n")))
}

// label returns the value of the client's label, or "" if it is not set.
func (v Viewer) label(key string) string {
	switch key {
	case "ClientIp":
		return v.IP
	case "Vipserver-Tag":
		return v.Tag
	}
	for line := range strings.SplitSeq(string(v.Labels), "\n") {
		if k, value, _ := strings.Cut(line, "="); k == key {
			return value
		}
	}
	return ""
}

// isLabelWord reports whether s is a valid key or value in a label rule.
func isLabelWord(s string) bool {
	return s != "" && isValidName(s) && utf8.RuneCountInString(s) == len(s)
}

// labelRule is a parsed Nacos tagv2 rule, such as "region=hz,sh && env=prod || canary=1". Each
// element is one alternative, which maps its label keys to the accepted values.
type labelRule []map[string][]string

// parseLabelRule parses a tagv2 expression and reports whether it is valid. Version 1.0.0 allows
// only one term.
func parseLabelRule(version, expr string) (labelRule, bool) {
	var r labelRule
	for alternative := range strings.SplitSeq(expr, "||") {
		terms := map[string][]string{}
		for term := range strings.SplitSeq(alternative, "&&") {
			key, values, _ := strings.Cut(term, "=")
			key = strings.TrimSpace(key)
			if !isLabelWord(key) || terms[key] != nil {
				return nil, false
			}
			for v := range strings.SplitSeq(values, ",") {
				v = strings.TrimSpace(v)
				if !isLabelWord(v) {
					return nil, false
				}
				terms[key] = append(terms[key], v)
			}
		}
		r = append(r, terms)
	}
	return r, version == "1.1.0" || (version == "1.0.0" && len(r) == 1 && len(r[0]) == 1)
}

func (r labelRule) matches(v Viewer) bool {
	return slices.ContainsFunc(r, func(terms map[string][]string) bool {
		for key, values := range terms {
			if !slices.Contains(values, v.label(key)) {
				return false
			}
		}
		return true
	})
}
