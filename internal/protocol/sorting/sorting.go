// Package sorting sorts slices of any type with one copy of the algorithm. slices.SortFunc adds about 45 kB to the binary for each
// struct type. It is faster and does not allocate, so it remains the choice for hot paths, and for pointers, strings and numbers.
package sorting

import (
	"cmp"
	"iter"
	"reflect"
	"slices"
)

// Sort sorts items, and keeps equal ones in their order.
func Sort[T any](items []T, compare func(a, b T) int) {
	if len(items) > 1 {
		sortByIndex(len(items), func(i, j int) int { return compare(items[i], items[j]) }, reflect.Swapper(items))
	}
}

// Sorted collects the items in a new slice, and sorts it like Sort.
func Sorted[T any](items iter.Seq[T], compare func(a, b T) int) []T {
	all := slices.Collect(items)
	Sort(all, compare)
	return all
}

func sortByIndex(n int, compare func(i, j int) int, swap func(i, j int)) {
	from := make([]int, n) // for each place, where its item is
	for i := range from {
		from[i] = i
	}
	slices.SortFunc(from, func(i, j int) int { return cmp.Or(compare(i, j), i-j) })
	for start := range from {
		at := start
		for from[at] != start {
			next := from[at]
			swap(at, next)
			from[at], at = at, next
		}
		from[at] = at
	}
}
