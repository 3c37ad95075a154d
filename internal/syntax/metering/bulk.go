package metering

// memory.fill and memory.copy are replaced by helper functions that take (destination, value or
// source, length) as i32. Large operations run in chunks, with a fuel check for each. An
// out-of-bounds operation runs as a single instruction, so that it traps without modifying memory,
// as WebAssembly requires.

// Local variable indices in the helper functions.
const (
	bulkTo = iota
	bulkFrom
	bulkLength
	bulkScratch
)

var (
	memoryFill = []byte{opMisc, miscMemoryFill, 0}
	memoryCopy = []byte{opMisc, miscMemoryCopy, 0, 0}
)

// bulkBody returns the locals and code of the helper that replaces memory.fill or memory.copy.
func (m *module) bulkBody(sub uint32) []byte {
	do := memoryFill
	if sub == miscMemoryCopy {
		do = memoryCopy
	}
	out := []byte{1, 1, i32} // declare the scratch local
	// Run small and out-of-bounds operations as a single instruction.
	out = append(out, opLocalGet, bulkLength, opI32Const)
	out = appendI32(out, piece)
	out = append(out, opI32LeU)
	out = appendBeyond(out, bulkTo)
	out = append(out, opI32Or)
	if sub == miscMemoryCopy {
		out = appendBeyond(out, bulkFrom)
		out = append(out, opI32Or)
	}
	out = append(out, opIf, void)
	out = m.appendPayForLength(out)
	out = append(out, opLocalGet, bulkTo, opLocalGet, bulkFrom, opLocalGet, bulkLength)
	out = append(out, do...)
	out = append(out, opReturn, opEnd)
	if sub == miscMemoryCopy {
		// Copy backwards if the destination is above the source, in case the ranges overlap.
		out = append(out, opLocalGet, bulkTo, opLocalGet, bulkFrom, opI32GtU, opIf, void)
		out = m.appendPieces(out, do, true, true)
		out = append(out, opReturn, opEnd)
	}
	out = m.appendPieces(out, do, sub == miscMemoryCopy, false)
	return append(out, opEnd)
}

// appendBeyond emits code that pushes 1 if the range starting at the address in local is out of
// bounds, and 0 otherwise.
func appendBeyond(out []byte, local byte) []byte {
	out = append(out, opLocalGet, local, opI64ExtendU, opLocalGet, bulkLength, opI64ExtendU, opI64Add)
	return append(out, opMemorySize, 0, opI64ExtendU, opI64Const, 16, opI64Shl, opI64GtU)
}

// appendPayForLength emits a fuel check proportional to the length, capped at the cost of one
// chunk.
func (m *module) appendPayForLength(out []byte) []byte {
	out = append(out, opGlobalGet)
	out = appendU32(out, m.fuel)
	out = append(out, opLocalGet, bulkLength, opI32Const, 4, opI32ShrU, opI32Const)
	out = appendI32(out, piece/16)
	// Select min(length, piece) / 16.
	out = append(out, opLocalGet, bulkLength, opI32Const)
	out = appendI32(out, piece)
	out = append(out, opI32LeU, opSelect)
	return m.appendPaid(out, bulkScratch)
}

// appendPieces emits a loop that processes a large range in chunks, backwards if fromEnd is true.
func (m *module) appendPieces(out, do []byte, source, fromEnd bool) []byte {
	size := func(out []byte) []byte { return appendI32(append(out, opI32Const), piece) }
	step := func(out []byte, local byte) []byte {
		out = size(append(out, opLocalGet, local))
		return append(out, opI32Add, opLocalSet, local)
	}
	less := func(out []byte) []byte {
		out = size(append(out, opLocalGet, bulkLength))
		return append(out, opI32Sub, opLocalSet, bulkLength)
	}
	place := func(out []byte, local byte) []byte {
		out = append(out, opLocalGet, local)
		if fromEnd && (local == bulkTo || source) {
			out = append(out, opLocalGet, bulkLength, opI32Add)
		}
		return out
	}
	out = append(out, opLoop, void)
	out = m.appendPayment(out, bulkScratch, piece/16)
	if fromEnd {
		out = less(out)
	}
	out = place(out, bulkTo)
	out = place(out, bulkFrom)
	out = append(size(out), do...)
	if !fromEnd {
		out = step(out, bulkTo)
		if source {
			out = step(out, bulkFrom)
		}
		out = less(out)
	}
	out = size(append(out, opLocalGet, bulkLength))
	out = append(out, opI32GtU, opBrIf, 0, opEnd)
	// The remainder is at most one chunk.
	out = append(out, opLocalGet, bulkTo, opLocalGet, bulkFrom, opLocalGet, bulkLength)
	return append(out, do...)
}
