package bundle

import (
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

const hidden = "******"

// minSecret is the length from which a secret is searched for. Hiding a word such as "nacos"
// wherever it stands would give it away.
const minSecret = 8

// Scrub removes from a text these secrets, the values of parameters that are named like one,
// and all of each URL but its host: webhooks have their tokens in the path.
func Scrub(text string, secrets []string) string {
	for _, s := range slices.SortedFunc(slices.Values(secrets), func(a, b string) int { return len(b) - len(a) }) {
		if quoted := strconv.Quote(s); len(s) >= minSecret {
			text = strings.NewReplacer(s, hidden, quoted[1:len(quoted)-1], hidden, url.QueryEscape(s), hidden).Replace(text)
		}
	}
	host := regexp.MustCompile(`^://(?:[^/?#]*@)?((?:[\w.-]+|\[[\w:]+\])(?::\d+)?)(?:[/?#][^@]*)?$`)
	text = regexp.MustCompile(`://[^\s"\\]+`).ReplaceAllStringFunc(text, func(u string) string {
		switch m := host.FindStringSubmatch(u); {
		case m == nil:
			return "://" + hidden
		case u == "://"+m[1]:
			return u
		default:
			return "://" + m[1] + "/" + hidden
		}
	})
	return regexp.MustCompile(`(?i)((?:password|pwd|secret|token)\w*=)(?:"(?:[^"\\\n]|\\.)*"|[^\s"\\]+)`).ReplaceAllString(text, "${1}"+hidden)
}
