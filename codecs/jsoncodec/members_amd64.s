#include "go_asm.h"
#include "textflag.h"

// readVectors and readOpenings read members of JSON records with AVX2; members_amd64.go says which. At any other text they
// stop and return its position, and the Go code continues there.
//
// They write only to found, to misses, to the openings, and to last, general and beyond of a place, all owned by the caller.
// They count a member only once its whole value has been read. They load many bytes at once, also beyond the end of the
// text, but never from a page of memory that has no byte of a record.

DATA twos<>+0(SB)/8, $0x0202020202020202
DATA twos<>+8(SB)/8, $0x0202020202020202
DATA twos<>+16(SB)/8, $0x0202020202020202
DATA twos<>+24(SB)/8, $0x0202020202020202
GLOBL twos<>(SB), RODATA|NOPTR, $32
DATA flippedSlashes<>+0(SB)/8, $0x5E5E5E5E5E5E5E5E
DATA flippedSlashes<>+8(SB)/8, $0x5E5E5E5E5E5E5E5E
DATA flippedSlashes<>+16(SB)/8, $0x5E5E5E5E5E5E5E5E
DATA flippedSlashes<>+24(SB)/8, $0x5E5E5E5E5E5E5E5E
GLOBL flippedSlashes<>(SB), RODATA|NOPTR, $32
DATA firstPlain<>+0(SB)/8, $0x2121212121212121
DATA firstPlain<>+8(SB)/8, $0x2121212121212121
DATA firstPlain<>+16(SB)/8, $0x2121212121212121
DATA firstPlain<>+24(SB)/8, $0x2121212121212121
GLOBL firstPlain<>(SB), RODATA|NOPTR, $32
DATA zeros<>+0(SB)/8, $0x3030303030303030
DATA zeros<>+8(SB)/8, $0x3030303030303030
GLOBL zeros<>(SB), RODATA|NOPTR, $16
DATA nines<>+0(SB)/8, $0x0909090909090909
DATA nines<>+8(SB)/8, $0x0909090909090909
GLOBL nines<>(SB), RODATA|NOPTR, $16

// With digitBias added, and as signed numbers, digits are the only bytes that are not greater than lastDigit.
DATA digitBias<>+0(SB)/8, $0x5050505050505050
DATA digitBias<>+8(SB)/8, $0x5050505050505050
GLOBL digitBias<>(SB), RODATA|NOPTR, $16
DATA lastDigit<>+0(SB)/8, $0x8989898989898989
DATA lastDigit<>+8(SB)/8, $0x8989898989898989
GLOBL lastDigit<>(SB), RODATA|NOPTR, $16
DATA lowNibbles<>+0(SB)/8, $0x0F0F0F0F0F0F0F0F
DATA lowNibbles<>+8(SB)/8, $0x0F0F0F0F0F0F0F0F
GLOBL lowNibbles<>(SB), RODATA|NOPTR, $16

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

// For true, null and false, in this order: the last four bytes of the text, and the digits and the scale of a member.
DATA literalEnds<>+0(SB)/8, $"truenull"
DATA literalEnds<>+8(SB)/4, $"alse"
GLOBL literalEnds<>(SB), RODATA|NOPTR, $12
DATA literalDigits<>+0(SB)/4, $1
DATA literalDigits<>+4(SB)/4, $0
DATA literalDigits<>+8(SB)/4, $0
GLOBL literalDigits<>(SB), RODATA|NOPTR, $12
DATA literalScales<>+0(SB)/4, $const_isBool
DATA literalScales<>+4(SB)/4, $const_isNull
DATA literalScales<>+8(SB)/4, $const_isBool
GLOBL literalScales<>(SB), RODATA|NOPTR, $12

// LITERAL sets BX to the size of true, false or null, and CX to its index in the tables. No jump depends on which of
// them it is.
#define LITERAL(pos, other) \
	XORL  BX, BX; \
	CMPB  (pos), $'f'; \
	SETEQ BL; \
	XORL  CX, CX; \
	CMPB  (pos), $'n'; \
	SETEQ CL; \
	LEAL  (CX)(BX*2), CX; \
	LEAQ  literalEnds<>(SB), AX; \
	MOVL  (AX)(CX*4), AX; \
	CMPL  AX, (pos)(BX*1); \
	JNE   other; \
	ADDL  $4, BX

