package intake

import (
	"context"
	"fmt"
	"net/netip"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/connect/connecttest"
)

func TestAFullQueueWaitsAndARecordIsStoredOnlyWithItsOwnBatch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := NewQueue()
		first, _ := q.Add(t.Context(), Record("t", nil, strings.Repeat("x", maxBatchBytes)))
		if q.TryAdd(Record("t", nil, "dropped")) {
			t.Fatal("a full queue took a record")
		}

		added := make(chan (<-chan struct{}), 1)
		go func() {
			stored, _ := q.Add(t.Context(), Record("t", nil, "second"))
			added <- stored
		}()
		synctest.Wait()

		records, _ := q.Poll(t.Context())
		second := <-added
		if len(records) != 1 || q.Unacknowledged() != 2 || isClosed(first) {
			t.Fatalf("polled %d records, and %d are not acknowledged", len(records), q.Unacknowledged())
		}

		_ = q.Acknowledge(context.Background())
		if !isClosed(first) || isClosed(second) {
			t.Errorf("stored: the first %t, the second %t", isClosed(first), isClosed(second))
		}
	})
}

func isClosed(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}

func TestEndpointsAreCheckedBeforeAnythingListens(t *testing.T) {
	definition := Definition("Test", []string{"tcp", "tls"}, "tcp://localhost:1")

	for lines, want := range map[string]string{
		"": "[tcp://127.0.0.1:1] <nil>",
		"listeners=TCP://[::1]:1/,tcp://127.0.0.2:2":           "[tcp://[::1]:1 tcp://127.0.0.2:2] <nil>",
		"listeners=tcp://0.0.0.0:1":                            "may not listen on 0.0.0.0:1",
		"listeners=tcp://example.com:1":                        "localhost or an IP address",
		"listeners=localhost:1":                                "is not SCHEME://",
		"listeners=,":                                          "listeners: ",
		"listeners=udp://localhost:1":                          "needs the scheme tcp or tls",
		"listeners=tls://localhost:1":                          "needs a certificate",
		"ssl.keystore.location=store":                          "would not use TLS",
		"listeners=tls://localhost:1 ssl.client.auth=required": "ssl.client.auth: ",
	} {
		var endpoints []Endpoint
		config, err := definition.Parse(connecttest.Config(strings.Fields(lines)...))
		if err == nil {
			endpoints, err = Endpoints(connect.Env{Config: config})
		}
		if got := fmt.Sprint(endpoints, " ", err); !strings.Contains(got, want) {
			t.Errorf("%s: got %s", lines, got)
		}
	}

	config, _ := definition.Parse(connecttest.Config("listeners=tcp://0.0.0.0:1"))
	if _, err := Endpoints(connect.Env{Config: config, AllowsListener: func(netip.AddrPort) bool { return true }}); err != nil {
		t.Errorf("with the worker's consent: %v", err)
	}
}
