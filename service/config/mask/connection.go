package mask

import (
	"cmp"
	"regexp"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/pharos-registry/pharos/service/base/properties"
)

// maxCredentialsLength limits, in bytes, how far the scanner looks for the other end of a user name
// and password.
const maxCredentialsLength = 4096

// connectionScanner finds the passwords in URLs and connection strings. It hides only the password,
// so the host stays visible and the enclosing value keeps its quotes.
type connectionScanner struct {
	masker  *Masker
	text    string
	isValue bool // text is a single decoded value, not a document
	spans   []span
	// remainingText is a copy of text in which the secret words of connection strings are
	// misspelled, so that the line scanner does not mistake them for keys and hide the rest of the
	// line.
	remainingText []byte

	line   string // the current line, including its continuation lines
	offset int    // offset of line in text
	values []valueRange
}

// valueRange is the extent of a value in a line, without its quotes.
type valueRange struct {
	from, to int
	closed   bool // a delimiter marks the end, so the value cannot continue on the next line
}

// findInConnections returns the passwords of the connection strings in text. It also returns rest, a copy of
// text for the other scanners. The copy has the same length, but the secret words that were handled here are
// misspelled, so that those scanners skip them. A parameter whose end is uncertain is left to those scanners.
// isValue means that text is a single decoded value.
func (m *Masker) findInConnections(text string, isValue bool) (_ []span, rest string) {
	c := connectionScanner{masker: m, text: text, isValue: isValue && !strings.Contains(text, "\n")}
	start, end := 0, 0
	for line := range strings.Lines(text) {
		end += len(line)
		if end < len(text) && properties.IsContinued(line) {
			continue
		}
		c.scanLine(start, end)
		start = end
	}
	if c.remainingText == nil {
		return c.spans, text
	}
	return c.spans, string(c.remainingText)
}

func (c *connectionScanner) scanLine(from, to int) {
	// A password ends at an "@", or has a secret name in a parameter. A URL can also have a secret word to exclude.
	t := c.text[from:to]
	mayHaveNames := strings.Contains(t, "=") || strings.Contains(t, "/")
	hasBotURL := mayHaveBotURL(t)
	if !hasBotURL && !strings.Contains(t, "@") && (!mayHaveNames || !c.masker.hasSecretWord(t)) {
		return
	}
	c.line, c.offset = strings.TrimRight(t, " \t\r\n"), from
	c.values = delimitedValues(c.line)
	if strings.Contains(c.line, "/") {
		c.scanURLs()
	}
	if hasBotURL {
		c.scanBotURLs()
	}
	if strings.Contains(c.line, "@") {
		c.scanOracle()
		c.scanAddresses()
	}
	if strings.Contains(c.line, "=") && (mayHaveSuffixName(c.line) || c.masker.keyword.MatchString(c.line)) {
		c.scanParameters()
	}
}

// delimitedValue matches a quoted string at the start of a value, or the content of an XML element.
var delimitedValue = regexp.MustCompile(`(?s)(?:^|[\s=:,(\[{])(?:"((?:[^"\\]|\\.)*)"|'((?:[^']|'')*)')|<!\[CDATA\[((?:[^<]|<[^!])*?)\]\]>|>([^<>]+)</`)

func delimitedValues(line string) (values []valueRange) {
	if !strings.ContainsAny(line, `"'<`) {
		return nil
	}
	for _, at := range delimitedValue.FindAllStringSubmatchIndex(line, -1) {
		i := 2 + slices.IndexFunc(at[2:], func(n int) bool { return n >= 0 }) // the group that matched
		values = append(values, valueRange{from: at[i], to: at[i+1], closed: true})
	}
	return values
}

// valueAt returns the delimited value that contains offset i, or else the whole line.
func (c *connectionScanner) valueAt(i int) valueRange {
	n, _ := slices.BinarySearchFunc(c.values, i, func(v valueRange, i int) int { return cmp.Compare(v.to, i+1) })
	if n < len(c.values) && c.values[n].from <= i {
		return c.values[n]
	}
	return valueRange{0, len(c.line), c.isValue}
}

