#include "textflag.h"

// A sum is a remainder of polynomials, so parts are summed apart and added, each multiplied by x to the number of bits behind it.
// The constants are powers of x modulo the polynomial, bits reflected. A reflected product gains a factor of x, and a constant of 32
// bits in a word of 64 one of x^32: hence the 33 in their exponents.

// LANES sums a word of each lane.
#define LANES(at) \
	CRC32Q at(SI), R8; \
	CRC32Q (1280+at)(SI), R9; \
	CRC32Q (2560+at)(SI), R10

// FOLD moves 32 bytes on by a row and adds those that stand there.
#define FOLD(at, y) \
	VPCLMULQDQ $0x00, Y4, y, Y5; \
	VPCLMULQDQ $0x11, Y4, y, y; \
	VPXOR      at(DI), Y5, Y5; \
	VPXOR      Y5, y, y

// MOVE adds sum × power to X6.
#define MOVE(sum, power) \
	MOVL       power, DX; \
	VMOVQ      DX, X4; \
	VMOVQ      sum, X5; \
	VPCLMULQDQ $0x00, X4, X5, X5; \
	VPXOR      X5, X6, X6

// func updateBlock(sum uint32, b *[blockBytes]byte) uint32
TEXT ·updateBlock(SB), NOSPLIT, $128-20
	MOVQ        b+8(FP), SI
	LEAQ        3840(SI), DI
	XORL        R8, R8
	XORL        R9, R9
	XORL        R10, R10
	VMOVDQU     0(DI), Y0
	VMOVDQU     32(DI), Y1
	VMOVDQU     64(DI), Y2
	VMOVDQU     96(DI), Y3
	MOVL        $0x6992cea2, DX // x^(1024+64-33)
	VMOVQ       DX, X4
	MOVL        $0x0d3b6092, DX // x^(1024-33)
	VPINSRQ     $1, DX, X4, X4
	VINSERTI128 $1, X4, Y4, Y4
	MOVL        $32, CX

row:
	ADDQ $128, DI
	LANES(0)
	FOLD(0, Y0)
	LANES(8)
	FOLD(32, Y1)
	LANES(16)
	FOLD(64, Y2)
	LANES(24)
	FOLD(96, Y3)
	LANES(32)
	ADDQ $40, SI
	DECL CX
	JNZ  row

	MOVL  sum+0(FP), AX
	NOTL  AX
	VPXOR X6, X6, X6
	MOVE(AX, $0xd33a036c)  // x^(8×8064-33)
	MOVE(R8, $0x080a2325)  // x^(8×6784-33)
	MOVE(R9, $0xb0a3f16d)  // x^(8×5504-33)
	MOVE(R10, $0x195bc82d) // x^(8×4224-33)
	VMOVQ X6, DX

	// With those in its last word, the last row has the sum of the whole.
	VMOVDQU Y0, 0(SP)
	VMOVDQU Y1, 32(SP)
	VMOVDQU Y2, 64(SP)
	VMOVDQU Y3, 96(SP)
	VZEROUPPER
	XORQ    DX, 120(SP)
	XORL    AX, AX

word:
	CRC32Q (SP)(CX*8), AX
	INCL   CX
	CMPL   CX, $16
	JNE    word
	NOTL   AX
	MOVL   AX, ret+16(FP)
	RET

// func hasVPCLMULQDQ() bool
TEXT ·hasVPCLMULQDQ(SB), NOSPLIT, $0-1
	MOVL  $7, AX
	XORL  CX, CX
	CPUID
	BTL   $10, CX
	SETCS ret+0(FP)
	RET
