package text

import (
	"errors"
	"fmt"
	"math"
	"regexp"
	"strconv"
	"strings"
	"time"
)

const day = 24 * time.Hour

var (
	numberPattern = regexp.MustCompile(`^(@?)(\d+)(?:[.,](\d+))?$`)
	daysPattern   = regexp.MustCompile(`^(?:(\d+)w)?(?:(\d+)d)?(.*)$`)
	periodPattern = regexp.MustCompile(`^P(\d+W)?(\d+D)?(?:T(\d+H)?(\d+M)?([\d.]+S)?)?$`)
	// zonePattern is what may follow a time of day. Go and Java print a name after the offset.
	zonePattern = regexp.MustCompile(`^(.*\d) ?(?:Z|UTC|GMT|(?:UTC|GMT)?([+-])([01]\d):?([0-5]\d)?)(?: [A-Z]{3,5}|\[[\w/+-]+\])?$`)
	// kafkaPattern is the form of kafka-consumer-groups.sh --to-datetime, which takes it as UTC.
	kafkaPattern = regexp.MustCompile(`^\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{3}$`)

	errNoTime = errors.New("is not a time; write 2026-01-31T12:00:00Z, 2026-01-31, seconds or milliseconds since 1970, or an age such as 90m or 7d")
)

// ParseTime reads a date with an optional time and zone, a Unix time, or an age before now. Without
// a zone, that of now applies. Text that has two plausible meanings is an error.
func ParseTime(content string, now time.Time) (at time.Time, err error) {
	trimmed := strings.Join(strings.Fields(TrimMark(content)), " ")
	if number := numberPattern.FindStringSubmatch(trimmed); number != nil {
		at, err = parseUnixTime(number[1] != "", number[2], number[3], now)
	} else if age, ok := parseAge(trimmed); ok {
		at = now.Add(-age)
	} else {
		at, err = parseDate(strings.ToUpper(trimmed), now.Location())
	}
	if err != nil {
		return time.Time{}, fmt.Errorf("%q %w", content, err)
	}
	return at, nil
}

// parseUnixTime tells the unit by the number of digits, which holds from 2001 to 2286. Other
// numbers, and seconds far in the future, may as well be dates such as 2026013112.
func parseUnixTime(explicitSeconds bool, whole, fraction string, now time.Time) (time.Time, error) {
	n, err := strconv.ParseInt(whole, 10, 64)
	nanos, _ := strconv.ParseInt((fraction + "000000000")[:9], 10, 64) // nine digits always parse
	plausible := now.AddDate(1, 0, 0)
	switch digits := len(whole); {
	case err != nil:
	case explicitSeconds && digits <= 11, whole == "0" && fraction == "", digits == 10 && n < plausible.Unix():
		return time.Unix(n, nanos), nil
	case explicitSeconds || fraction != "":
	case digits == 13:
		return time.UnixMilli(n), nil
	case digits == 16 && n < plausible.UnixMicro():
		return time.UnixMicro(n), nil
	case digits == 19 && time.Unix(0, n).Before(plausible):
		return time.Unix(0, n), nil
	}
	return time.Time{}, errors.New("is ambiguous; write a date as 2026-01-31T12:00:00Z, an age with its unit as 90m, or seconds since 1970 as @1769860800")
}

// parseAge reads Go's durations with weeks and days added, and ISO 8601's without years and months.
func parseAge(text string) (age time.Duration, ok bool) {
	if text == "now" {
		return 0, true
	}
	text = strings.TrimPrefix(strings.TrimSuffix(text, " ago"), "-")
	if period := periodPattern.FindStringSubmatch(text); period != nil {
		text = strings.ToLower(strings.Join(period[1:], ""))
	}
	parts := daysPattern.FindStringSubmatch(text)
	if text == "" || parts == nil || strings.ContainsAny(text, "+-") { // +1h would be in the future
		return 0, false
	}
	if parts[3] != "" {
		var err error
		if age, err = time.ParseDuration(parts[3]); err != nil {
			return 0, false
		}
	}
	for i, unit := range []time.Duration{7 * day, day} {
		count, err := strconv.ParseInt("0"+parts[i+1], 10, 64)
		if err != nil || time.Duration(count) > (math.MaxInt64-age)/unit {
			return 0, false
		}
		age += time.Duration(count) * unit
	}
	return age, true
}

// parseDate takes text in upper case.
func parseDate(text string, local *time.Location) (time.Time, error) {
	if at, err := time.ParseInLocation(time.UnixDate, text, local); err == nil { // the output of date
		// Go takes an unknown name for UTC, and names such as IST mean several zones.
		if at.Location() != local && at.Location() != time.UTC {
			return time.Time{}, errors.New("has the name of another zone than the local one or UTC; give the offset, as date -R does")
		}
		return at, nil
	}
	if zoned := zonePattern.FindStringSubmatch(text); zoned != nil {
		if wall, ok := parseWallClock(zoned[1], false); ok {
			offset, _ := time.ParseDuration(zoned[2] + "0" + zoned[3] + "h0" + zoned[4] + "m") // the pattern has checked it
			return wall.Add(-offset), nil
		}
	}
	wall, ok := parseWallClock(text, true)
	if !ok {
		return time.Time{}, errNoTime
	}
	// Around a change of the clocks, the offsets of the day before and the day after differ.
	var found []time.Time
	for _, near := range []time.Duration{-day, day} {
		_, offset := wall.Add(near).In(local).Zone()
		at := wall.Add(-time.Duration(offset) * time.Second).In(local)
		if _, actual := at.Zone(); actual == offset && (found == nil || !found[0].Equal(at)) {
			found = append(found, at)
		}
	}
	switch {
	case len(found) != 1:
		return time.Time{}, errors.New("is skipped or repeated when the local clocks change; add a zone, such as Z or +01:00")
	case kafkaPattern.MatchString(text) && !found[0].Equal(wall):
		return time.Time{}, fmt.Errorf("is ambiguous, because Kafka's tools take it as UTC; add Z for UTC, or %s for local time", found[0].Format("-07:00"))
	}
	return found[0], nil
}

// parseWallClock reads a date and time without a zone as UTC. Dates that start with the day or the
// month as a number are left out, because both orders are common.
func parseWallClock(text string, dateAlone bool) (time.Time, bool) {
	layouts := []string{"20060102T150405", "Mon, 2 Jan 2006 15:04:05"}
	for _, date := range []string{"2006-1-2", "2006/1/2"} {
		layouts = append(layouts, date+"T15:04:05", date+" 15:04:05", date+"T15:04", date+" 15:04")
		if dateAlone {
			layouts = append(layouts, date)
		}
	}
	for _, layout := range layouts {
		if wall, err := time.Parse(layout, text); err == nil {
			return wall, true
		}
	}
	return time.Time{}, false
}
