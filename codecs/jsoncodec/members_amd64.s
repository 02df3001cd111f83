#include "go_asm.h"
#include "textflag.h"

// readVectors reads members of JSON records with AVX2; members_amd64.go says which. At any other text it stops and
// returns its position, and the Go code continues there.
//
// It writes only to found and to place.last, both owned by the caller, and writes a member only once its whole value
// has been read. It loads up to REACH bytes at once, also beyond the end of the text, but never from a page of memory
// after that of the last byte.

DATA quotes<>+0(SB)/8, $0x2222222222222222
DATA quotes<>+8(SB)/8, $0x2222222222222222
DATA quotes<>+16(SB)/8, $0x2222222222222222
DATA quotes<>+24(SB)/8, $0x2222222222222222
GLOBL quotes<>(SB), RODATA|NOPTR, $32
DATA slashes<>+0(SB)/8, $0x5C5C5C5C5C5C5C5C
DATA slashes<>+8(SB)/8, $0x5C5C5C5C5C5C5C5C
DATA slashes<>+16(SB)/8, $0x5C5C5C5C5C5C5C5C
DATA slashes<>+24(SB)/8, $0x5C5C5C5C5C5C5C5C
GLOBL slashes<>(SB), RODATA|NOPTR, $32
DATA spaces<>+0(SB)/8, $0x2020202020202020
DATA spaces<>+8(SB)/8, $0x2020202020202020
DATA spaces<>+16(SB)/8, $0x2020202020202020
DATA spaces<>+24(SB)/8, $0x2020202020202020
GLOBL spaces<>(SB), RODATA|NOPTR, $32
DATA zeros<>+0(SB)/8, $0x3030303030303030
DATA zeros<>+8(SB)/8, $0x3030303030303030
GLOBL zeros<>(SB), RODATA|NOPTR, $16
DATA nines<>+0(SB)/8, $0x0909090909090909
DATA nines<>+8(SB)/8, $0x0909090909090909
GLOBL nines<>(SB), RODATA|NOPTR, $16

// The 16 bytes at n are the numbers n-16 to n-1.
DATA ramp<>+0(SB)/8, $0xF7F6F5F4F3F2F1F0
DATA ramp<>+8(SB)/8, $0xFFFEFDFCFBFAF9F8
DATA ramp<>+16(SB)/8, $0x0706050403020100
DATA ramp<>+24(SB)/8, $0x0F0E0D0C0B0A0908
GLOBL ramp<>(SB), RODATA|NOPTR, $32

// What digits are multiplied with to be added in pairs, pairs of these, and once more.
DATA tens<>+0(SB)/8, $0x010A010A010A010A
DATA tens<>+8(SB)/8, $0x010A010A010A010A
GLOBL tens<>(SB), RODATA|NOPTR, $16
DATA hundreds<>+0(SB)/8, $0x0001006400010064
DATA hundreds<>+8(SB)/8, $0x0001006400010064
GLOBL hundreds<>(SB), RODATA|NOPTR, $16
DATA myriads<>+0(SB)/8, $0x0001271000012710
DATA myriads<>+8(SB)/8, $0x0001271000012710
GLOBL myriads<>(SB), RODATA|NOPTR, $16

// STOPS sets mask to the bytes at an address that end a run of plain string characters. As signed
// numbers, control characters and bytes outside ASCII are less than a space.
#define STOPS(address, mask) \
	VMOVDQU   address, Y0; \
	VPCMPGTB  Y0, Y13, Y1; \
	VPCMPEQB  Y0, Y15, Y2; \
	VPCMPEQB  Y0, Y14, Y3; \
	VPOR      Y1, Y2, Y2; \
	VPOR      Y2, Y3, Y3; \
	VPMOVMSKB Y3, mask

// DIGITS sets AX to the number that the digits in X1 mean. It has BX bytes, CX of them before the point. The digits are
// moved to the end, over the point, and zeros before them.
#define DIGITS(temporary, moved) \
	LEAQ         ramp<>(SB), AX; \
	VMOVDQU      (AX)(BX*1), X2; \
	CMPL         BX, CX; \
	JEQ          moved; \
	INCL         CX; \
	VMOVD        CX, X3; \
	VPBROADCASTB X3, X3; \
	VPCMPGTB     X2, X3, X3; \
	VPADDB       X3, X2, X2; \
