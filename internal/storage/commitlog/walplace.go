package commitlog

import (
	"encoding/hex"
	"path"

	"github.com/klamm/klamm/internal/storage/disk"
	"github.com/klamm/klamm/internal/storage/wal"
)

// maxSeparate is the maximum size of a write-ahead log that has a volume of its own.
const maxSeparate = 2 << 30

// maxShared is the maximum size of the write-ahead log, which it reaches only with more than a hundred busy logs. Each of those
// needs an fsync whenever half of that size has been written, and recovery reads about as much.
const maxShared = 256 << 20

// newWAL returns the directory's write-ahead log.
func (d *Dir) newWAL() *wal.Log {
	o := wal.Options{
		FirstFile: d.opt.wal, LastFile: d.opt.wal, ReuseEarly: d.hooks.reuseEarly,
		Space: func(n int64) bool {
			_, free, err := d.space()
			return err == nil && !d.full.Load() && free-n > d.opt.MinFree+2*d.opt.BallastBytes
		},
		Written: d.walCommitted, SettleAll: d.settleAll, Device: d.walDevice, MaxLag: d.writeback.limit,
		Fail: func(err error) { d.fail(err) },
	}
	if _, ok := d.fs.(*disk.RAM); ok {
		return wal.New(d.fs, d.path, o) // an fsync costs nothing there
	}
	if total, _, err := d.space(); err == nil {
		o.MaxBytes = min(maxShared, total/16)
	}
	if d.separateWAL() {
		_ = d.fs.MkdirAll(d.walPath())
		total, _, _ := d.fs.Free(d.walPath())
		o.MaxBytes = min(maxSeparate, total/2/int64(max(d.opt.WALSharers, 1)))
		o.Space = func(int64) bool { return true }
	}
	if d.opt.wal > 0 {
		o.MaxBytes = 3 * d.opt.wal
	}
	return wal.New(d.fs, d.walPath(), o)
}

// separateWAL reports whether the write-ahead log is in DirOptions.WALDir now.
func (d *Dir) separateWAL() bool { return d.opt.WALDir != "" }

// walPath returns the directory that holds the write-ahead log now.
func (d *Dir) walPath() string {
	if !d.separateWAL() {
		return d.path
	}
	return path.Join(d.opt.WALDir, hex.EncodeToString(d.meta.DirectoryID[:]))
}
