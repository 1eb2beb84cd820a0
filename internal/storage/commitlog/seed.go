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

// A Seed is the state of the idempotent producers at an offset. A log lacks the batches before its first segment, so it
// keeps their seed in a file, and recognizes a retry of one of them whenever its state is built again. A copy of the log
// begins with the seed at its start.
//
// A seed has no open transactions. Their records before the offset are stable in the store, or deleted, so they hold back
// no reader. A later record opens the transaction again.
type Seed []byte

const (
	seedVersion   = 1
	seedExtension = ".producers"
)

var errSeed = errors.New("the producers' state is damaged, or a newer release wrote it")

// SeedAt returns the seed for a log that begins at offset, or nil if no producer has a remembered batch before it.
func (lp *LogProducers) SeedAt(offset int64) Seed {
	all, err := lp.all()
	if err != nil {
		lp.dir().warnOfLostSeed(offset, err)
	}

	list := producer.StatesBefore(all, offset)
	if len(list) == 0 {
		return nil
	}

	b := producer.AppendList([]byte{seedVersion}, list)
	return binary.BigEndian.AppendUint32(b, framing.Checksum(b))
}

func (s Seed) producers() ([]producer.Producer, error) {
	if len(s) == 0 {
		return nil, nil
	}

	end := len(s) - crc32.Size
	if end < 1 || s[0] != seedVersion || binary.BigEndian.Uint32(s[end:]) != framing.Checksum(s[:end]) {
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

// withSeed runs remove, which deletes the segments before offset, and leaves the log with a seed for that offset. The seed is
// stored first, so that a crash finds one or the other. change is held.
func (lp *LogProducers) withSeed(offset int64, seed Seed, remove func() error) error {
	err := lp.storeSeed(offset, seed)
	full := errors.Is(err, disk.ErrFull)
	if err != nil && !full {
		return lp.wrote(err)
	}

	if err := remove(); err != nil {
		return err
	}
	lp.dropSeeds(offset, seed)
	if !full {
		return nil
	}

	// Deleting segments is what makes room, so it could not wait for the seed.
	switch err := lp.storeSeed(offset, seed); {
	case errors.Is(err, disk.ErrFull):
		lp.dir().warnOfLostSeed(offset, err)
	case err != nil:
		return lp.wrote(err)
	}
	return nil
}

// storeSeed makes a seed durable, if there is one.
func (lp *LogProducers) storeSeed(offset int64, seed Seed) error {
	if len(seed) == 0 {
		return nil
	}

	if err := disk.PutFile(lp.d.fs, lp.path(seedName(offset)), seed, disk.File.Sync); err != nil {
		return err
	}
	return lp.store.syncNames()
}

// dropSeeds removes all seeds except the given one, which may be empty. One that stays does no harm, so errors are ignored.
func (lp *LogProducers) dropSeeds(offset int64, seed Seed) {
	list, _ := lp.d.fs.List(lp.path(""))
	for _, e := range list {
		if strings.HasSuffix(e.Name(), seedExtension) && (len(seed) == 0 || e.Name() != seedName(offset)) {
			_ = lp.d.fs.Remove(lp.path(e.Name()))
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
	p.logger().Warn("the state of earlier producers is lost; a retry of a batch that the log has deleted may be written twice",
		"event", "producers_lost", "path", p.path(seedName(offset)), "err", err)
}