moved: \
	VPSHUFB      X2, X1, X1; \
	VPMADDUBSW   tens<>(SB), X1, X1; \
	VPMADDWD     hundreds<>(SB), X1, X1; \
	VPACKUSDW    X1, X1, X1; \
	VPMADDWD     myriads<>(SB), X1, X1; \
	VMOVQ        X1, AX; \
	MOVL         AX, temporary; \
	SHRQ         $32, AX; \
	IMUL3Q       $100000000, temporary, temporary; \
	ADDQ         temporary, AX

// Bytes that are read behind the first one of a name, before the next look at the limit: a name of 32
// bytes, and 32 of its value with its quotation marks and a comma.
#define REACH 67

// func readVectors(b *byte, size, i int, places *place, at, count int, found *found) (n, next, place int, end ending)
//
// Where a value ends is taken from the length of the one in the record before, if that is the same: the
// processor goes on with the next member while it still compares the lengths.
//
// SI is where the text is read, R12 its end, R8 the last place from which REACH bytes can be read. R9 is
// the place, R11 the end of the places, DI where the next member goes.
TEXT ·readVectors(SB), NOSPLIT, $0-88
	MOVQ    b+0(FP), R13
	MOVQ    size+8(FP), R12
	ADDQ    R13, R12
	LEAQ    -1(R12), R8
	ORQ     $4095, R8
	SUBQ    $(REACH-1), R8
	MOVQ    i+16(FP), SI
	ADDQ    R13, SI
	MOVQ    places+24(FP), R10
	MOVQ    at+32(FP), R9
	SHLQ    $7, R9               // place__size
	ADDQ    R10, R9
	MOVQ    count+40(FP), R11
	SHLQ    $7, R11
	ADDQ    R10, R11
	MOVQ    found+48(FP), DI
	VMOVDQU quotes<>(SB), Y15
	VMOVDQU slashes<>(SB), Y14
	VMOVDQU spaces<>(SB), Y13

name:
	CMPQ      SI, R8
	JHI       atName
	VMOVDQU   (SI), Y0
	VPCMPEQB  place_head(R9), Y0, Y0
	VPMOVMSKB Y0, AX
	NOTQ      AX
	TESTQ     place_mask(R9), AX
	JNZ       atName
	MOVQ      place_size(R9), DX
	ADDQ      DX, SI
	CMPQ      SI, R12
	JHS       cutOff
	MOVL      place_act(R9), R10
	CMPL      R10, $const_stopAt
	JEQ       atValue
	CMPB      (SI), $'"'
	JNE       number
	STOPS(1(SI), AX)
	TESTL     AX, AX
	JZ        long
	TZCNTL    AX, AX

length:                          // of a string, in AX
	MOVQ      place_last(R9), DX
	CMPQ      AX, DX
	JNE       otherLength
	LEAQ      1(SI)(DX*1), DX

string:                          // it ends at DX
	CMPB (DX), $'"'
	JNE  atValue
	LEAQ 1(DX), BX
	CMPQ BX, R12
	JHI  atValue
	TESTL R10, R10
	JZ    passed
	LEAQ  1(SI), AX
	SUBQ  R13, AX
	MOVL  AX, member_start(DI)
	SUBQ  R13, DX
	MOVL  DX, member_end(DI)
	MOVL  place_column(R9), AX
	MOVL  AX, member_column(DI)
	MOVL  $const_isString, member_scale(DI)
	ADDQ  $member__size, DI

passed:                          // the value, which ends at BX
	MOVQ BX, SI
	CMPQ SI, R12
	JHS  behind
	CMPB (SI), $','
	JNE  behind
	INCQ SI
	ADDQ $place__size, R9
	CMPQ R9, R11
	JNE  name

	JMP  atName

cutOff:                          // the record ends in the name
	SUBQ DX, SI

atName:
	MOVQ $const_beforeName, end+80(FP)
	JMP  done

