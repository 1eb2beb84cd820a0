package bounded

import "math"

// cachedKeys is about how many keys stay in the processor's cache anyway, with what belongs to them.
const cachedKeys = 4096

// notFound takes the place of the number of a key that a keyMap lacks.
const notFound = math.MaxUint32

// previewedKeys has the buffers with which one goroutine looks at the keys of previews.
type previewedKeys struct {
	key             []byte
	wanted          []keySlot
	hashes, numbers []uint32
	positions       []uint64
	// touched only keeps the compiler from dropping reads.
	touched byte
}

// preview brings the keys of some rows into the cache, and returns the numbers of those that the map probably has. The result is
// valid until the next call.
func (m *keyMap) preview(p Preview, appendKey func(dst []byte, row int) []byte) []uint32 {
	if m.count < cachedKeys {
		return nil
	}

	w := &m.previewed
	w.touched += p.touch()
	w.prefetch(m, p.rows(), appendKey)
	return w.numbers
}

// previewColumns is preview for keys that consist of the previewer's first columns.
func (m *keyMap) previewColumns(p Preview, columns int) []uint32 {
	return m.preview(p, func(dst []byte, row int) []byte { return p.appendKey(dst, row, 0, columns) })
}

// newFinder returns a Finder for keys that consist of all columns of a previewer, or nil if the map is empty. It gives their
// numbers or notFound. The map must not change while the Finder is in use.
func (m *keyMap) newFinder() Finder {
	if m.count == 0 {
		return nil
	}

	var w previewedKeys
	return func(found []uint32, p Preview) []uint32 {
		appendKey := func(dst []byte, row int) []byte { return p.appendKey(dst, row, 0, len(p.Positions)) }
		w.prefetch(m, p.rows(), appendKey)

		for row, wanted := range w.wanted {
			if wanted.word == longKey {
				w.key = appendKey(w.key[:0], row)
			}

			number := uint32(notFound)
			if known := m.find(wanted, w.key); known != nil {
				number = *known
			}
			found = append(found, number)
		}
		return found
	}
}

// prefetch reads what a map has for the keys of some rows. It sets wanted for each row, and numbers for the probable matches.
func (w *previewedKeys) prefetch(m *keyMap, rows int, appendKey func(dst []byte, row int) []byte) {
	w.wanted, w.hashes = w.wanted[:0], w.hashes[:0]
	for row := range rows {
		w.key = appendKey(w.key[:0], row)
		slot := m.slotOf(w.key)
		w.wanted = append(w.wanted, slot)
		w.hashes = append(w.hashes, m.hash(slot))
	}

	var touched byte
	mask := uint32(len(m.slots) - 1)
	for _, hash := range w.hashes {
		touched += byte(m.slots[hash&mask].word) + byte(m.slots[(hash+2)&mask].word)
	}

	w.numbers, w.positions = w.numbers[:0], w.positions[:0]
	for row, hash := range w.hashes {
		i := hash & mask
		for m.slots[i].word != 0 && !m.slots[i].resembles(w.wanted[row]) {
			i = (i + 1) & mask
		}

		slot := m.slots[i]
		if slot.word != 0 {
			w.numbers = append(w.numbers, slot.number)
		}
		if slot.word >= longKey {
			w.positions = append(w.positions, slot.word&^longKey)
		}
	}

	for _, position := range w.positions {
		touched += m.long[position] + m.long[min(int(position)+4+len(w.key), len(m.long))-1]
	}
	w.touched += touched
}
