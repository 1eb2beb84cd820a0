package failure

import (
	"math"
	"testing"
	"time"
)

func TestOnlyAnOffsetAfterTheEndThatIsNearNowIsATime(t *testing.T) {
	now := time.Date(2026, 12, 29, 10, 0, 0, 0, time.UTC)
	for offset, want := range map[int64]string{
		1798531338:          "2026-12-29T08:02:18Z",
		1798531338372:       "2026-12-29T08:02:18.372Z",
		1798531338372000:    "2026-12-29T08:02:18.372Z",
		1798531338372000000: "2026-12-29T08:02:18.372Z",
		20260131:            "2026-01-31T00:00:00Z",
		20260131150405:      "2026-01-31T15:04:05Z",
		99:                  "",
		1_000_000_000:       "",
		9_999_999_999:       "",
		math.MaxInt32:       "",
		math.MaxInt64:       "",
	} {
		err := TimeAsOffset(offset, 10, now)
		if (err == nil) != (want == "") || err != nil && From(err).Try != "write the time as @"+want {
			t.Errorf("%d: %#v, want %q", offset, err, want)
		}
		if err := TimeAsOffset(offset, offset, now); err != nil {
			t.Errorf("%d is refused in a log that has it: %v", offset, err)
		}
	}
}
