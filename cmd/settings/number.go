package settings

import (
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/docker/go-units"
)

// number binds an integer within an inclusive range.
func number(ptr *int, minValue, maxValue int) value {
	return field[int]{
		ptr: ptr, format: strconv.Itoa, allowed: fmt.Sprintf("an integer from %d to %d", minValue, maxValue),
		parse: func(s string) (int, error) {
			n, err := strconv.Atoi(s)
			if err != nil || n < minValue || n > maxValue {
				return 0, errInvalidValue
			}
			return n, nil
		},
	}
}

// millis binds a duration that Nacos expresses in milliseconds.
func millis(ptr *time.Duration, minValue, maxValue time.Duration) value {
	return duration(ptr, time.Millisecond, minValue, maxValue)
}

// seconds binds a duration that Nacos expresses in seconds.
func seconds(ptr *time.Duration, minValue, maxValue time.Duration) value {
	return duration(ptr, time.Second, minValue, maxValue)
}

// duration binds a duration within an inclusive range. A bare number is in the given unit.
func duration(ptr *time.Duration, unit, minValue, maxValue time.Duration) value {
	name := "milliseconds"
	if unit == time.Second {
		name = "seconds"
	}
	return field[time.Duration]{
		ptr: ptr, allowed: fmt.Sprintf("a number of %s or a duration such as 90s or 5m, from %s to %s", name, formatDuration(minValue), formatDuration(maxValue)),
		format: func(d time.Duration) string {
			if d%unit == 0 {
				return strconv.FormatInt(int64(d/unit), 10)
			}
			return d.String()
		},
		parse: func(s string) (time.Duration, error) {
			d, err := time.ParseDuration(s)
			if n, bare := strconv.ParseInt(s, 10, 64); bare == nil {
				if n < 0 || n > int64(maxValue/unit) {
					return 0, errInvalidValue
				}
				d, err = time.Duration(n)*unit, nil
			}
			if err != nil || d < minValue || d > maxValue {
				return 0, errInvalidValue
			}
			return d, nil
		},
	}
}

// formatDuration formats d without trailing zero units: 24h instead of 24h0m0s.
func formatDuration(d time.Duration) string {
	return strings.Replace(strings.Replace(d.String(), "h0m0s", "h", 1), "m0s", "m", 1)
}

// sizeUnits lists the size prefixes. They are powers of 1024, as in Spring.
const sizeUnits = "KMGT"

// size binds a byte count within an inclusive range. The value may have a unit, such as 10MB.
func size(ptr *int64, minValue, maxValue int64) value {
	return field[int64]{
		ptr: ptr, allowed: "a size such as 65536, 512KB or 10MB, from " + formatSize(minValue) + " to " + formatSize(maxValue), format: formatSize,
		parse: func(s string) (int64, error) {
			n, err := parseSize(s)
			if err != nil || n < minValue || n > maxValue {
				return 0, errInvalidValue
			}
			return n, nil
		},
	}
}

func sizeInt(ptr *int, minValue, maxValue int64) value {
	f, ok := size(new(int64), minValue, maxValue).(field[int64])
	if !ok {
		return nil
	}
	return field[int]{
		ptr: ptr, allowed: f.allowed, format: func(n int) string { return f.format(int64(n)) },
		parse: func(s string) (int, error) { n, err := f.parse(s); return int(n), err },
	}
}

// parseSize parses a size such as 65536, 512K, 512KB or 512KiB.
func parseSize(s string) (int64, error) {
	s = strings.ToLower(strings.Join(strings.Fields(s), " "))
	if strings.ContainsAny(s, ".e") { // the library would read 65.536 as 65 bytes
		return 0, errInvalidValue
	}
	return units.RAMInBytes(strings.TrimSuffix(s, "i"))
}

func formatSize(n int64) string {
	unit := ""
	for i := 0; i < len(sizeUnits) && n >= 1<<10 && n%(1<<10) == 0; i++ {
		n, unit = n>>10, sizeUnits[i:i+1]+"B"
	}
	return strconv.FormatInt(n, 10) + unit
}
