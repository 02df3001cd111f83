#include "textflag.h"

DATA patterns<>+0(SB)/8, $0x0202020202020202
DATA patterns<>+8(SB)/8, $0x0202020202020202
DATA patterns<>+16(SB)/8, $0x2020202020202020
DATA patterns<>+24(SB)/8, $0x2020202020202020
DATA patterns<>+32(SB)/8, $0x5C5C5C5C5C5C5C5C
DATA patterns<>+40(SB)/8, $0x5C5C5C5C5C5C5C5C
GLOBL patterns<>(SB), RODATA|NOPTR, $48

// COPY copies the 16 bytes at an index, and sets the bits of DX for those that are not plain. With bit 1 flipped, and as
// signed numbers, the quotation mark, control characters and bytes outside ASCII are not greater than a space.
#define COPY(index) \
	MOVOU    (SI)(index*1), X0; \
	MOVOU    X0, (DI)(index*1); \
	MOVO     X0, X1; \
	PXOR     X3, X0; \
	PCMPGTB  X4, X0; \
	PCMPEQB  X5, X1; \
	PANDN    X0, X1; \
	PMOVMSKB X1, DX; \
	XORL     $0xFFFF, DX

// func copyPlain(to, text []byte) (special uint64)
//
// It needs only SSE2, which all amd64 processors have, and touches no memory outside the slices.
TEXT ·copyPlain(SB), NOSPLIT, $0-56
	MOVQ    to_base+0(FP), DI
	MOVQ    text_base+24(FP), SI
	MOVQ    text_len+32(FP), CX
	SUBQ    $16, CX
	MOVOU   patterns<>+0(SB), X3
	MOVOU   patterns<>+16(SB), X4
	MOVOU   patterns<>+32(SB), X5
	XORL    AX, AX

more:
	COPY(AX)
	JNZ  done
	ADDQ $16, AX
	CMPQ AX, CX
	JLT  more
	COPY(CX)                     // the last bytes may overlap those before

done:
	MOVQ DX, special+48(FP)
	RET
