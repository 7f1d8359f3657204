package middleware

import (
	"io"
	"mime"
	"net/http"
	"net/url"
	"strings"
	"time"
	"unsafe"

	"github.com/pharos-registry/pharos/service"
)

// Params holds a request's query parameters, followed by its form parameters. As in a servlet, the
// first value of a repeated name wins. Lookups scan a slice, because requests have few parameters.
type Params struct {
	pairs []param
	// Body is the raw URL-encoded form body, retained for forwarding.
	Body []byte

	files       []formFile
	fileBytes   int64 // the memory that files use
	dropRepeats bool  // Joined counts repetitions of one value once
}

// formFile is an uploaded file and the name of its form field.
type formFile struct {
	name string
	*Upload
}

// File returns the first file uploaded in the named form field.
func (p *Params) File(name string) (*Upload, bool) {
	for i := range p.files {
		if p.files[i].name == name {
			return p.files[i].Upload, true
		}
	}
	return nil, false
}

// Joined returns all values of name separated by commas, which is how Spring binds a repeated
// parameter to a string. It returns false if name is absent. Under /v1/ns and in a login,
// repetitions of one value count once, as in Nacos, because some clients send the query in the body too.
func (p *Params) Joined(name string) (string, bool) {
	joined, found := "", false
	for i := range p.pairs {
		switch {
		case p.pairs[i].name != name: // another parameter
		case found && p.dropRepeats && p.pairs[i].value == joined: // a repetition, which is dropped
		case found:
			joined += "," + p.pairs[i].value
		default:
			joined, found = p.pairs[i].value, true
		}
	}
	return joined, found
}

// Both returns the first value of a parameter, and all its values joined by commas. Authorization
// checks both, because a handler may use either.
func (p *Params) Both(name string) (first, joined string) {
	n := 0
	for i := range p.pairs {
		if p.pairs[i].name != name {
			continue
		}
		n++
		if n > 1 {
			joined, _ = p.Joined(name)
			return first, joined
		}
		first = p.pairs[i].value
	}
	return first, first
}

type param struct{ name, value string }

// MaxParams limits the number of parameters in a request, like Tomcat's maxParameterCount.
const MaxParams = 10_000

// Get returns the first value of name, or "" if name is absent.
func (p *Params) Get(name string) string {
	for i := range p.pairs {
		if p.pairs[i].name == name {
			return p.pairs[i].value
		}
	}
	return ""
}

// Lookup returns the first value of name, and whether name is present.
func (p *Params) Lookup(name string) (string, bool) {
	for i := range p.pairs {
		if p.pairs[i].name == name {
			return p.pairs[i].value, true
		}
	}
	return "", false
}

// Fold returns the first value of name, comparing names case-insensitively. It returns "" if name
// is absent.
func (p *Params) Fold(name string) string {
	for i := range p.pairs {
		if strings.EqualFold(p.pairs[i].name, name) {
			return p.pairs[i].value
		}
	}
	return ""
}

// hasCredentials reports whether a username, accessToken or Authorization parameter is present,
// ignoring case. It scans the parameters once, instead of once for each name.
func (p *Params) hasCredentials() bool {
	for i := range p.pairs {
		switch n := p.pairs[i].name; len(n) {
		case len("username"):
			if strings.EqualFold(n, "username") {
				return true
			}
		case len("accessToken"):
			if strings.EqualFold(n, "accessToken") {
				return true
			}
		case len("Authorization"):
			if strings.EqualFold(n, "Authorization") {
				return true
			}
		}
	}
	return false
}

// Set replaces the first value of name, or adds the parameter if it is absent.
func (p *Params) Set(name, value string) {
	for i := range p.pairs {
		if p.pairs[i].name == name {
			p.pairs[i].value = value
			return
		}
	}
	p.pairs = append(p.pairs, param{name, value})
}

// Each calls fn for every name and value, in request order.
func (p *Params) Each(fn func(name, value string)) {
	for _, x := range p.pairs {
		fn(x.name, x.value)
	}
}

// Encode returns all parameters in URL-encoded form.
func (p *Params) Encode() string {
	var b strings.Builder
	for i, x := range p.pairs {
		if i > 0 {
			b.WriteByte('&')
		}
		b.WriteString(url.QueryEscape(x.name))
		b.WriteByte('=')
		b.WriteString(url.QueryEscape(x.value))
	}
	return b.String()
}

func (p *Params) reset() {
	for i := range p.files {
		_ = p.files[i].discard() // The request is over, so an error has no consequence.
	}
	clear(p.pairs)
	clear(p.files)
	p.pairs, p.files = p.pairs[:0], p.files[:0]
	p.fileBytes = 0
	p.Body = nil
}

// maxPreallocBytes is the largest Content-Length for which a buffer is allocated before the body
// arrives.
const maxPreallocBytes = 64 << 10

