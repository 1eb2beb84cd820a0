package node_test

import (
	"testing"

	"github.com/klamm/klamm/internal/storage/disk"
)

// Kafka's own defaults work on a single node, three copies of the offsets' topic among them.
func TestOneNodeServesTopicsAndGroupsWithThoseOfKafkasDefaultsThatNeedSeveral(t *testing.T) {
	n := boot(t, plan{dir: "data", disk: disk.NewRAM(), overrides: []string{"min.insync.replicas=2"}})
	if n.said.has("config_warning") {
		t.Errorf("it warns: %s", n.said)
	}
	c := dialRaw(t, n.addr)
	c.createTopic("t", 1)
	c.put("t", -1, plain(t, "x"))
	c.coordinator("g")
	if e := c.commit("g", "t", 1); e != 0 {
		t.Error(e)
	}
}
