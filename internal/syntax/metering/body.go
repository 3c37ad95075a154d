package metering

import (
	"errors"
	"fmt"
)

// body holds the state for rewriting one function body.
type body struct {
	m      *module
	code   []byte // original code, including the final end
	params int
	locals uint32 // declared locals, excluding parameters
	result []byte // block type that matches the function's results

	calls bool
	total int   // fuel cost of all instructions
	loops []int // fuel cost of each loop body, in order
}

// scan is the first pass. It computes fuel costs, detects calls and checks block nesting.
func (b *body) scan() error {
	r := reader{b: b.code}
	type frame struct{ loop, before int }
	frames := make([]frame, 1, 16)
	frames[0].loop = -1
	for !r.done() {
		in := r.next(nil)
		switch in.op {
		case opBlock, opIf:
			frames = append(frames, frame{loop: -1})
		case opLoop:
			frames = append(frames, frame{loop: len(b.loops), before: b.total})
			b.loops = append(b.loops, 0)
		case opEnd:
			f := frames[len(frames)-1]
			if frames = frames[:len(frames)-1]; f.loop >= 0 {
				b.loops[f.loop] = b.total - f.before
			}
			if len(frames) == 0 && !r.done() {
				return errors.New("the function has code after its end")
			}
		case opCall, opCallIndirect:
			b.calls = true
		case opMisc:
			switch in.sub {
			case miscMemoryCopy, miscMemoryFill:
				b.calls = true
			case miscMemoryInit, miscDataDrop:
				b.m.named = true
			}
		}
		if len(frames) > maxNesting {
			return fmt.Errorf("the function has more than %d nested blocks", maxNesting)
		}
		b.total += in.weight(b.m.imports, b.m.data)
	}
	if r.err == nil && len(frames) > 0 {
		return errors.New("the function is missing its end instruction")
	}
	return r.err
}

// maxNesting limits block depth, because the native code compiler uses stack or memory for each
// level.
const maxNesting = 2000

// frame estimates the function's stack frame size in bytes.
func (b *body) frame() int {
	return min(32+8*(b.params+int(b.locals))+b.total, MaxStack/4)
}

// path tracks the most expensive execution path since the last fuel check.
type path struct {
	left int // like run, but raised after calls to force an early check
	run  int // cost of the executed instructions
}

func (p path) longest(q path) path { return path{max(p.left, q.left), max(p.run, q.run)} }

func (p path) plus(weight int) path { return path{p.left + weight, p.run + weight} }

// label is the branch target of an open block: its end, or its start for a loop.
type label struct {
	loop    bool
	arrived path // most expensive path that branches here
	before  path // path at the start of an if, restored for its else
	dead    bool
	isIf    bool
}

