package avrocodec

import "math"

// validatorCompiler compiles the validators of a decoder.
type validatorCompiler struct {
	spent    int // see maxChecks
	compiled int // validators

	// These describe the current validator.
	checks validator
	values int // see minChecked
}

// compile returns the validator for the values of some fields. It returns nil if they have a type that only programs
// support, or if a program is as quick. The plans must not be recursive.
func (c *validatorCompiler) compile(fields []planField) validator {
	c.checks, c.values = nil, 0
	if !c.fields(fields, 0) || c.values < minChecked {
		return nil
	}
	c.compiled++
	return c.checks
}

func (c *validatorCompiler) fields(fields []planField, level uint8) bool {
	for i := range fields {
		if !fields[i].absent && !c.value(fields[i].p, level) {
			return false
		}
	}
	return true
}

// value emits the checks for a value of p inside of level arrays and maps. It returns false if that is not possible.
func (c *validatorCompiler) value(p *plan, level uint8) bool {
	if c.spent++; c.spent > maxChecks || p.constant > math.MaxInt32 || p.as == toText {
		return false
	}
	c.values++
	switch {
	case p.constant == 0:
	case p.constant == 8:
		c.emit(check{op: checkDouble, n: 8})
	case p.constant > 0:
		c.emit(check{op: checkFixed, n: int32(p.constant)})
	case p.wire == wireString:
		c.emit(check{op: checkText})
	case p.wire == wireRecord:
		return c.fields(p.fields, level)
	case p.wire == wireArray, p.wire == wireMap:
		return c.loop(p, level)
	case p.wire == wireUnion:
		return c.union(p, level)
	default:
		return c.scalar(p)
	}
	return true
}

func (c *validatorCompiler) scalar(p *plan) bool {
	switch {
	case p.wire == wireBool:
		c.emit(check{op: checkBool})
	case p.wire == wireInt:
		c.emit(check{op: checkNumber, n: maxIntBytes})
	case p.wire == wireLong:
		c.emit(check{op: checkNumber, n: maxLongBytes})
	case p.wire == wireBytes && p.as == toDecimal:
		c.emit(check{op: checkBytes, n: maxDecimalBytes})
	case p.wire == wireBytes:
		c.emit(check{op: checkBytes, n: math.MaxInt32})
	case p.wire == wireEnum && !p.refusesSymbol():
		c.emit(check{op: checkEnum, n: int32(len(p.symbols))})
	default:
		return false
	}
	return true
}

// emit returns the index of the check.
func (c *validatorCompiler) emit(next check) int {
	c.checks = append(c.checks, next)
	return len(c.checks) - 1
}

// label returns the index of the next check, for a jump that leads there.
func (c *validatorCompiler) label() int32 { return int32(len(c.checks)) }

// loop refuses items with idle values, because a validator does not count them. So each item has at least one byte.
func (c *validatorCompiler) loop(p *plan, level uint8) bool {
	if level == maxLevels || p.items.idle > 0 {
		return false
	}
	c.values += minChecked
	block := c.emit(check{op: checkBlock, level: level})
	item := c.label()
	if p.wire == wireMap {
		c.emit(check{op: checkText})
	}
	if !c.value(p.items, level+1) {
		return false
	}
	c.emit(check{op: checkNextItem, level: level, n: item})
	c.checks[block].n = c.label()
	return true
}

func (c *validatorCompiler) union(p *plan, level uint8) bool {
	if null, is := p.nullBranch(); is {
		at := c.emit(check{op: checkNullable, null: 2 * null})
		ok := c.value(p.branches[1-null], level)
		c.checks[at].n = c.label()
		return ok
	}
	table := c.emit(check{op: checkUnion, n: int32(len(p.branches))}) + 1
	for range p.branches {
		c.emit(check{op: checkJump})
	}
	var exits []int
	for k, branch := range p.branches {
		c.checks[table+k].n = c.label()
		if !c.value(branch, level) {
			return false
		}
		exits = append(exits, c.emit(check{op: checkJump}))
	}
	for _, exit := range exits {
		c.checks[exit].n = c.label()
	}
	return true
}
