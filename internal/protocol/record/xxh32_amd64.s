#include "go_asm.h"
#include "textflag.h"

// A register holds two lanes, each in the low half of a quadword. That suits PMULULQ, which every processor has, and which
// takes half as long on Intel's as a multiplication of four lanes.

// MIX mixes two words of input into their lanes. Shifting a quadword that has a lane in both halves rotates that lane.
#define MIX(input, lanes) \
	PMULULQ X5, input           \
	PADDL   input, lanes        \
	PSHUFD  $0xa0, lanes, lanes \
	PSRLQ   $(32-13), lanes     \
	PMULULQ X4, lanes

// func xxhStripes(lanes *[4]uint32, b []byte)
TEXT ·xxhStripes(SB), NOSPLIT, $0-32
	MOVQ lanes+0(FP), DI
	MOVQ b_base+8(FP), SI
	MOVQ b_len+16(FP), CX
	SHRQ $4, CX
	JZ   done

	MOVL   $const_xxhPrime1, AX
	MOVQ   AX, X4
	PSHUFD $0, X4, X4
	MOVL   $const_xxhPrime2, AX
	MOVQ   AX, X5
	PSHUFD $0, X5, X5

	MOVOU  (DI), X0      // lanes 0 and 2
	PSHUFD $0xf5, X0, X1 // lanes 1 and 3

stripe:
	MOVOU  (SI), X2
	PSHUFD $0xf5, X2, X3
	MIX(X2, X0)
	MIX(X3, X1)
	ADDQ   $16, SI
	DECQ   CX
	JNZ    stripe

	PSHUFD    $0x08, X0, X0
	PSHUFD    $0x08, X1, X1
	PUNPCKLLQ X1, X0
	MOVOU     X0, (DI)

done:
	RET