func (c *connectionScanner) hide(from, to int) {
	c.spans = append(c.spans, span{from: c.offset + from, to: c.offset + to})
	if !strings.ContainsAny(c.line[from:to], "= \t") { // otherwise it may include the key of another secret
		c.excludeFromScan(from, to)
	}
}

// excludeFromScan prevents the other scanners from finding secret words in a part of the line. In
// remainingText, it overwrites the last character of each such word with one "x" per byte.
func (c *connectionScanner) excludeFromScan(from, to int) {
	part := c.line[from:to]
	for _, words := range []*wordSet{c.masker.keyword, suffixWord} {
		for _, end := words.index(part, 0); end >= 0; _, end = words.index(part, end) {
			if c.remainingText == nil {
				c.remainingText = []byte(c.text)
			}
			_, size := utf8.DecodeLastRuneInString(part[:end])
			copy(c.remainingText[c.offset+from+end-size:], strings.Repeat("x", size))
		}
	}
}

// placeholder is a pattern for a reference such as ${DB_PORT:3306} or @db.port@.
const placeholder = `\$\{[^{}]*\}|\{\{[^{}]*\}\}|@[\w.-]+@`

var (
	urlScheme = regexp.MustCompile(`([A-Za-z][A-Za-z0-9+.-]*|\})\\?:(?://|\\/\\/)`)
	// urlUser matches a user name or a host, and the colon after it.
	urlUser = regexp.MustCompile(`^(?:\$\{[^{}]*\}|\[[^\[\]]*\]|[^\s:/?#="'<>\[\]{}])*:`)
	urlPort = regexp.MustCompile(`^(?:\d{1,5}|(?:` + placeholder + `)+)(?:[/?,;\s"'<)\]}]|\\/|$)`)
	urlHost = regexp.MustCompile(`^[\w.-]+\\?:\d+`)
	// urlToken matches user information without a colon.
	urlToken  = regexp.MustCompile(`^([^\s:/?#"'<>@]+)@`)
	urlQuery  = regexp.MustCompile(`[?;&][\w.-]+\\?=`)
	reference = regexp.MustCompile(`^(?:\$\{[\w.-]+\}|\$\([A-Z_]+\))$`)
)

// scanURLs hides the password in scheme://user:password@host.
func (c *connectionScanner) scanURLs() {
	urls := urlScheme.FindAllStringSubmatchIndex(c.line[:strings.LastIndexByte(c.line, '/')+1], -1)
	for i, at := range urls {
		from := at[1]
		v := c.valueAt(at[0])
		to := max(from, min(v.to, from+maxCredentialsLength))
		if i+1 < len(urls) {
			to = min(to, urls[i+1][0])
		}
		url := c.line[from:to]
		// The text before a colon is a user name, unless a port follows the colon.
		if user := urlUser.FindString(url); user != "" && !urlPort.MatchString(url[len(user):]) && c.hideUserinfo(from+len(user), to, v) {
			c.excludeFromScan(from, from+len(user))
			continue
		}
		if token := urlToken.FindStringSubmatch(url); token != nil && isToken(c.line[at[2]:at[3]], token[1]) {
			c.hide(from, from+len(token[1]))
		}
		c.excludeFromScan(from, from+len(urlHost.FindString(url)))
	}
}

// scanBotURLs hides the part of a chat bot's URL that lets anyone post messages.
func (c *connectionScanner) scanBotURLs() {
	for _, at := range rules.BotURLs.FindAllStringSubmatchIndex(c.line, -1) {
		c.excludeFromScan(at[0], at[2])
		c.hide(at[2], at[3])
	}
}

// isToken reports whether user information without a colon is a secret instead of a user name.
// Redis clients read it as the password, and Git hosts accept an access token there.
func isToken(scheme, user string) bool {
	const shortestToken = 20
	return !reference.MatchString(user) && (strings.HasPrefix(scheme, "redis") || (strings.HasPrefix(scheme, "http") && len(user) >= shortestToken))
}

