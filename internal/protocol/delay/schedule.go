package delay

import (
	"fmt"
	"strings"
	"time"
)

// The headers that say when a record is due. Their values are decimal digits.
const (
	// HeaderDelay has the milliseconds after the broker has appended the record, as in RabbitMQ's delayed exchange.
	HeaderDelay = "x-delay"
	// HeaderDeliverAt has the milliseconds since 1970.
	HeaderDeliverAt = "x-deliver-at"
)

// HeaderRefused marks a record that the scheduler has appended again because its target refused it. It has the time at
// which the record was first due, in milliseconds since 1970.
const HeaderRefused = "klamm-delay-refused"

// MaxDue is the latest due time, in the year 2527.
const MaxDue = 1<<44 - 1

const (
	// minDeliverAt is in 1973. Less is a time in seconds, or a delay, and the record would arrive at once.
	minDeliverAt = 100_000_000_000
	// maxDigits keeps a value within an int64.
	maxDigits = 18
)

// Schedule is what the headers of a record say about its time. The zero value is due at once.
type Schedule struct {
	header string // HeaderDelay, HeaderDeliverAt or ""
	millis int64
}

// IsHeader reports whether a header belongs to the schedule. The scheduler removes these from the records that it delivers.
func IsHeader(key string) bool {
	return key == HeaderDelay || key == HeaderDeliverAt || key == HeaderRefused
}

// Add reads one header of the record, and ignores those that are no part of a schedule. It allocates only for an error.
func (s *Schedule) Add(key string, value []byte) error {
	var header string // not key, which may stay on the caller's stack
	switch key {
	case HeaderDelay:
		header = HeaderDelay
	case HeaderDeliverAt:
		header = HeaderDeliverAt
	default:
		return checkCase(key)
	}

	if s.header != "" {
		return fmt.Errorf("it has both %s and %s; send only one of these headers", s.header, header)
	}

	millis, ok := parseDigits(value)
	switch {
	case !ok && header == HeaderDelay:
		return fmt.Errorf("header %s is %.40q; send the milliseconds as text, such as 5000", header, string(value))
	case !ok || header == HeaderDeliverAt && millis < minDeliverAt:
		return fmt.Errorf("header %s is %.40q; send the milliseconds since 1970 as text, such as 1800000000000",
			header, string(value))
	}

	*s = Schedule{header: header, millis: millis}
	return nil
}

// AsksToWait reports whether a header of a record that is appended now means that it is not due yet, or may be meant that
// way. RabbitMQ negates HeaderDelay once a message has waited, so a negative one does not.
func AsksToWait(key string, value []byte, now int64) bool {
	switch {
	case strings.EqualFold(key, HeaderDelay):
		millis, ok := parseDigits(value)
		return millis > 0 || !ok && (len(value) == 0 || value[0] != '-')
	case strings.EqualFold(key, HeaderDeliverAt):
		millis, _ := parseDigits(value)
		return millis < minDeliverAt || millis > now
	}

	return false
}

// Check returns an error if a record that is appended now would wait for longer than maxDelay. Both are in milliseconds.
func (s Schedule) Check(now, maxDelay int64) error {
	if s.Due(now)-now <= maxDelay {
		return nil
	}

	return fmt.Errorf("header %s is %d, but this topic allows a delay of at most %s; send a shorter one, or raise %s",
		s.header, s.millis, time.Duration(maxDelay)*time.Millisecond, KeyMaxDelay)
}

// Due returns when a record is due, given when it was appended. Both are milliseconds since 1970. A time in the past counts as
// the time of the append, so that such records keep their order.
func (s Schedule) Due(appended int64) int64 {
	due := s.millis
	if s.header != HeaderDeliverAt {
		due += appended
	}

	return min(max(due, appended, 0), MaxDue)
}

// checkCase refuses a header such as X-Delay, because ignoring it would deliver the record at once.
func checkCase(key string) error {
	for _, header := range [...]string{HeaderDelay, HeaderDeliverAt} {
		if strings.EqualFold(key, header) {
			return fmt.Errorf("the name of header %s has capitals; write it in lower case", header)
		}
	}

	return nil
}

func parseDigits(text []byte) (n int64, ok bool) {
	if len(text) == 0 || len(text) > maxDigits {
		return 0, false
	}

	for _, c := range text {
		if c < '0' || c > '9' {
			return 0, false
		}
		n = n*10 + int64(c-'0')
	}

	return n, true
}
