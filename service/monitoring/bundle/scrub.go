package bundle

import (
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

const mask = "******"

// minSecretLength is the length of the shortest secret that Scrub searches for. Masking every
// occurrence of a common word such as "nacos" would reveal that it is the secret.
const minSecretLength = 8

// Scrub masks the given secrets in text, unless they are shorter than 8 bytes, along with the
// values of parameters whose names suggest a secret. It also masks everything after the host of a
// URL, and any user info, because webhook URLs carry tokens in the path.
func Scrub(text string, secrets []string) string {
	for _, s := range slices.SortedFunc(slices.Values(secrets), func(a, b string) int { return len(b) - len(a) }) {
		if quoted := strconv.Quote(s); len(s) >= minSecretLength {
			text = strings.NewReplacer(s, mask, quoted[1:len(quoted)-1], mask, url.QueryEscape(s), mask).Replace(text)
		}
	}
	host := regexp.MustCompile(`^://(?:[^/?#]*@)?((?:[\w.-]+|\[[\w:]+\])(?::\d+)?)(?:[/?#][^@]*)?$`)
	text = regexp.MustCompile(`://[^\s"\\]+`).ReplaceAllStringFunc(text, func(u string) string {
		switch m := host.FindStringSubmatch(u); {
		case m == nil:
			return "://" + mask
		case u == "://"+m[1]:
			return u
		default:
			return "://" + m[1] + "/" + mask
		}
	})
	return regexp.MustCompile(`(?i)((?:password|pwd|secret|token)\w*=)(?:"(?:[^"\\\n]|\\.)*"|[^\s"\\]+)`).ReplaceAllString(text, "${1}"+mask)
}
