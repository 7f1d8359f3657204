package mask

import (
	"crypto/x509"
	"encoding/base64"
	"regexp"
	"strings"
	"unicode"
	"unicode/utf8"
)

// The rules in this file find the secrets whose basis is FromLook.

const (
	minTokenLength  = 16  // of a known token format
	minRandomLength = 20  // of any other random value
	minHexLength    = 24  // of a hexadecimal value
	maxContext      = 120 // bytes before a value that are searched for its name
)

var (
	// tokenFormat matches the tokens of well-known services, and Pharos's own.
	tokenFormat = regexp.MustCompile(`^(?:(?:sk|rk)[-_](?:[a-z]+[-_])*\w*[A-Z0-9]\w{11}|gh[pousr]_\w{20}|github_pat_|glpat-|xox[abeprs]-|(?:AKIA|ASIA)[A-Z0-9]{16}$|` +
		`LTAI\w{12}|AKID\w{20}|AIza[\w-]{30}|(?:npm|hf)_[A-Za-z0-9]{30}|whsec_|SEC[0-9a-f]{32}|pharos_(?:app_|login_)?[A-Z2-7]{20})`)
	// embeddedToken matches the secrets that contain dots or are part of a URL: a JWT, a SendGrid key, a signature
	// parameter, the key of a Sentry DSN, and the token of a Telegram or Discord bot. One group captures it.
	embeddedToken = regexp.MustCompile(`\b(eyJ[\w-]{8,}\.[\w-]{8,}\.[\w-]*|SG\.[\w-]{16,}\.[\w-]{16,})|[?&;](?:X-Amz-)?(?:[Ss]ig|SIG)(?i:n|nature)?=([\w%+/=.-]{8,})|` +
		`://(\w+)@[\w.-]*sentry|telegram\.org/bot([\w:-]+)|/api/webhooks/\d+/([\w-]+)`)

	pemBody = regexp.MustCompile(`^[ A-Z]+-----(?:[A-Za-z0-9+/=\s]|\\[nr]?)*-----END`)
	uuid    = regexp.MustCompile(`[0-9a-fA-F]{8}(?:-[0-9a-fA-F]{4}){3}-[0-9a-fA-F]{12}$`)
	// lastKey matches the key at the end of the text before a value.
	lastKey = regexp.MustCompile(`([\pL\pN_.\[\]-]+)["']?[ \t]*[:=>,][ \t]*(?:\$\{[\w.-]+:)?["'\[( ]*$`)
	// publicName matches the key of a public key.
	publicName = regexp.MustCompile(`(?:public|pub)(?:key)?(?:base64|str)?$`)
	// publicLabel matches the text directly before an SSH public key, a labeled digest or an embedded file.
	publicLabel = regexp.MustCompile(`(?:ssh-\w+ |nistp\d+ |sha\d+:|;base64,)$`)
	// digestName matches the key of a digest, or of a UUID that is written without hyphens.
	digestName = regexp.MustCompile(`(?:md5|sha\d*|sum|digest|hash|commit|etag|fingerprint|thumbprint|revision|serial(?:no|number)?|ids?|namespace|tenant)$`)
)

// findByLook returns the values that look like a secret, whatever their keys are. The path of each span is
// only the nearest key.
func findByLook(text string) (spans []span) {
	for at := 0; at < len(text); {
		from := at
		for at < len(text) && isTokenByte(text[at]) {
			at++
		}
		if strings.HasSuffix(text[from:at], "-----BEGIN") { // the block is a certificate, or a private key that is found by its name
			at += len(pemBody.FindString(text[at:]))
		} else if at-from >= minTokenLength {
			spans = appendIfSecret(spans, text, from, at)
		}
		at++
	}
	return append(spans, findEmbeddedTokens(text)...)
}

func isTokenByte(c byte) bool {
	switch c {
	case '+', '/', '-', '!', '@', '#', '$', '^', '*', '~':
		return true
	}
	return isWordByte(c)
}

func findEmbeddedTokens(text string) (spans []span) {
	if !mayHaveEmbeddedToken(text) {
		return nil
	}
	offset := 0
	for line := range strings.Lines(text) {
		if mayHaveEmbeddedToken(line) {
			for _, at := range embeddedToken.FindAllStringSubmatchIndex(line, -1) {
				for i := 2; i < len(at); i += 2 {
					if at[i] >= 0 && !Holds(line[at[i]:at[i+1]]) {
						spans = append(spans, span{from: offset + at[i], to: offset + at[i+1], path: keyBefore(line, at[i]), basis: FromLook})
					}
				}
			}
		}
		offset += len(line)
	}
	return spans
}

