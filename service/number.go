package service

import (
	"math"
	"strconv"
	"strings"
)

// Double is a float64 that is encoded like a Java double, so 1 becomes 1.0.
type Double float64

// MarshalJSON implements json.Marshaler.
func (d Double) MarshalJSON() ([]byte, error) { return AppendDouble(nil, float64(d)), nil }

// Float is a float32 that is encoded like a Java float.
type Float float32

// MarshalJSON implements json.Marshaler.
func (f Float) MarshalJSON() ([]byte, error) {
	n, err := strconv.ParseFloat(strconv.FormatFloat(float64(f), 'g', -1, 32), 64)
	return AppendDouble(nil, n), err
}

// AppendDouble appends f in the format of Java's Double.toString. The result always has a
// fractional part, and has an exponent if the magnitude is less than 1e-3 or at least 1e7.
func AppendDouble(b []byte, f float64) []byte {
	if a := math.Abs(f); f != 0 && (a < 1e-3 || a >= 1e7) {
		s := strconv.FormatFloat(f, 'E', -1, 64)
		mant, exp, _ := strings.Cut(s, "E")
		if !strings.Contains(mant, ".") {
			mant += ".0"
		}
		n, _ := strconv.Atoi(exp)
		return strconv.AppendInt(append(append(b, mant...), 'E'), int64(n), 10)
	}
	if f == math.Trunc(f) {
		return strconv.AppendFloat(b, f, 'f', 1, 64)
	}
	return strconv.AppendFloat(b, f, 'f', -1, 64)
}
