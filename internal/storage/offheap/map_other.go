//go:build !unix || race

package offheap

import "errors"

// The race detector watches only the heap, so it gets no mapped memory either.
func mapMemory(int) ([]byte, error) { return nil, errors.ErrUnsupported }

func unmapMemory([]byte) {}