// hideUserinfo hides a password that starts at offset from and ends at an "@" before offset to, and
// reports whether there is one. A reference such as ${DB_PASSWORD} counts as a password but stays
// visible. Real files rarely percent-encode passwords, so a password can contain any character,
// including "@".
func (c *connectionScanner) hideUserinfo(from, to int, v valueRange) bool {
	t := c.line[from:to]
	if !v.closed {
		t, _, _ = strings.Cut(t, " #")
	}
	first := strings.IndexByte(t, '@')
	if first < 0 {
		return false
	}
	// The password ends at the last "@" before the URL ends or its query begins.
	if end := strings.IndexAny(t[first:], " \t\r\n"); end >= 0 {
		t = t[:first+end]
	}
	if query := urlQuery.FindStringIndex(t[first:]); query != nil {
		t = t[:first+query[0]]
	}
	last := strings.LastIndexByte(t, '@')
	for last > first && t[last-1] == '/' { // a path such as /@scope/package
		last = strings.LastIndexByte(t[:last], '@')
	}
	if !reference.MatchString(t[:last]) {
		c.hide(from, from+last)
	}
	c.excludeFromScan(from+last+1, from+last+1+len(urlHost.FindString(t[last+1:])))
	return true
}

var oracleUser = regexp.MustCompile(`(?i)(?:oracle\\?:(?:thin|oci8?)\\?:|\bsqlplus\s+(?:-\w+\s+)*)[^\s/@]+/`)

// scanOracle hides the password in jdbc:oracle:thin:user/password@database.
func (c *connectionScanner) scanOracle() {
	end := len(c.line)
	for _, at := range slices.Backward(oracleUser.FindAllStringIndex(c.line, -1)) {
		v := c.valueAt(at[0])
		c.hideUserinfo(at[1], max(at[1], min(v.to, end, at[1]+maxCredentialsLength)), v)
		end = at[0]
	}
}

var (
	// address matches the address that follows credentials in a string without a scheme.
	address = regexp.MustCompile(`@(?:(tcp[46]?\(|unix\()|\([\w.:-]+\)/|\((?i:description)|//?\w|[\w.-]+:\d{2,5}\b)`)
	// notCredentials matches text before an address that has no password or that another rule handles.
	notCredentials = regexp.MustCompile(`://|:\\/|(?i:oracle\\?:(?:thin|oci))|\b(?:sips?|mailto):|:$`)
	// addressUser matches the user name, and anything before it, up to the password.
	addressUser = regexp.MustCompile(`^(?:(?:\$\{[^{}]*\}|[^:]|:\s)*?[^:\s]:\S|(?:[\w.-]+=)?\w+/[^/])`)
)

// scanAddresses hides the password in user:password@tcp(host)/db, user:password@host:port and
// user/password@host:port.
func (c *connectionScanner) scanAddresses() {
	previous := -1 // offset of the previous address, or -1
	from := -1     // offset of the current password, or -1 if there is none
	for _, at := range address.FindAllStringSubmatchIndex(c.line, -1) {
		start := max(c.valueAt(at[0]).from, previous, at[0]-maxCredentialsLength)
		wordStart := start + strings.LastIndexAny(c.line[start:at[0]], " \t\n") + 1
		switch credentials := c.line[wordStart:at[0]]; {
		case wordStart == previous && !strings.Contains(credentials, ","):
			// The previous match was part of the password, so the password still starts at from.
		case notCredentials.MatchString(credentials):
			from = -1
		default:
			from = passwordStart(c.line[:at[0]], wordStart)
			if from < 0 && at[2] >= 0 { // "@tcp(" or "@unix(" proves a DSN, so allow spaces in the password
				from = passwordStart(c.line[:at[0]], start)
			}
		}
		if from >= 0 && !reference.MatchString(c.line[from:at[0]]) {
			c.hide(from, at[0])
		}
		previous = at[0]
	}
}

// passwordStart returns the offset of the password in the credentials t[from:], or -1.
func passwordStart(t string, from int) int {
	user := addressUser.FindString(t[from:])
	if user == "" {
		return -1
	}
	_, size := utf8.DecodeLastRuneInString(user)
	return from + len(user) - size
}

