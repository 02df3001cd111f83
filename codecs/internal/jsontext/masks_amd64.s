#include "go_asm.h"
#include "textflag.h"

DATA marks<>+0(SB)/7, $"\":, \\{}"
GLOBL marks<>(SB), RODATA|NOPTR, $7

// STORE writes the high bits of the bytes in Y2 and Y3 to a field of the classes.
#define STORE(field) \
	VPMOVMSKB Y2, AX; \
	VPMOVMSKB Y3, BX; \
	SHLQ      $32, BX; \
	ORQ       BX, AX; \
	MOVQ      AX, field(DI)

// COMPARE compares the block in Y0 and Y1 with the nth mark, which stays in Y4.
#define COMPARE(n) \
	VPBROADCASTB marks<>+n(SB), Y4; \
	VPCMPEQB     Y4, Y0, Y2; \
	VPCMPEQB     Y4, Y1, Y3

// func classify(block *[blockBytes]byte, c *classes)
TEXT ·classify(SB), NOSPLIT, $0-16
	MOVQ    block+0(FP), SI
	MOVQ    c+8(FP), DI
	VMOVDQU (SI), Y0
	VMOVDQU 32(SI), Y1
	COMPARE(0)
	STORE(classes_quote)
	COMPARE(1)
	STORE(classes_colon)
	COMPARE(2)
	STORE(classes_comma)
	COMPARE(3)
	STORE(classes_space)
	VMOVDQA Y4, Y5

	// As signed numbers, control characters and bytes outside ASCII are less than the space.
	COMPARE(4)
	VPCMPGTB Y0, Y5, Y6
	VPCMPGTB Y1, Y5, Y7
	VPOR     Y6, Y2, Y2
	VPOR     Y7, Y3, Y3
	STORE(classes_special)

	// A bracket differs from a brace only in the bit of the space.
	VPOR Y5, Y0, Y0
	VPOR Y5, Y1, Y1
	COMPARE(5)
	STORE(classes_open)
	COMPARE(6)
	STORE(classes_close)
	VZEROUPPER
	RET