// LITERAL_MEMBER writes the literal with the index CX to the fields of a member.
#define LITERAL_MEMBER(digits, scale) \
	LEAQ literalDigits<>(SB), AX; \
	MOVL (AX)(CX*4), AX; \
	MOVQ AX, digits; \
	LEAQ literalScales<>(SB), AX; \
	MOVL (AX)(CX*4), AX; \
	MOVL AX, scale

// STOPS sets mask to the bytes at an address that end a run of plain string characters. With bit 1 flipped, and as
// signed numbers, the quotation mark, control characters and bytes outside ASCII are less than firstPlain.
#define STOPS(address, mask) \
	VPXOR     address, Y15, Y0; \
	VPCMPGTB  Y0, Y13, Y1; \
	VPCMPEQB  Y0, Y14, Y3; \
	VPOR      Y1, Y3, Y3; \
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
	SUM_DIGITS(temporary)

// SUM_DIGITS is the end of DIGITS. X2 says where the digits are moved.
#define SUM_DIGITS(temporary) \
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

// func readVectors(b *byte, size, i int, places *place, at, count int, found *found, misses *int) (n, next, place int, end ending)
//
// Where a value ends is taken from the length of the one in the record before, if that is the same: the
// processor goes on with the next member while it still compares the lengths.
//
// SI is where the text is read, R12 its end, R8 the last place from which reach bytes can be read. R9 is
// the place, R11 the end of the places, DI where the next member goes.
TEXT ·readVectors(SB), NOSPLIT, $0-96
	MOVQ    b+0(FP), R13
	MOVQ    size+8(FP), R12
	ADDQ    R13, R12
	LEAQ    -1(R12), R8
	ORQ     $4095, R8
	SUBQ    $(const_reach-1), R8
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
	VMOVDQU twos<>(SB), Y15
	VMOVDQU flippedSlashes<>(SB), Y14
	VMOVDQU firstPlain<>(SB), Y13

name:
	CMPQ      SI, R8
	JHI       atName
	VMOVDQU   (SI), Y0
	VPCMPEQB  place_head(R9), Y0, Y0
	VPMOVMSKB Y0, AX
	NOTQ      AX
	TESTQ     place_mask(R9), AX
	JNZ       absent

named:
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
	MOVL      place_last(R9), DX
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

absent:                          // the record may lack optional members, so try the next places
	VMOVDQU (SI), Y1
	MOVQ    R9, DX
	MOVL    $const_maxAbsent, CX

later:
	ADDQ      $place__size, DX
	CMPQ      DX, R11
	JEQ       atName
	DECL      CX
	JLT       atName
	VPCMPEQB  place_head(DX), Y1, Y0
	VPMOVMSKB Y0, AX
	NOTQ      AX
	TESTQ     place_mask(DX), AX
	JNZ       later
	MOVQ      DX, R9
	MOVQ      misses+56(FP), DX
	INCQ      (DX)
	JMP       named

cutOff:                          // the record ends in the name
	SUBQ DX, SI

atName:
	MOVQ $const_beforeName, end+88(FP)
	JMP  done

atValue:
	MOVQ $const_beforeValue, end+88(FP)
	JMP  done

behind:
	MOVQ $const_behindValue, end+88(FP)

done:
	SUBQ found+48(FP), DI
	SHRQ $5, DI                  // member__size
	MOVQ DI, n+64(FP)
	SUBQ R13, SI
	MOVQ SI, next+72(FP)
	SUBQ places+24(FP), R9
	SHRQ $7, R9                  // place__size
	MOVQ R9, place+80(FP)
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

literal:
	LITERAL(SI, atValue)
	LEAQ  (SI)(BX*1), AX
	CMPQ  AX, R12
	JHS   atValue
	TESTL R10, R10
	JZ    size
	MOVL  place_column(R9), AX
	MOVL  AX, member_column(DI)
	LITERAL_MEMBER(member_digits(DI), member_scale(DI))
	ADDQ  $member__size, DI
	JMP   size

