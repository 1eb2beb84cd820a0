package commitlog

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io/fs"
	"strings"

	"github.com/klamm/klamm/internal/storage/commitlog/framing"
	"github.com/klamm/klamm/internal/storage/commitlog/producer"
	"github.com/klamm/klamm/internal/storage/disk"
)

// A Seed is the state of the idempotent producers at an offset. A tiered log lacks the batches before its first segment,
// so it keeps their seed in a file, and recognizes a retry of one of them whenever its state is built again.
//
// A seed has no open transactions. Only stable records are uploaded, so these have ended, and their markers follow.
type Seed []byte

const (
	seedVersion   = 1
	seedExtension = ".producers"
)

var errSeed = errors.New("the producers' state is damaged, or a newer release wrote it")

// SeedAt returns the seed for a log that begins at offset, or nil if no producer has a remembered batch before it.
func (l *Log) SeedAt(offset int64) Seed {
	all, err := l.allProducers()
	if err != nil {
		l.dir().warnOfLostSeed(offset, err)
	}

	list := producer.StatesBefore(all, offset)
	if len(list) == 0 {
		return nil
	}

	b := producer.AppendList([]byte{seedVersion}, list)
	return binary.BigEndian.AppendUint32(b, crc32.Checksum(b, castagnoli))
}

func (s Seed) producers() ([]producer.Producer, error) {
	if len(s) == 0 {
		return nil, nil
	}

	end := len(s) - crc32.Size
	if end < 1 || s[0] != seedVersion || binary.BigEndian.Uint32(s[end:]) != crc32.Checksum(s[:end], castagnoli) {
		return nil, errSeed
	}

	r := framing.NewReader(s[1:end])
	list := producer.ReadList(r)
	if r.Bad() {
		return nil, errSeed
	}
	return list, nil
}

func seedName(offset int64) string { return fmt.Sprintf("%020d%s", offset, seedExtension) }

// plant stores a seed, if there is one, before the log begins at its offset. change is held.
func (l *Log) plant(offset int64, seed Seed) error {
	if len(seed) == 0 {
		return nil
	}

	err := disk.PutFile(l.d.fs, l.path(seedName(offset)), seed, disk.File.Sync)
	if errors.Is(err, disk.ErrFull) { // deleting segments is what makes room
		l.dir().warnOfLostSeed(offset, err)
		return nil
	}
	if err == nil {
		err = l.store.syncNames()
	}
	if err != nil {
		return l.wrote(err)
	}
	return nil
}

// dropSeeds removes the seeds that a new one has replaced. One that stays does no harm, so errors are ignored.
func (l *Log) dropSeeds(offset int64, seed Seed) {
	if len(seed) == 0 {
		return
	}

	list, _ := l.d.fs.List(l.path(""))
	for _, e := range list {
		if strings.HasSuffix(e.Name(), seedExtension) && e.Name() != seedName(offset) {
			_ = l.d.fs.Remove(l.path(e.Name()))
		}
	}
}

// loadSeed returns the producers of the seed for offset. A damaged seed must not take the partition offline.
func (p partitionDir) loadSeed(offset int64) ([]producer.Producer, error) {
	b, err := disk.ReadFile(p.d.fs, p.path(seedName(offset)), disk.AnySize)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}

	list, err := Seed(b).producers()
	if err != nil {
		p.warnOfLostSeed(offset, err)
	}
	return list, nil
}

func (p partitionDir) warnOfLostSeed(offset int64, err error) {
	p.logger().Warn("the state of earlier producers is lost; a retry of an uploaded batch may be written twice",
		"event", "producers_lost", "path", p.path(seedName(offset)), "err", err)
}