// appendIfSecret appends the run of token bytes text[from:to] if it is a whole value that looks like a secret.
func appendIfSecret(spans []span, text string, from, to int) []span {
	from = to - len(strings.TrimLeft(text[from:to], "#")) // a comment mark
	word := text[from:to]
	if padded := len(text) - len(strings.TrimLeft(text[to:], "=")); padded == len(text) || !isTokenByte(text[padded]) {
		to = padded
	}
	// A part of a longer name, such as a host, a class or the path of a URL, is no value. Neither is a key.
	isPart := (from > 0 && strings.IndexByte(".%<", text[from-1]) >= 0) || (to < len(text) && strings.IndexByte(".%:={(", text[to]) >= 0)
	if isPart || strings.HasPrefix(word, "//") || strings.HasPrefix(word, "$") || Holds(word) || (!isRandom(word) && !tokenFormat.MatchString(word)) {
		return spans
	}
	key := keyBefore(text, from)
	isDigest := isHex(word) && digestName.MatchString(compact(key))
	if isDigest || uuid.MatchString(word) || isPublic(key, text[max(0, from-maxContext):from], text[from:to]) {
		return spans
	}
	return append(spans, span{from: from, to: to, path: key, basis: FromLook})
}

// keyBefore returns the key of the value that starts at an offset, or "" if that line has none.
func keyBefore(text string, at int) string {
	before := text[max(0, at-maxContext):at]
	if match := lastKey.FindStringSubmatch(before[strings.LastIndexByte(before, '\n')+1:]); match != nil {
		return match[1]
	}
	return ""
}

// isPublic reports whether a value is a public key, a certificate, a labeled digest or an embedded file.
func isPublic(key, before, value string) bool {
	if publicName.MatchString(compact(key)) || publicLabel.MatchString(before) {
		return true
	}
	der, err := base64.StdEncoding.DecodeString(value)
	if err != nil {
		return false
	}
	if _, err := x509.ParsePKIXPublicKey(der); err == nil {
		return true
	}
	_, err = x509.ParseCertificate(der)
	return err == nil
}

// looksLikePassword reports whether text is one word with letters, a digit and a symbol, or with digits and
// letters of both cases that form no words.
func looksLikePassword(text string) bool {
	const minLength, maxLength, symbols = 8, 128, "!@#$%^&*?~+"
	isForeign := func(r rune) bool {
		return r >= utf8.RuneSelf || (!isWordByte(byte(r&unicode.MaxASCII)) && !strings.ContainsRune(symbols+"-", r))
	}
	if len(text) < minLength || len(text) > maxLength || strings.ContainsFunc(text, isForeign) || !strings.ContainsAny(text, "0123456789") {
		return false
	}
	hasLower, hasUpper := strings.ToUpper(text) != text, strings.ToLower(text) != text
	if strings.ContainsAny(text, symbols) {
		return hasLower || hasUpper
	}
	return hasLower && hasUpper && isUnpronounceable(text)
}

func isHex(word string) bool { return strings.Trim(word, "0123456789abcdefABCDEF") == "" }

// isRandom reports whether word is long, and consists neither of words nor of a number.
func isRandom(word string) bool {
	switch {
	case len(word) < minRandomLength || strings.Trim(word, "0123456789") == "" || isMonotonous(word):
		return false
	case isHex(word):
		return len(word) >= minHexLength
	}
	return isUnpronounceable(word)
}

// isMonotonous reports whether word consists of only a few different bytes, as a filler such as "xxxx" does.
func isMonotonous(word string) bool {
	const minDistinct = 6
	for range minDistinct - 1 {
		word = strings.ReplaceAll(word, word[:1], "")
		if word == "" {
			return true
		}
	}
	return false
}

// isUnpronounceable reports whether word has few separators, and most of its neighboring bytes do not occur
// together in words.
func isUnpronounceable(word string) bool {
	const maxSeparatorShare = 6 // one byte in so many
	var separators, pairs, natural int
	isMixed := strings.ToUpper(word) != word
	for i := range len(word) {
		switch {
		case strings.IndexByte("-_/*#", word[i]) >= 0:
			separators++
		case i > 0 && strings.IndexByte("-_/*#", word[i-1]) < 0:
			pairs++
			if isNaturalPair(word[i-1], word[i], isMixed) {
				natural++
			}
		}
	}
	return separators*maxSeparatorShare <= len(word) && natural*2 < pairs
}

// isNaturalPair reports whether b commonly follows a in a word or a number. isMixed means that the
// word has lowercase letters.
func isNaturalPair(a, b byte, isMixed bool) bool {
	const (
		vowels = "aeiouy"
		blends = "bl br ch ck cl cr ct ea ee fl fr gr ht ia ie io ll ml mp nc nd nf ng ns nt oo ou pl pp pr rd rm rs rt rv sc sh sp sq ss st th tr ts tt ua ue ui"
	)
	if !isASCIILetter(a) || !isASCIILetter(b) {
		return '0' <= a && a <= '9' && '0' <= b && b <= '9'
	}
	if isMixed && b < 'a' { // a capital letter inside the word
		return false
	}
	a, b = a|0x20, b|0x20
	return (strings.IndexByte(vowels, a) >= 0) != (strings.IndexByte(vowels, b) >= 0) || strings.Contains(blends, string([]byte{a, b}))
}

// withEnclosingKeys sorts spans, and completes their paths with the keys that enclose their lines.
func withEnclosingKeys(text string, spans []span) []span {
	if len(spans) == 0 {
		return nil
	}
	l, i := lineScanner{text: text, lines: splitLines(text)}, 0
	spans = mergeSpans(text, spans)
	for k := range spans {
		for l.lines[i].to < spans[k].from {
			i++
		}
		spans[k].path = strings.TrimSuffix(l.path(i, spans[k].path), ".")
	}
	return spans
}
