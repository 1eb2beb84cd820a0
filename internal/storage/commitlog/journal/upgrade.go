package journal

// replacesBase is the flag of an amendment that has all producers and aborted transactions in the heap, so that those of its base
// do not count. Release 0.7 wrote it at a clean stop, while its cluster could still return to 0.6.
const replacesBase = 1
