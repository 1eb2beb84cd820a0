package connect_test

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/klamm/klamm/internal/service/connect/herder"
)

func TestAChangeWithIfMatchNeedsTheConfigurationThatWasRead(t *testing.T) {
	w := newCluster(t, sink{put: recordTo(&syncBuffer{})}).start()
	read := func() string {
		var info herder.Info
		if err := json.Unmarshal([]byte(strings.TrimPrefix(w.want("GET /connectors/c", "200"), "200 ")), &info); err != nil {
			t.Fatal(err)
		}
		return info.ETag()
	}
	want := func(status, line, etag string) {
		t.Helper()
		if got := w.do(line, "If-Match", etag); !strings.HasPrefix(got, status) {
			t.Fatalf("%s: got %s, want %s", line, got, status)
		}
	}

	w.put("c", "Sink", "topics=in", "pin=first")
	old := read()
	w.put("c", "Sink", "topics=in", "pin=second")
	if read() != old {
		t.Error("the tag depends on a secret")
	}

	want("200", configRequest("c", "Sink", "topics=other"), old)
	want("412", configRequest("c", "Sink", "topics=lost"), old)
	want("412", "DELETE /connectors/c", old)

	current := read()
	want("204", "DELETE /connectors/c", current)
	want("412", configRequest("c", "Sink", "topics=other"), current)
}
