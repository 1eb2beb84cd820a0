package group

import (
	"time"

	"github.com/klamm/klamm/internal/client/humanize"
)

// secondsText returns a lag in time for people, or a dash if it is unknown.
func secondsText(s *float64) string {
	if s == nil {
		return "-"
	}
	if *s == 0 {
		return "0 s"
	}
	return humanize.Duration(time.Duration(*s*1000) * time.Millisecond)
}
