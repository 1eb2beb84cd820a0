package node_test

import (
	"testing"

	"github.com/klamm/klamm/internal/storage/disk"
)

// The ballast that a log directory keeps for a full disk serves a start too, and comes back.
func TestANodeStartsOnAFullDisk(t *testing.T) {
	mem := disk.NewMem(1)
	mem.SetCapacity(64 << 20)
	p := plan{dir: "data", disk: mem}
	n := boot(t, p)
	dialRaw(t, n.addr).createTopic("orders", 1)
	const ballast = "data/klamm.ballast"
	if _, err := mem.Stat(ballast); err != nil {
		t.Fatal(err)
	}
	n.stop(t)
	filler, err := mem.Create("filler")
	if err != nil {
		t.Fatal(err)
	}
	_, free, _ := mem.Free("")
	if err := filler.Allocate(0, free, false); err != nil {
		t.Fatal(err)
	}
	n = boot(t, p)
	if !n.said.has("disk_full") {
		t.Errorf("the disk is not full: %s", n.said)
	}
	if err := mem.Remove("filler"); err != nil {
		t.Fatal(err)
	}
	until(t, "a new ballast", func() bool {
		_, err := mem.Stat(ballast)
		return err == nil
	})
	dialRaw(t, n.addr).put("orders", -1, plain(t, "hello"))
	n.stop(t)
}
