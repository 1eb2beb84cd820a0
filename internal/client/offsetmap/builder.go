package offsetmap

import (
	"encoding/binary"
	"sync"
)

// pieceBytes is the size of Runs at which a piece is full.
const pieceBytes = 64 << 10

// Builder collects the offsets of one import. The zero value is empty, and safe for concurrent use.
type Builder struct {
	mu   sync.Mutex // guards the fields below
	full Map
	open map[origin]*openPiece
}

// origin is a partition of an exported topic.
type origin struct {
	topic     string
	partition int32
}

// openPiece is a piece that can take more runs.
type openPiece struct {
	Piece
	previous run // the last one in Runs
	current  run // not in Runs yet
}

// Add notes that the record at offset from in a partition of the topic source now has offset to.
func (b *Builder) Add(source string, partition int32, from, to int64) {
	b.mu.Lock()
	defer b.mu.Unlock()

	key := origin{source, partition}
	p := b.open[key]
	if p != nil {
		if r := &p.current; from == r.from+r.length && to == r.to+r.length {
			r.length++
			return
		}

		p.closeRun()
		if len(p.Runs) >= pieceBytes {
			b.full = append(b.full, p.Piece)
			p = nil
		}
	}

	if b.open == nil {
		b.open = map[origin]*openPiece{}
	}
	if p == nil {
		p = &openPiece{Piece: Piece{Source: source, Partition: partition}}
		b.open[key] = p
	}
	p.current = run{from: from, to: to, length: 1}
}

// Finish returns the pieces, without the ids of their topics, and empties the builder.
func (b *Builder) Finish() Map {
	b.mu.Lock()
	defer b.mu.Unlock()

	m := b.full
	for _, p := range b.open {
		p.closeRun()
		m = append(m, p.Piece)
	}

	b.full, b.open = nil, nil
	return m
}

func (p *openPiece) closeRun() {
	p.Runs = binary.AppendVarint(p.Runs, p.current.from-p.previous.from-p.previous.length)
	p.Runs = binary.AppendVarint(p.Runs, p.current.to-p.previous.to-p.previous.length)
	p.Runs = binary.AppendVarint(p.Runs, p.current.length)
	p.previous = p.current
}