atValue:
	MOVQ $const_beforeValue, end+80(FP)
	JMP  done

behind:
	MOVQ $const_behindValue, end+80(FP)

done:
	SUBQ found+48(FP), DI
	SHRQ $5, DI                  // member__size
	MOVQ DI, n+56(FP)
	SUBQ R13, SI
	MOVQ SI, next+64(FP)
	SUBQ places+24(FP), R9
	SHRQ $7, R9                  // place__size
	MOVQ R9, place+72(FP)
	VZEROUPPER
	RET

long:                            // a string of more than 32 bytes
	LEAQ 33(SI), DX

longer:
	CMPQ   DX, R8
	JHI    atValue
	STOPS((DX), AX)
	TESTL  AX, AX
	JNZ    found
	ADDQ   $32, DX
	JMP    longer

found:
	TZCNTL AX, AX
	LEAQ   -1(DX)(AX*1), AX
	SUBQ   SI, AX
	JMP    length

array:                           // of plain strings of at most 32 bytes, for no column
	TESTL R10, R10
	JNZ   atValue
	MOVQ  SI, DX

element:                         // behind DX
	INCQ   DX
	CMPQ   DX, R8
	JHI    atValue
	CMPB   (DX), $' '
	JEQ    element
	CMPB   (DX), $'"'
	JNE    atValue
	STOPS(1(DX), AX)
	TESTL  AX, AX
	JZ     atValue
	TZCNTL AX, AX
	LEAQ   2(DX)(AX*1), DX
	CMPB   -1(DX), $'"'
	JNE    atValue
	CMPB   (DX), $','
	JEQ    element
	CMPB   (DX), $']'
	JNE    atValue
	LEAQ   1(DX), BX
	CMPQ   BX, R12
	JHI    atValue
	SUBQ   SI, BX
	JMP    size

number:                          // of at most 15 digits, without sign and exponent
	CMPB      (SI), $'['
	JEQ       array
	VMOVDQU   (SI), X0
	VPSUBB    zeros<>(SB), X0, X1
	VPMINUB   nines<>(SB), X1, X2
	VPCMPEQB  X1, X2, X2
	VPMOVMSKB X2, AX
	NOTL      AX                 // bytes that are no digits, and all behind the 16
	TZCNTL    AX, CX
	LEAL      -1(CX), BX
	CMPL      BX, $15
	JHS       atValue
	CMPB      (SI), $'0'
	JEQ       zero

integer:                         // CX digits, and then something else
	XORL  DX, DX
	MOVL  CX, BX
	CMPB  (SI)(CX*1), $'.'
	JNE   numberEnd
	BLSRL AX, AX
	TZCNTL AX, BX
	CMPL  BX, $16
	JHS   atValue
	MOVL  BX, DX
	SUBL  CX, DX
	DECL  DX                     // digits behind the point
	JZ    atValue

numberEnd:                       // it has BX bytes, CX before the point, DX behind it
	MOVBLZX (SI)(BX*1), AX
	CMPB    AX, $','
	JEQ     take
	CMPB    AX, $'}'
	JNE     atValue

take:
	LEAQ  (SI)(BX*1), AX
	CMPQ  AX, R12
	JHS   atValue
	TESTL R10, R10
	JZ    size
	MOVL  DX, member_scale(DI)
	MOVL  place_column(R9), DX
	MOVL  DX, member_column(DI)
	SUBQ  R13, SI
	MOVL  SI, member_start(DI)
	ADDQ  R13, SI
	SUBQ  R13, AX
	MOVL  AX, member_end(DI)

	DIGITS(DX, moved)
	MOVQ  AX, member_digits(DI)
	ADDQ  $member__size, DI

size:                            // of a value, in BX
	MOVQ place_last(R9), AX
	CMPQ AX, BX
	JNE  other
	LEAQ (SI)(AX*1), BX
	JMP  passed

other:
	MOVQ BX, place_last(R9)
	ADDQ SI, BX
	JMP  passed

otherLength:
	MOVQ AX, place_last(R9)
	LEAQ 1(SI)(AX*1), DX
	JMP  string

zero:
	CMPL CX, $1
	JEQ  integer
	JMP  atValue