number:                          // of at most 15 digits, without sign and exponent; or an array or a literal
	CMPB      (SI), $'['
	JEQ       array
	JHI       literal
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
	MOVL place_last(R9), AX
	CMPQ AX, BX
	JNE  other
	LEAQ (SI)(AX*1), BX
	JMP  passed

other:
	MOVL BX, place_last(R9)
	ADDQ SI, BX
	JMP  passed

otherLength:
	MOVL AX, place_last(R9)
	LEAQ 1(SI)(AX*1), DX
	JMP  string

zero:
	CMPL CX, $1
	JEQ  integer
	JMP  atValue

// OPENING is a field of an opening, MEMBER one of its next member.
#define OPENING(k, field) (k*opening__size+field)(R12)
#define MEMBER(k, field) (k*opening__size+field)(R12)(R13*1)

// BEGIN sets pos to the next member of a record.
#define BEGIN(k, pos) MOVQ OPENING(k, opening_next), pos

// CHECK stops if the record has ended before pos.
#define CHECK(k, pos) \
	CMPQ pos, OPENING(k, opening_limit); \
	JHI  stop

// KEEP says that the record has been read up to pos.
#define KEEP(k, pos) MOVQ pos, OPENING(k, opening_next)

// NAME clears the bytes of Y4 that differ from the expected name, and moves pos behind it.
#define NAME(pos) \
	VPCMPEQB (pos), Y12, Y0; \
	VPAND    Y0, Y4, Y4; \
	ADDQ     DX, pos

// REWIND moves all positions back to the start of their values.
#define REWIND \
	MOVQ place_size(R9), SI; \
	MOVQ SI, DI; \
	MOVQ SI, R8; \
	MOVQ SI, R10; \
	ADDQ OPENING(0, opening_next), SI; \
	ADDQ OPENING(1, opening_next), DI; \
	ADDQ OPENING(2, opening_next), R8; \
	ADDQ OPENING(3, opening_next), R10

// OPTIONAL moves pos on by one if a byte is at an address, and sets AX to 1 then, else to 0.
#define OPTIONAL(byte, address, pos) \
	XORL  AX, AX; \
	CMPB  address, $byte; \
	SETEQ AL; \
	ADDQ  AX, pos

// TEXT_VALUE sets BX behind the byte after a string. It searches the same number of bytes whatever the length is, from
// the last to the first, so that no jump depends on the length. It jumps to mixed if there is no string at pos.
#define TEXT_VALUE(pos, more) \
	CMPB    (pos), $'"'; \
	JNE     mixed; \
	MOVL    place_beyond(R9), CX; \
	LEAL    32(CX), BX; \
more: \
	STOPS(1(pos)(CX*1), AX); \
	TZCNTL  AX, AX; \
	LEAL    (AX)(CX*1), AX; \
	CMOVLCC AX, BX; \
	SUBL    $32, CX; \
	JCC     more; \
	MOVWLZX 1(pos)(BX*1), AX; \
	ROLW    $8, AX; \
	CMPW    AX, R14; \
	JNE     otherText; \
	LEAQ    3(pos)(BX*1), BX

#define PASS_TEXT(pos, more) \
	TEXT_VALUE(pos, more); \
	MOVQ BX, pos

// PASS_ARRAY moves pos behind the byte after an array of strings of at most 32 bytes.
#define PASS_ARRAY(k, pos, element) \
	CMPB   (pos), $'['; \
	JNE    stop; \
element: \
	CHECK(k, pos); \
	OPTIONAL(' ', 1(pos), pos); \
	CMPB   1(pos), $'"'; \
	JNE    stop; \
	STOPS(2(pos), AX); \
	TZCNTL AX, AX; \
	LEAQ   3(pos)(AX*1), pos; \
	CMPB   -1(pos), $'"'; \
	JNE    stop; \
	CMPB   (pos), $','; \
	JEQ    element; \
	CMPB   (pos), $']'; \
	JNE    stop; \
	CMPB   1(pos), R14; \
	JNE    stop; \
	ADDQ   $2, pos

