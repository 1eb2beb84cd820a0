// Package race tells tests whether the race detector runs. Under it, sync.Pool drops entries at random and the compiler avoids
// fewer allocations, so measurements of memory say nothing about the product.
package race
