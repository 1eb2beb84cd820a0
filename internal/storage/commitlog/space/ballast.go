package space

import (
	"crypto/rand"
	"errors"
	"io/fs"
	"path"

	"github.com/klamm/klamm/internal/storage/disk"
)

// createBallast makes sure that the ballast exists and holds its space. Without it, a full disk is only harder to recover from,
// so errors are ignored.
func (m *Monitor) createBallast() {
	name := path.Join(m.dir, BallastFile)
	f, err := m.fs.Create(name)
	m.ballast.Store(err == nil || errors.Is(err, fs.ErrExist))
	if errors.Is(err, fs.ErrExist) {
		f, err = m.fs.Open(name)
	}
	if err != nil {
		return
	}
	defer f.Close()

	if !isWritten(f, m.opt.BallastBytes) && !m.allocate(f) {
		fill(f, m.opt.BallastBytes)
	}
}

// allocate reserves the ballast's space without writing, and reports whether nothing more can be done. On ZFS, fallocate succeeds
// but reserves nothing, so this goes by the free space. It starts from an empty file, because the ballast of an earlier process
// may be such a hole. Other writers can falsify the measurement, but nearly always so that the ballast is written needlessly.
func (m *Monitor) allocate(f disk.File) bool {
	if size, _ := f.Size(); size > 0 {
		_ = f.Truncate(0)
	}

	total, before, _ := m.measure()
	if err := f.Allocate(0, m.opt.BallastBytes, false); err != nil {
		return true // the disk is full, or the directory is in memory
	}
	_, after, err := m.measure()

	countsNothing := before == total
	return err != nil || countsNothing || before-after >= m.opt.BallastBytes/2
}

// fill writes random bytes, because a file system that compresses would store zeros as a hole.
func fill(f disk.File, size int64) {
	noise := make([]byte, size)
	_, _ = rand.Read(noise) // it never fails

	if _, err := f.WriteAt(noise, 0); err == nil {
		_ = f.Sync()
	}
}

// isWritten reports whether fill has reached the end of a file.
func isWritten(f disk.File, size int64) bool {
	var last [16]byte
	_, _ = f.ReadAt(last[:], max(size-int64(len(last)), 0))

	return last != [16]byte{}
}
