package connect_test

import (
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/client/records"
)

func TestADeletedConnectorsPasswordsAreErased(t *testing.T) {
	c := newCluster(t, sink{put: recordTo(&syncBuffer{})})
	w := c.start()
	for _, name := range []string{"gone", "gone-1", "harmless"} {
		secret := "pin=s3cret-of-" + name + "!"
		if name == "harmless" {
			secret = "tasks.max=1"
		}
		w.put(name, "Sink", "topics=in", secret)
		w.await("GET /connectors/"+name+"/tasks", `"task":0`)
	}
	w.put("gone", "Sink", "topics=in", "pin=s3cret-of-gone!2")

	w.want("DELETE /connectors/gone", "204")
	w.want("DELETE /connectors/harmless", "204")

	var left strings.Builder
	err := records.Scan(t.Context(), c.cl, records.Query{Topics: []string{"connect-configs"}, Range: records.Whole()},
		func(r *kgo.Record) error {
			left.Write(r.Value)
			return nil
		})
	if err != nil {
		t.Fatal(err)
	}

	// A restore point can still bring back the one without passwords.
	if all := left.String(); strings.Contains(all, "s3cret-of-gone!") || !strings.Contains(all, "s3cret-of-gone-1!") ||
		!strings.Contains(all, "harmless") {
		t.Errorf("the topic has %s", all)
	}

	w.stop()
	c.start().want("GET /connectors", `["gone-1"]`)
}
