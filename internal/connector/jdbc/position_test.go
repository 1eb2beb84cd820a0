package jdbc

import (
	"testing"
	"time"
)

func TestPollingStaysBeforeAnHourThatWillRepeat(t *testing.T) {
	clock, err := time.LoadLocation("America/New_York")
	if err != nil {
		t.Fatal(err)
	}

	for utc, want := range map[string]string{
		"11-02 04:30": "00:30", "11-02 05:30": "01:00", "11-02 06:30": "01:30", "03-09 06:30": "01:30",
		"03-09 07:30": "03:30",
	} {
		now, _ := time.Parse("2006-01-02 15:04", "2025-"+utc)
		if got := earliestReading(now, clock).Format("15:04"); got != want {
			t.Errorf("at %s in UTC, rows before %s are read, want %s", utc, got, want)
		}
	}
}
