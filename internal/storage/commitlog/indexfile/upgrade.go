package indexfile

// oldIndexMagic begins the only block of a file from releases up to 0.6.
const oldIndexMagic = "KLIX\x01\x00\x00\x00"
