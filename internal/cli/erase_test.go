package cli

import (
	"slices"
	"strings"
	"testing"
)

func TestWithoutTheRightsAnErasureChangesAndTellsNothing(t *testing.T) {
	t.Parallel()
	trail := &auditTrail{fences: make(chan struct{}, 16)}
	s := startSite(t, trail.add)
	s.must("admin topic create people -p 1 -c cleanup.policy=compact", "admin produce people --key lovelace",
		"admin acl grant ann describe,describe-configs,write,delete topic:people")

	for _, command := range []string{"ann topic erase people -y --key ", "ann topic get people "} {
		present, ok := s.run(command + "lovelace")
		if missing, _ := s.run(command + "nobody"); ok || present != strings.Replace(missing, "nobody", "lovelace", 1) {
			t.Errorf("%s: without read, a key gives %q, and a missing one %q", command, present, missing)
		}
	}

	s.must("admin acl revoke ann delete topic:people", "admin acl grant ann read topic:people")
	s.refuses("ann topic erase people -y --key lovelace", "nothing was erased")
	s.await("ann topic get people lovelace", "precious")

	trail.take(s)
	s.must("admin acl grant ann delete topic:people", "ann topic erase people -y --key lovelace --wait")
	isErasure := func(entry string) bool {
		return strings.HasPrefix(entry, "User:ann done topic:people erase 1 of its records")
	}
	if got := trail.take(s); !slices.ContainsFunc(got, isErasure) {
		t.Errorf("the audit log has %q", got)
	}

	if out, _ := s.run("pay topic erasures"); strings.Contains(out, "people") {
		t.Errorf("another team sees %s", out)
	}
	s.must("admin acl grant pay describe topic:people cluster")
	s.await("pay topic erasures", "people +1 ")

	trail.mu.Lock()
	defer trail.mu.Unlock()
	if strings.Contains(trail.log.String(), "lovelace") {
		t.Error("the audit log has the key")
	}
}
