package textutil

// minTypoLength is the minimum length in bytes for typo matching.
const minTypoLength = 4

// DiffersByTypo reports whether a and b differ by one wrong, missing or extra byte, or by one
// transposition. It reports false if both are shorter than minTypoLength.
func DiffersByTypo(a, b string) bool {
	if len(a) < len(b) {
		a, b = b, a
	}
	if len(a) < minTypoLength || len(a)-len(b) > 1 {
		return false
	}
	i := CommonPrefixLen(a, b)
	switch {
	case len(a) > len(b):
		return a[i+1:] == b[i:]
	case i == len(a):
		return false
	default:
		return a[i+1:] == b[i+1:] || (a[i] == b[i+1] && a[i+1] == b[i] && a[i+2:] == b[i+2:])
	}
}

// CommonPrefixLen returns the length of the common prefix of a and b in bytes.
func CommonPrefixLen(a, b string) (n int) {
	for n < len(a) && n < len(b) && a[n] == b[n] {
		n++
	}
	return n
}
