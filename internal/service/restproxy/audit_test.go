package restproxy

import (
	"regexp"
	"testing"
)

// The proxy writes nothing to the audit log, because it only moves records. A route that does more needs an entry.
func TestNoRouteNeedsAnAuditEntry(t *testing.T) {
	movesRecords := regexp.MustCompile(`^GET | /consumers/|^POST .*/topics/{topic}(/partitions/{partition}|/records)?$`)
	for route := range handlers() {
		if !movesRecords.MatchString(route) {
			t.Errorf("%s is not audited", route)
		}
	}
}
