package middleware

import (
	"strconv"
	"strings"
)

// AcceptsGzip reports whether an Accept-Encoding header names gzip with a weight above zero.
func AcceptsGzip(header string) bool {
	for item := range strings.SplitSeq(strings.ToLower(header), ",") {
		coding, param, hasParam := strings.Cut(item, ";")
		if strings.TrimSpace(coding) != "gzip" {
			continue
		}
		if !hasParam {
			return true
		}
		weight, err := strconv.ParseFloat(strings.TrimPrefix(strings.TrimSpace(param), "q="), 64)
		return err == nil && weight > 0
	}
	return false
}
