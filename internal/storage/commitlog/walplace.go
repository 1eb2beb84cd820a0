package commitlog

import (
	"github.com/klamm/klamm/internal/storage/disk"
	"github.com/klamm/klamm/internal/storage/wal"
)

// maxShared is the maximum size of the write-ahead log, which it reaches only with more than a hundred busy logs. Each of those
// needs an fsync whenever half of that size has been written, and recovery reads about as much.
const maxShared = 256 << 20

// newWAL returns the directory's write-ahead log. After recovery, startSeparateWAL may put it on another volume.
func (d *Dir) newWAL() *wal.Log {
	o := wal.Options{
		FirstFile: d.opt.WALFileBytes, LastFile: d.opt.WALFileBytes, ReuseEarly: d.hooks.reuseEarly,
		Space: func(n int64) bool {
			spare, err := d.space.Spare()
			return err == nil && !d.space.Full() && spare > n
		},
		Written: d.walCommitted, SettleAll: d.settleAll, Device: d.walDevice, MaxLag: d.writeback.limit,
		Fail: func(err error) { d.fail(err) },
	}
	if _, ok := d.fs.(*disk.RAM); ok {
		return wal.New(d.fs, d.path, o) // an fsync costs nothing there
	}
	if total, err := d.space.Size(); err == nil {
		o.MaxBytes = min(maxShared, total/16)
	}
	if d.opt.WALFileBytes > 0 {
		o.MaxBytes = 3 * d.opt.WALFileBytes
	}
	return wal.New(d.fs, d.path, o)
}

// separateWAL reports whether the write-ahead log is in DirOptions.WALDir now.
func (d *Dir) separateWAL() bool { return d.wal != nil && d.wal.OnVolume() }
