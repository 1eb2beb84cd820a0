package spill

import "slices"

// blockItems is how many items of a List share an allocation.
const blockItems = 256

// List is a sequence of items that have the same number of elements, such as rows of one width. Unlike a slice, it does not copy
// what it has when it grows, and it needs no pointer for each item. The zero value is empty.
type List[T any] struct {
	blocks       [][]T
	width, count int
}

// Len returns the number of items.
func (l *List[T]) Len() int { return l.count }

// Add appends a copy of an item.
func (l *List[T]) Add(item ...T) {
	l.width = len(item)

	block := l.count / blockItems
	if block == len(l.blocks) {
		l.blocks = append(l.blocks, nil)
		if block > 0 { // the first one grows with its items
			l.blocks[block] = slices.Grow(l.blocks[block], blockItems*l.width)
		}
	}

	l.blocks[block] = append(l.blocks[block], item...)
	l.count++
}

// At returns an item. It is valid until the next Add.
func (l *List[T]) At(i int) []T {
	start := int(uint(i)%blockItems) * l.width
	return l.blocks[uint(i)/blockItems][start : start+l.width]
}

// Reset empties the list, and keeps the memory of its first block.
func (l *List[T]) Reset() {
	if l.count == 0 {
		return
	}

	clear(l.blocks[0])
	clear(l.blocks[1:])
	l.blocks = l.blocks[:1]
	l.blocks[0], l.count = l.blocks[0][:0], 0
}