// setBodyDeadline starts the timeout for receiving the body. Setting the deadline fails only without
// a real connection, as in tests. net/http clears the deadline before the next request. After a
// failed read, it must remain set, or net/http would wait for the rest of the body.
func setBodyDeadline(q *Request, l *BodyLimits) {
	wait := l.Timeout
	if n := q.Gin.Request.ContentLength; isMultipart(q.Header("Content-Type")) && n <= l.MaxUpload {
		wait += time.Duration(max(n, 0)/minUploadRate) * time.Second
	}
	_ = http.NewResponseController(q.Gin.Writer).SetReadDeadline(time.Now().Add(wait))
}

// parseBody sets the read deadline and, if the body is a form, adds its parameters.
func (p *Params) parseBody(q *Request, l *BodyLimits) error {
	r := q.Gin.Request
	setBodyDeadline(q, l)
	switch {
	case isForm(q.Header("Content-Type")):
		body, err := readBody(r, l.MaxForm)
		if err != nil {
			return err
		}
		p.Body = body
		// Aliasing is safe: body is never modified, and the strings keep it alive.
		if err := p.parseEncoded(unsafe.String(unsafe.SliceData(body), len(body))); err != nil { //nolint:gosec // see above
			return err
		}
	case isMultipart(q.Header("Content-Type")):
		if err := p.parseMultipart(r, l); err != nil {
			return err
		}
	default: // The handler reads the body, under the same deadline.
		return nil
	}
	_ = http.NewResponseController(q.Gin.Writer).SetReadDeadline(time.Time{}) // Otherwise, a long poll would mistake the timeout for a disconnect.
	return nil
}

func isForm(contentType string) bool {
	const form = "application/x-www-form-urlencoded"
	if strings.HasPrefix(contentType, form) {
		return true
	}
	t, _, err := mime.ParseMediaType(contentType)
	return err == nil && t == form
}

func readBody(r *http.Request, limit int64) ([]byte, error) {
	tooLarge := func() error {
		return service.Errorf(service.TooLarge, "the request body is larger than %d bytes", limit).Because("request_too_large", "limit", limit)
	}
	if r.ContentLength > limit {
		return nil, tooLarge()
	}
	var body []byte
	var err error
	if n := r.ContentLength; n >= 0 && n <= maxPreallocBytes {
		body = make([]byte, n)
		_, err = io.ReadFull(r.Body, body)
	} else if body, err = io.ReadAll(io.LimitReader(r.Body, limit+1)); err == nil && int64(len(body)) > limit {
		return nil, tooLarge()
	}
	if err != nil {
		return nil, service.Wrap(service.BadParam, err, "failed to read the request body")
	}
	return body, nil
}

// maxSharedBytes is the size of the largest query or form whose parameters all share its memory.
const maxSharedBytes = 1 << 10

// parseEncoded adds the parameters in the URL-encoded string s. Like Tomcat, it skips pairs that
// cannot be decoded. It copies the short pairs of a long s, so that a stored value does not keep
// the request in memory.
func (p *Params) parseEncoded(s string) error {
	total := len(s)
	for s != "" {
		var part string
		part, s, _ = strings.Cut(s, "&")
		if part == "" {
			continue
		}
		if total > maxSharedBytes && len(part) < total/2 {
			part = strings.Clone(part)
		}
		name, value, _ := strings.Cut(part, "=")
		name, ok := unescape(name)
		if !ok {
			continue
		}
		if value, ok = unescape(value); !ok {
			continue
		}
		if len(p.pairs) == MaxParams {
			return service.Errorf(service.BadParam, "a request is limited to %d parameters", MaxParams)
		}
		p.pairs = append(p.pairs, param{name, value})
	}
	return nil
}

// unescape decodes the percent escapes and plus signs in s, and returns false if an escape is
// malformed. Unlike url.QueryUnescape, it decodes in a single pass, which matters because a
// heartbeat has about a hundred escapes. It does not allocate if s has nothing to decode.
func unescape(s string) (string, bool) {
	i := strings.IndexByte(s, '%') // becomes the index of the first '%' or '+'
	if j := strings.IndexByte(s, '+'); i < 0 || (j >= 0 && j < i) {
		i = j
	}
	if i < 0 {
		return s, true
	}
	b := make([]byte, i, max(i, len(s)-2*strings.Count(s, "%")))
	copy(b, s)
	for ; i < len(s); i++ {
		c := s[i]
		switch c {
		case '+':
			c = ' '
		case '%':
			if i+2 >= len(s) {
				return "", false
			}
			hi, lo := hexValue[s[i+1]], hexValue[s[i+2]]
			if hi|lo > 15 {
				return "", false
			}
			c = hi<<4 | lo
			i += 2
		}
		b = append(b, c)
	}
	return unsafe.String(unsafe.SliceData(b), len(b)), true //nolint:gosec // b is never modified again
}

// hexValue maps a hexadecimal digit to its value, and any other byte to 255.
var hexValue = newHexTable() //nolint:gochecknoglobals // read-only table

func newHexTable() (t [256]byte) {
	for i := range t {
		t[i] = 255
	}
	for i := range 10 {
		t['0'+i] = byte(i)
	}
	for i := range 6 {
		t['a'+i], t['A'+i] = byte(10+i), byte(10+i)
	}
	return t
}
