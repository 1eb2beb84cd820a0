package schema

import "math/big"

// TwosComplement returns n in as few big-endian bytes as possible, and at least size. Avro, Parquet and Connect store the digits
// of a decimal in this way.
func TwosComplement(n *big.Int, size int) []byte {
	negative := n.Sign() < 0
	if negative {
		n = new(big.Int).Not(n)
	}
	b := n.FillBytes(make([]byte, max(n.BitLen()/8+1, size)))
	for i := 0; negative && i < len(b); i++ {
		b[i] = ^b[i]
	}
	return b
}

// FromTwosComplement is the reverse of TwosComplement.
func FromTwosComplement(b []byte) *big.Int {
	n := new(big.Int).SetBytes(b)
	if len(b) > 0 && b[0] >= 0x80 {
		n.Sub(n, new(big.Int).Lsh(big.NewInt(1), uint(8*len(b))))
	}
	return n
}
