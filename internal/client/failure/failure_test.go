package failure

import "testing"

func TestTheNearestNameIsOneThatWasProbablyMeant(t *testing.T) {
	words := []string{"orders", "payments", "audit-log", "brokers"}
	for name, want := range map[string]string{"order": "orders", "ordres": "orders", "payment": "payments", "aud": "audit-log", "brokrs": "brokers", "xyz": "", "zzzzzz": ""} {
		if got := Nearest(name, words); got != want {
			t.Errorf("%s: %q, want %q", name, got, want)
		}
	}
}
