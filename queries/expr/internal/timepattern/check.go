package timepattern

import (
	"errors"
	"slices"
	"strings"
)

// HasDate reports whether the pattern has a part of the date other than the weekday.
func (p *Pattern) HasDate() bool { return hasDate(p.has) }

// HasZone reports whether the pattern has a time zone or an offset.
func (p *Pattern) HasZone() bool { return p.has[offsetSeconds] || p.has[zoneName] }

const notStrftime = `% is plain text, because the letters are those of Java: %Y-%m-%d %H:%M:%S is written ` +
	`yyyy-MM-dd HH:mm:ss`

// hasPercent reports whether a single letter follows a percent sign, as in the formats of strftime.
func (p *Pattern) hasPercent() bool {
	for i := 1; i < len(p.items); i++ {
		if p.items[i].count == 1 && strings.HasSuffix(p.items[i-1].text, "%") {
			return true
		}
	}
	return false
}

// hasMonthAfterHour reports whether the pattern has a part like HH:MM.
func (p *Pattern) hasMonthAfterHour() bool {
	for i := 2; i < len(p.items); i++ {
		if p.items[i].letter == 'M' && p.items[i-1].text == ":" && p.items[i-2].letter|0x20 == 'h' {
			return true
		}
	}
	return false
}

// CheckReadable returns an error if texts in the pattern do not determine a time.
func (p *Pattern) CheckReadable() error {
	has := &p.has
	day := has[julianDay] || (has[year] || has[yearOfEra]) && (has[dayOfYear] || has[month] && has[dayOfMonth])
	switch {
	case day || has[weekYear] && has[weekOfYear]:
	case has[weekYear] && p.hasPercent():
		return errors.New(notStrftime)
	case has[weekYear]:
		return errors.New("the letter Y is the year of a week, and cannot be read without w; the year is yyyy")
	case has[weekOfYear]:
		return errors.New("the letter w cannot be read without the year that the week belongs to, which is YYYY")
	case has[weekOfMonth] && !(has[month] && has[weekday]):
		return errors.New("the letter W cannot be read without the month and the weekday")
	}
	narrow := func(it *item) bool { return it.count == 5 && it.kind == name && it.field != era && it.field != quarter }
	if p.contains(p.items, narrow) {
		return errors.New("a single letter does not identify a month or a weekday: write MMM or EEE")
	}
	return nil
}

// contains reports whether one of the items, or of those in their sections, passes a test.
func (p *Pattern) contains(items []item, test func(*item) bool) bool {
	return slices.ContainsFunc(items, func(it item) bool { return test(&it) || p.contains(it.inside, test) })
}

// Mistakes describes what is valid in the pattern but cannot be meant, when it is used for reading or for writing.
func (p *Pattern) Mistakes(reading bool) []string {
	if p.hasPercent() {
		return []string{notStrftime}
	}
	has := &p.has
	hours := has[hour] || has[clockHour] || has[halfHour] || has[clockHalf]
	return applying([]finding{
		{has[weekYear] && !has[weekOfYear],
			"Y is the year that the week belongs to, which differs in the last days of December; the year is yyyy"},
		{has[dayOfYear] && has[month] && !has[dayOfMonth], "D is the day of the year; the day of the month is dd"},
		{has[minute] && !has[month] && (has[year] || has[yearOfEra]) && !has[dayOfYear] && (has[dayOfMonth] || !hours),
			"m is the minute; the month is MM"},
		{p.hasMonthAfterHour(), "M is the month; the minute is mm"},
		{reading && (has[clockHalf] || has[halfHour]) && !has[halfOfDay] && !has[hour] && !has[clockHour],
			"h and K count the hours of half a day, and the format has no a for AM and PM; the hour of the day is HH"},
	})
}

// Doubts is like Mistakes for what may be meant, but probably is not.
func (p *Pattern) Doubts(reading bool) []string {
	if p.hasPercent() {
		return nil
	}
	has := &p.has
	countsWeekday := func(it *item) bool { return it.field == weekday && it.kind == number }
	return applying([]finding{
		{has[weekOfYear] || has[weekOfMonth] || p.contains(p.items, countsWeekday),
			"w, W, e and c count weeks from Sunday, as in the United States; week(t) and weekday(t) follow ISO 8601"},
		{!reading && p.contains(p.items, func(it *item) bool { return it.kind == section }),
			"brackets mark an optional part and are not written; as text they are '[' and ']'"},
		{reading && p.HasDate() && !has[year] && !has[yearOfEra] && !has[weekYear] && !has[julianDay],
			`the format has no year, so the times lie in the year 0; put one in front, like parse_time("2024 " + s, "yyyy …")`},
	})
}

type finding struct {
	applies bool
	text    string
}

func applying(all []finding) (texts []string) {
	for _, f := range all {
		if f.applies {
			texts = append(texts, f.text)
		}
	}
	return texts
}