// TEXT_MEMBER writes the string at pos to a member, and moves pos to BX. BX is as after TEXT_VALUE, and DX has the column.
#define TEXT_MEMBER(k, pos) \
	SUBQ OPENING(k, opening_base), pos; \
	INCL pos; \
	MOVL pos, MEMBER(k, member_start); \
	LEAQ -2(BX), pos; \
	SUBQ OPENING(k, opening_base), pos; \
	MOVL pos, MEMBER(k, member_end); \
	MOVL DX, MEMBER(k, member_column); \
	MOVL $const_isString, MEMBER(k, member_scale); \
	MOVQ BX, pos

#define TAKE_TEXT(k, pos, more) \
	TEXT_VALUE(pos, more); \
	TEXT_MEMBER(k, pos)

// TAKE_LONG_TEXT moves pos back to the start of the value, and takes a string of any length.
#define TAKE_LONG_TEXT(k, pos, more) \
	BEGIN(k, pos); \
	ADDQ    place_size(R9), pos; \
	CMPB    (pos), $'"'; \
	JNE     stop; \
	LEAQ    -31(pos), BX; \
more: \
	ADDQ    $32, BX; \
	CHECK(k, BX); \
	STOPS((BX), AX); \
	TZCNTL  AX, AX; \
	JCS     more; \
	LEAQ    2(BX)(AX*1), BX; \
	MOVWLZX -2(BX), AX; \
	ROLW    $8, AX; \
	CMPW    AX, R14; \
	JNE     stop; \
	TEXT_MEMBER(k, pos)

// NUMBER_VALUE sets CX to the number of digits before the point, and BX to the size of a number that the expected byte
// follows. X1 has the digits. It jumps to other if there is no digit at pos.
#define NUMBER_VALUE(pos, whole, other) \
	VMOVDQU   (pos), X0; \
	VPSUBB    zeros<>(SB), X0, X1; \
	VPMINUB   nines<>(SB), X1, X2; \
	VPCMPEQB  X1, X2, X2; \
	VPMOVMSKB X2, AX; \
	NOTL      AX; \
	TZCNTL    AX, CX; \
	MOVL      CX, BX; \
	CMPB      (pos)(CX*1), $'.'; \
	JNE       whole; \
	BLSRL     AX, AX; \
	TZCNTL    AX, BX; \
	LEAL      -2(BX), AX; \
	CMPL      AX, CX; \
	JLT       stop; \
whole: \
	CMPL      CX, $0; \
	JEQ       other; \
	CMPL      BX, $16; \
	JHS       stop; \
	CMPB      (pos)(BX*1), R14; \
	JNE       stop; \
	CMPB      (pos), $'0'; \
	SETEQ     AL; \
	CMPL      CX, $1; \
	SETHI     AH; \
	TESTB     AL, AH; \
	JNE       stop

#define PASS_NUMBER(pos, whole) \
	OPTIONAL('-', (pos), pos); \
	NUMBER_VALUE(pos, whole, mixed); \
	LEAQ 1(pos)(BX*1), pos

#define TAKE_NUMBER(k, pos, whole, moved, other) \
	OPTIONAL('-', (pos), pos); \
	MOVL AX, MEMBER(k, member_minus); \
	NUMBER_VALUE(pos, whole, other); \
	MOVL DX, MEMBER(k, member_column); \
	SUBQ OPENING(k, opening_base), pos; \
	MOVL pos, MEMBER(k, member_start); \
	ADDQ BX, pos; \
	MOVL pos, MEMBER(k, member_end); \
	ADDQ OPENING(k, opening_base), pos; \
	INCQ pos; \
	MOVL BX, AX; \
	SUBL CX, AX; \
	CMPL AX, $1; \
	ADCL $-1, AX; \
	MOVL AX, MEMBER(k, member_scale); \
	DIGITS(BX, moved); \
	MOVQ AX, MEMBER(k, member_digits)

// POSITIVE sets BX to the size of a positive integer that the expected byte follows. It needs half the instructions of
// NUMBER_VALUE, and jumps to other for any other value.
#define POSITIVE(pos, other) \
	VPADDB    (pos), X11, X0; \
	VPCMPGTB  X10, X0, X2; \
	VPMOVMSKB X2, BX; \
	TZCNTL    BX, BX; \
	JLS       other; /* no digit, or 16 of them */ \
	CMPB      (pos), $'0'; \
	JEQ       other; \
	CMPB      (pos)(BX*1), R14; \
	JNE       other

