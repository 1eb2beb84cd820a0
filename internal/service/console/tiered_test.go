package console

import (
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/cli/apptest"
	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/tiers"
	"github.com/klamm/klamm/internal/protocol/tiering"
	"github.com/klamm/klamm/internal/testing/testclient"
)

func TestASearchFindsRecordsInBothTiers(t *testing.T) {
	addr := apptest.Broker(t, "remote.log.storage.system.enable=true", "rsm.config.storage.root="+t.TempDir(),
		"remote.log.manager.task.interval.ms=50", "log.retention.check.interval.ms=50")
	cl := testclient.Connect(t, addr)
	configs := map[string]*string{tiering.KeyEnable: new("true"), "local.retention.ms": new("1")}
	if _, err := cl.Admin.CreateTopic(t.Context(), 1, 1, configs, "events"); err != nil {
		t.Fatal(err)
	}
	produce := func(value string, at time.Time) {
		record := &kgo.Record{Topic: "events", Value: []byte(value), Timestamp: at}
		if err := cl.ProduceSync(t.Context(), record).FirstErr(); err != nil {
			t.Fatal(err)
		}
	}

	produce("needle in the store", time.Now().Add(-2*time.Hour))
	for deadline := time.Now().Add(2 * time.Minute); ; client.Sleep(t.Context(), 10*time.Millisecond) {
		status, _ := tiers.Describe(t.Context(), cl, tiers.Options{})
		if topic := status.Topic("events"); topic != nil && topic.Partitions[0].LocalStart == 1 {
			break
		}
		if time.Now().After(deadline) {
			t.Fatalf("the record stays on the disk: %+v", status)
		}
	}
	keep := []kadm.AlterConfig{{Name: "local.retention.ms", Value: new("3600000")}}
	if _, err := cl.Admin.AlterTopicConfigs(t.Context(), keep, "events"); err != nil {
		t.Fatal(err)
	}
	produce("needle on the disk", time.Now())

	s := start(t, map[string]string{"bootstrap.servers": addr})
	for _, query := range []string{"", "&range=@-3h"} {
		body := call(s, "GET /records?topic=events&text=needle"+query, "").Body.String()
		if !strings.Contains(body, "in the store") || !strings.Contains(body, "on the disk") {
			t.Errorf("with %q, the search finds %s", query, body)
		}
	}
}
