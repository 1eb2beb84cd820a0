//go:build unix

package node

import (
	"io/fs"
	"strings"
	"syscall"
	"testing"

	"github.com/klamm/klamm/internal/node/nodeconfig"
	"github.com/klamm/klamm/internal/storage/disk"
)

// mounted is a disk with another one mounted at /srv.
type mounted struct{ disk.FS }

type mountedInfo struct {
	fs.FileInfo
	path string
}

func (m mounted) Stat(path string) (fs.FileInfo, error) {
	info, err := m.FS.Stat(path)
	return mountedInfo{info, path}, err
}

func (i mountedInfo) Sys() any {
	s := new(syscall.Stat_t)
	if strings.HasPrefix(i.path+"/", "/srv/") {
		s.Dev = 1
	}
	return s
}

// A log directory is often below the mount point, and a file beside it is gone with the disk.
func TestADirectoryBelowAnUnmountedDiskIsNoticed(t *testing.T) {
	h := MemHost()
	h.Disk = mounted{h.Disk}
	cfg, err := nodeconfig.Read(nodeconfig.Source{File: "f", Overrides: []string{"node.id=1", "log.dirs=/srv/kafka/data", "listeners=PLAINTEXT://127.0.0.1:0", "admin.listener="}})
	if err != nil {
		t.Fatal(err)
	}
	if _, err := Format(cfg, h, nil); err != nil {
		t.Fatal(err)
	}
	MarkDirs(cfg, h)
	if dir, _ := LostDir(cfg, h); dir != "" {
		t.Errorf("%s is lost, but has its data", dir)
	}
	if err := h.Disk.Rename("/srv", "/unmounted"); err != nil {
		t.Fatal(err)
	}
	if err := h.Disk.MkdirAll("/srv"); err != nil { // the mount point
		t.Fatal(err)
	}
	if dir, mark := LostDir(cfg, h); dir != "/srv/kafka/data" || mark != "/.srv-kafka-data.klamm" {
		t.Errorf("%q, %q", dir, mark)
	}
}