#define PASS_POSITIVE(pos) \
	POSITIVE(pos, notPositive); \
	LEAQ 1(pos)(BX*1), pos

// TAKE_POSITIVE needs the address of ramp in CX, and the column in DX.
#define TAKE_POSITIVE(k, pos) \
	POSITIVE(pos, notPositive); \
	VPAND   X0, X9, X1; \
	MOVQ    pos, AX; \
	SUBQ    OPENING(k, opening_base), AX; \
	MOVL    AX, MEMBER(k, member_start); \
	ADDL    BX, AX; \
	MOVL    AX, MEMBER(k, member_end); \
	LEAQ    1(pos)(BX*1), pos; \
	VMOVDQU (CX)(BX*1), X2; \
	SUM_DIGITS(BX); \
	MOVQ    AX, MEMBER(k, member_digits); \
	MOVL    DX, MEMBER(k, member_column); \
	MOVL    $0, MEMBER(k, member_scale); \
	MOVL    $0, MEMBER(k, member_minus)

#define TAKE_LITERAL(k, pos) \
	LITERAL(pos, stop); \
	CMPB (pos)(BX*1), R14; \
	JNE  stop; \
	LEAQ 1(pos)(BX*1), pos; \
	MOVL DX, MEMBER(k, member_column); \
	LITERAL_MEMBER(MEMBER(k, member_digits), MEMBER(k, member_scale))

// TAKE_ANY moves pos back to the start of the value, and takes a string, a number or a literal.
#define TAKE_ANY(k, pos, text, literal, done, more, whole, moved) \
	MOVQ OPENING(k, opening_next), pos; \
	ADDQ place_size(R9), pos; \
	CMPB (pos), $'"'; \
	JEQ  text; \
	CMPB (pos), $'9'; \
	JHI  literal; \
	TAKE_NUMBER(k, pos, whole, moved, stop); \
	JMP  done; \
text: \
	TAKE_TEXT(k, pos, more); \
	JMP  done; \
literal: \
	TAKE_LITERAL(k, pos); \
done:

// func readOpenings(openings *[4]opening, places *place, count int) (n, at int)
//
// The processor does not have to predict where a value ends, because it reads the other records while it finds out.
//
// R12 is the first opening, R13 the position of the next member in found, R9 the place, R11 the end of the places. SI,
// DI, R8 and R10 are where the records are read. The low byte of R14 is expected after the value, and its next byte is
// a quotation mark.
TEXT ·readOpenings(SB), NOSPLIT, $0-40
	MOVQ    openings+0(FP), R12
	MOVQ    places+8(FP), R9
	MOVQ    count+16(FP), R11
	SHLQ    $7, R11              // place__size
	ADDQ    R9, R11
	XORL    R13, R13
	VMOVDQU twos<>(SB), Y15
	VMOVDQU flippedSlashes<>(SB), Y14
	VMOVDQU firstPlain<>(SB), Y13
	VMOVDQU digitBias<>(SB), X11
	VMOVDQU lastDigit<>(SB), X10
	VMOVDQU lowNibbles<>(SB), X9
	MOVL    $('"'<<8 | ','), R14
	BEGIN(0, SI)
	BEGIN(1, DI)
	BEGIN(2, R8)
	BEGIN(3, R10)
	CHECK(0, SI)
	CHECK(1, DI)
	CHECK(2, R8)
	CHECK(3, R10)

member:
	KEEP(0, SI)
	KEEP(1, DI)
	KEEP(2, R8)
	KEEP(3, R10)
	CMPQ    R9, R11
	JEQ     stop
	LEAQ    place__size(R9), AX
	MOVL    $('"'<<8 | '}'), BX
	CMPQ    AX, R11
	CMOVLEQ BX, R14
	VMOVDQU place_head(R9), Y12
	MOVQ    place_size(R9), DX
	VPCMPEQB (SI), Y12, Y4
	ADDQ    DX, SI
	NAME(DI)
	NAME(R8)
	NAME(R10)
	VPMOVMSKB Y4, AX
	ANDNQ   place_mask(R9), AX, AX
	JNZ     stop
	MOVL    place_act(R9), AX
	MOVL    place_column(R9), DX
	CMPB    (SI), $'"'
	JNE     number
	CMPL    AX, $const_pass
	JNE     takeText
	PASS_TEXT(SI, more0)
	PASS_TEXT(DI, more1)
	PASS_TEXT(R8, more2)
	PASS_TEXT(R10, more3)

