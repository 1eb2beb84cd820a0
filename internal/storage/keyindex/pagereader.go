package keyindex

import (
	"errors"

	"github.com/klamm/klamm/internal/storage/commitlog"
	"github.com/klamm/klamm/internal/storage/disk"
	"github.com/klamm/klamm/internal/storage/iosched"
)

// pageReader reads the pages of a segment's blocks for one search. It opens the file when it first needs it.
type pageReader struct {
	cache *cache
	entry *entry
	index *index
	file  commitlog.KeyFile
	open  *scheduledFile
	// isDamaged says that the file is not what the blocks describe.
	isDamaged bool
}

// read returns a page, which may be in buffer, or nil if it cannot be read.
func (p *pageReader) read(b *block, n int, buffer *[]byte) []byte {
	if !b.isStored() {
		return b.page(n)
	}
	if page := p.cache.page(p.entry, b, n); page != nil {
		return page
	}

	if p.open == nil {
		var err error
		if p.open, err = openScheduled(p.file, iosched.Consume); err != nil {
			p.isDamaged = !errors.Is(err, disk.ErrNoDescriptor) // that says nothing about the file
			return nil
		}
	}

	page, err := b.readPage(p.open, n, *buffer)
	if err != nil {
		p.isDamaged = true
		return nil
	}

	p.cache.keepPage(p.entry, p.index, b, n, page)
	*buffer = page
	return page
}

func (p *pageReader) close() {
	if p.open != nil {
		p.open.Close()
	}
}
