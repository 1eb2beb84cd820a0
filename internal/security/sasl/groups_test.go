package sasl

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
)

func TestGroupsAreReadWholeOrTheTokenIsRefused(t *testing.T) {
	for _, test := range []struct{ claim, claims, want string }{
		{"", `{"": ["ops"], "groups": ["ops"]}`, `[] <nil>`},
		{"groups", `{}`, `[] <nil>`},
		{"groups", `{"groups": ["ops", "", "/dev", "ops"]}`, `["/dev" "ops"] <nil>`},
		{"groups", `{"groups": "CN=Data Team,OU=x"}`, `["CN=Data Team,OU=x"] <nil>`},
		{"realm_access.roles", `{"realm_access": {"roles": ["ops"]}}`, `["ops"] <nil>`},
		{"https://a.example/groups", `{"https://a.example/groups": ["ops"]}`, `["ops"] <nil>`},
		{"access.my.app.roles", `{"access": {"my.app": {"roles": ["ops"]}}}`, `["ops"] <nil>`},
		{"groups", `{"groups": ["ops", 7]}`, "neither a string nor a list"},
		{"realm_access", `{"realm_access": {"roles": ["ops"]}}`, "neither a string nor a list"},
		{"groups", `{"_claim_names": {"groups": "src1"}}`, "has left the claim groups out"},
		{"groups", `{"groups": [` + strings.Repeat(`"a",`, maxGroups) + `"b"]}`, "at most 1024"},
	} {
		var claims map[string]any
		if err := json.Unmarshal([]byte(test.claims), &claims); err != nil {
			t.Fatal(err)
		}

		groups, err := groupsOf(claims, test.claim)
		if got := fmt.Sprintf("%q %v", groups, err); !strings.Contains(got, test.want) {
			t.Errorf("%s in %.60s: %s, want %s", test.claim, test.claims, got, test.want)
		}
	}
}
