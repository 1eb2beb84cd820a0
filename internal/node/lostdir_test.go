package node

import (
	"testing"

	"github.com/klamm/klamm/internal/node/nodeconfig"
)

// A node whose disk is not mounted must not take the empty mount point for a new cluster.
func TestADirectoryThatLostItsDataIsNoticedBeforeTheNextStart(t *testing.T) {
	h := MemHost()
	cfg, err := nodeconfig.Read(nodeconfig.Source{File: "f", Overrides: []string{"node.id=1", "log.dirs=srv/a,srv/b", "metadata.log.dir=meta", "listeners=PLAINTEXT://127.0.0.1:0", "admin.listener="}})
	if err != nil {
		t.Fatal(err)
	}
	if dir, _ := LostDir(cfg, h); dir != "" {
		t.Errorf("%s is lost before anything was there", dir)
	}
	if _, err := Format(cfg, h, nil); err != nil {
		t.Fatal(err)
	}
	MarkDirs(cfg, h)
	MarkDirs(cfg, h) // as every start does
	if dir, _ := LostDir(cfg, h); dir != "" {
		t.Errorf("%s is lost and has its data", dir)
	}
	for _, dir := range []string{"srv/b", "meta"} {
		if err := h.Disk.Rename(dir, "elsewhere"); err != nil {
			t.Fatal(err)
		}
		if got, _ := LostDir(cfg, h); got != dir {
			t.Errorf("without %s: %q", dir, got)
		}
		if err := h.Disk.MkdirAll(dir); err != nil { // the mount point
			t.Fatal(err)
		}
		if got, _ := LostDir(cfg, h); got != dir {
			t.Errorf("with %s empty: %q", dir, got)
		}
		if err := h.Disk.Remove(dir); err != nil {
			t.Fatal(err)
		}
		if err := h.Disk.Rename("elsewhere", dir); err != nil {
			t.Fatal(err)
		}
	}
	if dir, _ := LostDir(cfg, h); dir != "" {
		t.Errorf("%s is lost after it came back", dir)
	}
}
