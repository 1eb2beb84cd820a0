package restorepoint

import (
	"context"

	"github.com/klamm/klamm/internal/protocol/points"
	"github.com/klamm/klamm/internal/protocol/tiering"
)

// packer collects small pieces, and writes an object whenever it has enough. It is safe for concurrent use.
type packer struct {
	repository repository
	point      points.ID
	extension  string
	size       int

	// turn has room for one token, which guards what follows. It is held during an upload, so there is one buffer.
	turn    chan struct{}
	object  points.Object
	data    []byte
	stored  map[points.Object]bool
	written int64
}

func newPacker(s repository, point points.ID, extension string, size int) *packer {
	return &packer{
		repository: s,
		point:      point,
		extension:  extension,
		size:       size,
		turn:       make(chan struct{}, 1),
		stored:     map[points.Object]bool{},
	}
}

// add returns where content will be. It is there only once has says so.
func (p *packer) add(ctx context.Context, topic points.UUID, content []byte) (points.Piece, error) {
	p.turn <- struct{}{}
	defer func() { <-p.turn }()

	if len(p.data)+len(content) > p.size {
		if err := p.write(ctx); err != nil {
			return points.Piece{}, err
		}
	}
	if len(p.data) == 0 {
		p.object = points.NewObject(p.point, p.extension)
	}

	piece := points.Piece{Object: p.object, Bytes: int64(len(content)), CRC: tiering.Checksum(content)}
	p.data, piece.Position = points.AppendFrame(p.data, topic, content)
	return piece, nil
}

// flush writes the rest.
func (p *packer) flush(ctx context.Context) error {
	p.turn <- struct{}{}
	defer func() { <-p.turn }()
	return p.write(ctx)
}

func (p *packer) write(ctx context.Context) error {
	if len(p.data) == 0 {
		return nil
	}

	err := p.repository.put(ctx, p.repository.keyOf(p.object), p.data)
	if err == nil {
		p.stored[p.object] = true
		p.written += int64(len(p.data))
	}

	p.data = p.data[:0] // also after a failure, since no key is written twice
	return err
}

// has reports whether an object was written. Nobody may be adding.
func (p *packer) has(o points.Object) bool { return p.stored[o] }