next:
	CHECK(0, SI)
	CHECK(1, DI)
	CHECK(2, R8)
	CHECK(3, R10)
	ADDQ $place__size, R9
	JMP  member

takeText:
	CMPL AX, $const_take
	JNE  stop
	TAKE_TEXT(0, SI, more4)
	TAKE_TEXT(1, DI, more5)
	TAKE_TEXT(2, R8, more6)
	TAKE_TEXT(3, R10, more7)

taken:
	CHECK(0, SI)
	CHECK(1, DI)
	CHECK(2, R8)
	CHECK(3, R10)
	ADDQ $member__size, R13
	ADDQ $place__size, R9
	JMP  member

number:
	CMPL place_general(R9), $0
	JNE  anyNumber
	CMPL AX, $const_pass
	JNE  takePositive
	PASS_POSITIVE(SI)
	PASS_POSITIVE(DI)
	PASS_POSITIVE(R8)
	PASS_POSITIVE(R10)
	JMP  next

takePositive:
	CMPL AX, $const_take
	JNE  stop
	LEAQ ramp<>(SB), CX
	TAKE_POSITIVE(0, SI)
	TAKE_POSITIVE(1, DI)
	TAKE_POSITIVE(2, R8)
	TAKE_POSITIVE(3, R10)
	JMP  taken

notPositive:
	REWIND
	MOVL $const_generalRounds, place_general(R9)
	MOVL place_act(R9), AX

anyNumber:
	DECL place_general(R9)
	CMPL AX, $const_pass
	JNE  takeNumber
	CMPB (SI), $'['
	JEQ  array
	PASS_NUMBER(SI, whole0)
	PASS_NUMBER(DI, whole1)
	PASS_NUMBER(R8, whole2)
	PASS_NUMBER(R10, whole3)
	JMP  next

array:
	PASS_ARRAY(0, SI, element0)
	PASS_ARRAY(1, DI, element1)
	PASS_ARRAY(2, R8, element2)
	PASS_ARRAY(3, R10, element3)
	JMP next

takeNumber:
	CMPL AX, $const_take
	JNE  stop
	TAKE_NUMBER(0, SI, whole4, moved0, mixed)
	TAKE_NUMBER(1, DI, whole5, moved1, mixed)
	TAKE_NUMBER(2, R8, whole6, moved2, mixed)
	TAKE_NUMBER(3, R10, whole7, moved3, mixed)
	JMP  taken

mixed:                           // the values are literals, or not of the same kind; DX has the column
	TAKE_ANY(0, SI, text0, literal0, done0, more8, whole8, moved4)
	TAKE_ANY(1, DI, text1, literal1, done1, more9, whole9, moved5)
	TAKE_ANY(2, R8, text2, literal2, done2, more10, whole10, moved6)
	TAKE_ANY(3, R10, text3, literal3, done3, more11, whole11, moved7)

written:
	CMPL place_act(R9), $const_pass
	JEQ  next                    // the next member that is taken overwrites these
	JMP  taken

otherText:                       // of BX plain bytes; if these are all that were searched, search more next time
	MOVL place_beyond(R9), AX
	ADDL $32, AX
	CMPL AX, BX
	JNE  stop
	CMPL AX, $const_maxBeyond
	JHI  longText
	MOVL AX, place_beyond(R9)

longText:
	TAKE_LONG_TEXT(0, SI, more12)
	TAKE_LONG_TEXT(1, DI, more13)
	TAKE_LONG_TEXT(2, R8, more14)
	TAKE_LONG_TEXT(3, R10, more15)
	JMP written

stop:                            // one of the records has another member or value here
	SHRQ $5, R13                 // member__size
	MOVQ R13, n+24(FP)
	SUBQ places+8(FP), R9
	SHRQ $7, R9                  // place__size
	MOVQ R9, at+32(FP)
	VZEROUPPER
	RET