var (
	parameter = regexp.MustCompile(`([\pL\pN_.-]+)[ \t]*\\?=`)
	// Each of these matches the end of a parameter's value. A separator ends the value only if
	// another parameter follows, because passwords often contain unescaped separators.
	nextInQuery    = regexp.MustCompile(`&(?:amp;)?[\w.-]+\\?=`)
	nextSemicolon  = regexp.MustCompile(`;(?:[ \t]*[A-Za-z][\w. -]*\\?=|$)`)
	nextComma      = regexp.MustCompile(`,[ \t]*[A-Za-z][\w.-]*\\?=`)
	nextWord       = regexp.MustCompile(`\s+[\w.-]+\\?=`)
	nextKnownParam = regexp.MustCompile(`(?i)[;\s]\s*(?:host|server|data source|port|user|user id|username|uid|database|dbname|initial catalog|persist security info|sslmode)\\?=`)
	// quotedParam matches a parameter value in quotes or braces, and the separator after it.
	quotedParam = regexp.MustCompile(`^(?:\\"(.*?)\\"|&quot;(.*?)&quot;|''([^']+)''|"((?:[^"\\]|\\.|"")*)"|'((?:[^'\\]|\\.|'')*)'|\{((?:[^}]|\}\})*)\})` +
		`(?:\s*(?:;|/?>|$)|[\s\\]+[\w.:-]+=)`)
)

// scanParameters hides the values of secret parameters: ?password=x&, ;password=x; and so on.
func (c *connectionScanner) scanParameters() {
	firstSeparator := strings.IndexAny(c.line, "=:<")
	done := 0 // end of the last hidden parameter
	for _, at := range parameter.FindAllStringSubmatchIndex(c.line, -1) {
		nameStart := at[2]
		from := at[1]
		if nameStart < done || !c.masker.isSecret("", c.line[nameStart:at[3]]) {
			continue
		}
		v := c.valueAt(nameStart)
		if (!v.closed && nameStart < firstSeparator) || from > v.to { // the key of the line, not a parameter
			continue
		}
		if end := c.hideParameter(from, v, c.separatorAfter(nameStart, v)); end >= 0 {
			c.excludeFromScan(nameStart, end)
			done = end
		} else if !v.closed {
			return // the line scanner hides the rest of the line
		}
	}
}

// separatorAfter returns the pattern that ends the parameter whose name starts at offset name,
// judging by the separator before that name.
func (c *connectionScanner) separatorAfter(name int, v valueRange) *regexp.Regexp {
	before := c.line[max(v.from, name-maxCredentialsLength):name]
	trimmed := strings.TrimRight(before, " \t\r\n\\")
	switch {
	case strings.HasSuffix(before, "?"), strings.HasSuffix(before, "&"), strings.HasSuffix(before, "&amp;"):
		return nextInQuery
	case strings.HasSuffix(trimmed, ";"):
		return nextSemicolon
	case strings.HasSuffix(trimmed, ","):
		return nextComma
	case c.line[name] == '-', trimmed != before && strings.Contains(strings.TrimSuffix(trimmed, "="), "="):
		// The name is a command-line flag, or follows another name=value pair and white space.
		return nextWord
	}
	return nextKnownParam
}

// hideParameter hides the parameter value that starts at from and returns its end. It returns
// -1 if the end is uncertain.
func (c *connectionScanner) hideParameter(from int, v valueRange, next *regexp.Regexp) int {
	t := c.line[from:v.to]
	// Braces quote a value only among parameters that semicolons separate.
	if at := quotedParam.FindStringSubmatchIndex(t); at != nil && (t[0] != '{' || next == nextSemicolon) {
		i := 2 + slices.IndexFunc(at[2:], func(n int) bool { return n >= 0 }) // the group that matched
		c.hide(from+at[i], from+at[i+1])
		return from + at[i+1]
	}
	to := v.to
	unquoted := strings.IndexAny(strings.TrimLeft(t, " \t"), `"'{[\`) != 0
	if at := next.FindStringIndex(t); at != nil && unquoted {
		to = from + at[0]
	} else if !v.closed {
		return -1
	}
	c.hide(from, to)
	return to
}
