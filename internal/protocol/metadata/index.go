package metadata

import (
	"iter"
	"slices"
	"sort"
)

// chunkSize is the limit of items in a chunk. A chunk that outgrows it is split in two.
const chunkSize = 128

// item is an item of an index. It is ordered by its key.
type item[K any] interface {
	// compare is negative when the item comes before key, and 0 when it has that key.
	compare(key K) int
}

// index is a sorted set. A change copies one chunk and the list of chunks: two kilobytes for one topic among ten
// thousand. The zero value is empty.
//
// It has functions instead of methods, because every package that names Image would compile each method twelve times.
type index[K any, V item[K]] struct {
	chunks []*chunk[V]
	size   int
	owner  *edit // who may change the list of chunks in place
}

// chunk has 1 to chunkSize items, in order.
type chunk[V any] struct {
	items []V
	owner *edit // who may change it in place
}

// edit identifies one change of an image, which can change its own copies in place.
type edit struct{ _ byte }

// findItem returns the chunk and the position of key, or where it would be.
func findItem[K any, V item[K]](x *index[K, V], key K) (c, i int, ok bool) {
	c = sort.Search(len(x.chunks), func(i int) bool { return x.chunks[i].items[0].compare(key) > 0 }) - 1
	if c < 0 {
		return 0, 0, false
	}
	items := x.chunks[c].items
	i = sort.Search(len(items), func(i int) bool { return items[i].compare(key) >= 0 })
	return c, i, i < len(items) && items[i].compare(key) == 0
}

// getItem returns the item with the key.
func getItem[K any, V item[K]](x *index[K, V], key K) (v V, ok bool) {
	c, i, ok := findItem(x, key)
	if !ok {
		return v, false
	}
	return x.chunks[c].items[i], true
}

// allItems yields the items in order.
func allItems[K any, V item[K]](x *index[K, V]) iter.Seq[V] {
	return func(yield func(V) bool) {
		for _, c := range x.chunks {
			for _, v := range c.items {
				if !yield(v) {
					return
				}
			}
		}
	}
}

// putItem sets the item with the key.
func putItem[K any, V item[K]](x *index[K, V], e *edit, key K, v V) {
	c, i, ok := findItem(x, key)
	ownChunks(x, e)
	if len(x.chunks) == 0 {
		x.chunks = append(x.chunks, &chunk[V]{items: []V{v}, owner: e})
		x.size = 1
		return
	}
	k := ownChunk(x, e, c)
	if ok {
		k.items[i] = v
		return
	}
	k.items = slices.Insert(k.items, i, v)
	x.size++
	if len(k.items) > chunkSize {
		half := len(k.items) / 2
		if c == len(x.chunks)-1 && i == len(k.items)-1 {
			half = chunkSize // items that come in order fill their chunks
		}
		right := &chunk[V]{items: slices.Clone(k.items[half:]), owner: e}
		k.items = slices.Clip(k.items[:half])
		x.chunks = slices.Insert(x.chunks, c+1, right)
	}
}

// removeItem removes the item with the key, and reports whether there was one.
func removeItem[K any, V item[K]](x *index[K, V], e *edit, key K) bool {
	c, i, ok := findItem(x, key)
	if !ok {
		return false
	}
	ownChunks(x, e)
	x.size--
	if len(x.chunks[c].items) == 1 {
		x.chunks = slices.Delete(x.chunks, c, c+1)
		return true
	}
	k := ownChunk(x, e, c)
	k.items = slices.Delete(k.items, i, i+1)
	return true
}

func ownChunks[K any, V item[K]](x *index[K, V], e *edit) {
	if x.owner != e {
		x.chunks, x.owner = slices.Clone(x.chunks), e
	}
}

func ownChunk[K any, V item[K]](x *index[K, V], e *edit, c int) *chunk[V] {
	k := x.chunks[c]
	if k.owner != e {
		k = &chunk[V]{items: slices.Clone(k.items), owner: e}
		x.chunks[c] = k
	}
	return k
}
