package config

import (
	"slices"
	"strings"
	"unicode/utf8"
)

// Labels are what an SDK says of its application, for gray rules: a line "key=value" for each.
// A string keeps a Viewer comparable and small.
type Labels string

// LabelsOf returns the labels of a gRPC connection that rules can match: those with the prefix
// app_, without it, the application and the version of the SDK.
func LabelsOf(connection map[string]string, version string) Labels {
	var lines []string
	add := func(k, v string) {
		if labelWord(k) && labelWord(v) {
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
	return Labels(word(strings.Join(lines, "\n")))
}

// label returns the value of a label, "" if there is none.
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

// labelWord reports whether s can be a key or a value in a rule.
func labelWord(s string) bool {
	return s != "" && valid(s) && utf8.RuneCountInString(s) == len(s)
}

// labelRule is a rule of Nacos's type tagv2, such as "region=hz,sh && env=prod || canary=1":
// alternatives, each with the values that its labels must have.
type labelRule []map[string][]string

// parseLabelRule parses a rule. Version 1.0.0 has a single term.
func parseLabelRule(version, expr string) (labelRule, bool) {
	var r labelRule
	for alternative := range strings.SplitSeq(expr, "||") {
		terms := map[string][]string{}
		for term := range strings.SplitSeq(alternative, "&&") {
			key, values, _ := strings.Cut(term, "=")
			if key = strings.TrimSpace(key); !labelWord(key) || terms[key] != nil {
				return nil, false
			}
			for v := range strings.SplitSeq(values, ",") {
				if v = strings.TrimSpace(v); !labelWord(v) {
					return nil, false
				}
				terms[key] = append(terms[key], v)
			}
		}
		r = append(r, terms)
	}
	return r, version == "1.1.0" || version == "1.0.0" && len(r) == 1 && len(r[0]) == 1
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
