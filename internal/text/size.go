package text

import (
	"fmt"
	"math"
	"strconv"
)

// These functions format sizes for people. Scripts may read what the commands print, so each
// notation stays as it is.

// Size writes a size without a space, such as "1.5KiB", so that a table's columns can be split at
// spaces.
func Size(bytes int64) string {
	if bytes < 1024 {
		return fmt.Sprint(bytes, "B")
	}
	size, unit := scale(float64(bytes)/1024, 1024, 1000, []string{"KiB", "MiB", "GiB", "TiB", "PiB"})
	return fmt.Sprintf("%.1f%s", size, unit)
}

// SizeUpToMiB uses no unit above MiB, so that the progress of a large copy stays visible.
func SizeUpToMiB(bytes int64) string {
	if bytes < 1<<20 {
		return fmt.Sprintf("%d bytes", bytes)
	}
	return fmt.Sprintf("%.1f MiB", float64(bytes)/(1<<20))
}

// Rounded writes about three digits and the unit that fits. v is given in the first unit, and each
// further unit is step times as large.
func Rounded(v, step float64, units ...string) string {
	v, unit := scale(v, step, 999.5, units)
	if v >= 99.5 {
		return strconv.FormatFloat(v, 'f', 0, 64) + unit
	}
	return strconv.FormatFloat(math.Round(v*100)/100, 'g', 3, 64) + unit
}

// scale converts v to the first unit in which it is less than below, or else to the last unit.
func scale(v, step, below float64, units []string) (float64, string) {
	for len(units) > 1 && v >= below {
		v, units = v/step, units[1:]
	}
	return v, units[0]
}
