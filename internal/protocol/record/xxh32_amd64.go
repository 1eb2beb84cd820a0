package record

// xxhStripes is xxhStripesGeneric in SSE2. There, the one scalar multiplier limits the speed.
//
//go:noescape
func xxhStripes(lanes *[4]uint32, b []byte)