// rewrite appends the rewritten code to out.
func (b *body) rewrite(out []byte) ([]byte, error) {
	if b.calls {
		out = b.m.appendPayment(out, b.scratch(), min(b.total, maxPath))
		out = b.appendEnter(out)
		out = append(out, opBlock)
		out = append(out, b.result...)
	} else if b.total > freeLeaf && len(b.loops) == 0 {
		out = b.m.appendPayment(out, b.scratch(), min(b.total, maxPath))
	}
	var (
		r      = reader{b: b.code}
		labels = append(make([]label, 0, 16), label{}) // the function's own label
		p      path
		dead   bool // the current instruction is unreachable
		loop   int
		branch = func(to uint32) {
			if !dead && int(to) < len(labels) {
				if l := &labels[len(labels)-1-int(to)]; !l.loop {
					l.arrived = l.arrived.longest(p)
				}
			}
		}
		called = func() { p.left = max(p.left, maxPath-afterCall) }
	)
	for !r.done() {
		in := r.next(branch)
		weight := in.weight(b.m.imports, b.m.data)
		if p.left+weight > maxPath && !dead && in.op != opElse && in.op != opEnd {
			out = b.m.appendPayment(out, b.scratch(), p.run+weight)
			p = path{}
		}
		p = p.plus(weight)
		raw := b.code[in.start:r.at]
		switch in.op {
		case opBlock, opIf:
			labels = append(labels, label{before: p, dead: dead, isIf: in.op == opIf})
		case opLoop:
			labels = append(labels, label{loop: true})
			out = append(out, raw...)
			out = b.m.appendPayment(out, b.scratch(), 1+min(b.loops[loop], maxPath))
			loop++
			p = path{}
			continue
		case opElse:
			l := &labels[len(labels)-1]
			if !dead {
				l.arrived = l.arrived.longest(p)
			}
			p, dead, l.isIf = l.before, l.dead, false
		case opEnd:
			l := labels[len(labels)-1]
			labels = labels[:len(labels)-1]
			if dead {
				p = path{}
			}
			p = p.longest(l.arrived)
			if l.isIf {
				p = p.longest(l.before)
			}
			dead = false
			if len(labels) == 0 && b.calls {
				out = append(out, opEnd)
				out = b.appendLeave(out)
			}
		case opBr:
			branch(in.index)
			dead = true
		case opBrIf:
			branch(in.index)
		case opBrTable, opUnreachable:
			dead = true
		case opReturn:
			dead = true
			if b.calls {
				out = append(out, opBr)
				out = appendU32(out, uint32(len(labels)-1))
				continue
			}
		case opCall:
			called()
			out = append(out, opCall)
			out = appendU32(out, b.m.function(in.index))
			continue
		case opCallIndirect:
			called()
		case opRefFunc:
			out = append(out, opRefFunc)
			out = appendU32(out, b.m.function(in.index))
			continue
		case opMisc:
			if in.sub == miscMemoryCopy || in.sub == miscMemoryFill {
				called()
				out = append(out, opCall)
				out = appendU32(out, b.m.helper(in.sub))
				continue
			}
		}
		out = append(out, raw...)
	}
	return out, r.err
}

// scratch returns the index of the extra i32 local used by the inserted code.
func (b *body) scratch() uint32 { return uint32(b.params) + b.locals }

// appendEnter emits code that adds the frame to the stack counter and traps, after notifying the
// host, if it exceeds MaxStack.
func (b *body) appendEnter(out []byte) []byte {
	out = append(out, opGlobalGet)
	out = appendU32(out, b.m.stack)
	out = append(out, opI32Const)
	out = appendI32(out, int32(b.frame()))
	out = append(out, opI32Add, opLocalTee)
	out = appendU32(out, b.scratch())
	out = append(out, opGlobalSet)
	out = appendU32(out, b.m.stack)
	out = append(out, opLocalGet)
	out = appendU32(out, b.scratch())
	out = append(out, opI32Const)
	out = appendI32(out, MaxStack)
	out = append(out, opI32GtU, opIf, void, opI32Const, Overflow, opCall)
	out = appendU32(out, b.m.yield)
	return append(out, opDrop, opUnreachable, opEnd)
}

// appendLeave emits code that subtracts the frame from the stack counter.
func (b *body) appendLeave(out []byte) []byte {
	out = append(out, opGlobalGet)
	out = appendU32(out, b.m.stack)
	out = append(out, opI32Const)
	out = appendI32(out, int32(b.frame()))
	out = append(out, opI32Sub, opGlobalSet)
	return appendU32(out, b.m.stack)
}

// appendPayment emits code that deducts amount from the fuel and yields to the host if it runs out.
// scratch is an i32 local.
func (m *module) appendPayment(out []byte, scratch uint32, amount int) []byte {
	out = append(out, opGlobalGet)
	out = appendU32(out, m.fuel)
	out = append(out, opI32Const)
	out = appendI32(out, int32(amount))
	return m.appendPaid(out, scratch)
}

// appendPaid is like appendPayment, but expects the fuel and the amount to be on the operand stack.
func (m *module) appendPaid(out []byte, scratch uint32) []byte {
	out = append(out, opI32Sub, opLocalTee)
	out = appendU32(out, scratch)
	out = append(out, opGlobalSet)
	out = appendU32(out, m.fuel)
	out = append(out, opLocalGet)
	out = appendU32(out, scratch)
	out = append(out, opI32Const, 0, opI32LtS, opIf, void, opI32Const, Exhausted, opCall)
	out = appendU32(out, m.yield)
	out = append(out, opGlobalSet)
	out = appendU32(out, m.fuel)
	return append(out, opEnd)
}
