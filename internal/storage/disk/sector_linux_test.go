package disk

import (
	"testing"
	"testing/fstest"
)

func TestTheSectorSizeIsThePhysicalOneOfTheDisk(t *testing.T) {
	root := fstest.MapFS{
		"sda/queue/physical_block_size":  {Data: []byte("512\n")},
		"sdb/queue/logical_block_size":   {Data: []byte("512\n")},
		"sdb/queue/physical_block_size":  {Data: []byte("4096\n")},
		"nvme/queue/physical_block_size": {Data: []byte("16384\n")},
		"huge/queue/physical_block_size": {Data: []byte("4194304\n")},
		"odd/queue/physical_block_size":  {Data: []byte("520\n")},
	}
	for device, want := range map[string]int{
		"sda":         512,
		"sda/sda1":    512,
		"sdb":         4096,
		"nvme/nvmep1": 16384,
		"huge":        MaxSectorSize,
		"odd":         defaultSectorSize,
		"missing":     defaultSectorSize,
	} {
		if got := deviceSectorSize(root, device); got != want {
			t.Errorf("%s has sectors of %d bytes, want %d", device, got, want)
		}
	}

	if got := OS().SectorSize("/proc"); got != defaultSectorSize {
		t.Errorf("a file system without a device has sectors of %d bytes", got)
	}
}
