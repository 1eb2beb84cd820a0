package confidential

import "testing"

func TestOnlyConnectsOwnRecordsHoldSecrets(t *testing.T) {
	for _, c := range []struct {
		key, value string
		want       bool
	}{
		{"connector-shop", `{"properties":{"connector.class":"C","database.password":"p"}}`, true},
		{"connector-shop", `{"klamm_runtime_v1":{"name":"klamm"},"properties":{"connector.class":"C"}}`, true},
		{"task-shop-0", `{"properties":{"task.class":"T","pin":"1"}}`, true},
		{"session-key", `{"key":"a2V5","algorithm":"HmacSHA256","creation-timestamp":1}`, true},
		{"klamm-authority-v1", `{"pem":"-----BEGIN PRIVATE KEY-----"}`, true},
		{"connector-shop", "", false},
		{"commit-shop", `{"tasks":1}`, false},
		{"task-17", `{"properties":{"title":"a user's own record"}}`, false},
		{"", `{"properties":{"connector.class":"C"}}`, false},
	} {
		if got := Holds([]byte(c.key), []byte(c.value)); got != c.want {
			t.Errorf("%s=%s: got %t", c.key, c.value, got)
		}
	}

	key, value := []byte("task-17"), []byte(`{"properties":{}}`)
	if n := testing.AllocsPerRun(10, func() { Holds(key, value) }); n > 0 {
		t.Errorf("%v allocations", n)
	}
}
