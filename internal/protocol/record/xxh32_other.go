//go:build !amd64

package record

// xxhStripes mixes the whole stripes of b into the lanes.
func xxhStripes(lanes *[4]uint32, b []byte) { xxhStripesGeneric(lanes, b) }
