package expr

import (
	"cmp"
	"fmt"

	"leat/codecs"
	"leat/codecs/temporal"
	"leat/queries/expr/functions"
)

// Kinds is a set of kinds that a value may have.
type Kinds = functions.Kinds

// The kinds that expressions distinguish.
const (
	KindNull    = functions.KindNull
	KindBool    = functions.KindBool
	KindInt     = functions.KindInt
	KindFloat   = functions.KindFloat
	KindDecimal = functions.KindDecimal
	KindText    = functions.KindText
	KindOther   = functions.KindOther
	KindNumber  = functions.KindNumber
	KindAny     = functions.KindAny
)

// KindsOf converts the kinds that a schema declares, or that values have.
func KindsOf(s codecs.KindSet) Kinds {
	var kinds Kinds
	for k := codecs.Missing; k <= codecs.Decimal; k++ {
		if s.Has(k) {
			kinds |= functions.KindOf(k)
		}
	}
	return kinds
}

// FieldKinds returns the kinds as which expressions can use a field of a type. c describes the field, and may be nil. A
// date or timestamp from the table of a source is text, and stands for its milliseconds where a number is needed.
func (c *Changes) FieldKinds(t *codecs.Type) Kinds {
	if c != nil && c.OfTables && temporal.HasDate(t.Logical) {
		return KindsOf(t.Possible()) | KindInt
	}
	return KindsOf(t.Possible())
}

// checkKinds returns the kinds that an operation can evaluate to. It fails if the operation fails
// for every row, or is null for every row and cannot be meant to be.
func checkKinds(e *Expr) (Kinds, error) {
	switch e.op {
	case opNot, opAnd, opOr:
		return checkLogic(e)
	case opEq, opNe, opIsNull, opNotNull, opIn:
		return KindBool, nil
	case opLt, opLe, opGt, opGe:
		return KindBool, checkOrder(e)
	case opContains, opStartsWith, opEndsWith, opMatches:
		for _, a := range e.args {
			if a.kinds.Excludes(KindText) {
				return 0, fmt.Errorf("%s needs strings, not %s", symbols[e.op].text, a.kinds)
			}
		}
		return KindBool, nil
	case opAdd, opSub, opMul, opDiv, opMod, opPow, opNeg:
		return checkArithmetic(e)
	case opIf:
		if e.args[0].kinds.Excludes(KindBool) {
			return 0, fmt.Errorf("the condition of ?: is %s, not a bool", e.args[0].kinds)
		}
		return e.args[1].kinds | e.args[2].kinds, nil
	case opCoalesce:
		a, b := e.args[0].kinds, e.args[1].kinds
		if a&KindNull != 0 {
			return a&^KindNull | b, nil
		}
		return a, nil
	case opTry:
		return e.args[0].kinds | e.args[1].kinds, nil
	case opCall:
		return checkCall(e)
	case opWithin:
		return KindBool, nil
	case opEach:
		return checkEach(e)
	}
	return e.kinds, nil
}

func checkLogic(e *Expr) (Kinds, error) {
	kinds := KindBool
	for _, a := range e.args {
		if a.kinds.Excludes(KindBool) {
			return 0, fmt.Errorf("%s needs bools, not %s", symbols[e.op].text, a.kinds)
		}
		kinds |= a.kinds & KindNull
	}
	return kinds, nil
}

func checkOrder(e *Expr) error {
	a, b := e.args[0], e.args[1]
	for _, x := range e.args {
		if x.isNullLiteral() {
			return fmt.Errorf("%s with nil is never true; == nil and != nil test for null", symbols[e.op].text)
		}
		if x.kinds.Excludes(KindNumber | KindText | KindOther) {
			return fmt.Errorf("%s orders numbers and strings, not %s", symbols[e.op].text, x.kinds)
		}
	}
	for _, class := range []Kinds{KindNumber, KindText, KindOther} {
		if !a.kinds.Excludes(class) && !b.kinds.Excludes(class) {
			return nil
		}
	}
	return fmt.Errorf("%s cannot compare %s with %s%s", symbols[e.op].text, a.kinds, b.kinds,
		cmp.Or(a.numberHint(), b.numberHint()))
}

func checkArithmetic(e *Expr) (Kinds, error) {
	result, null := KindNumber, Kinds(0)
	text := e.op == opAdd // every operand can be a string
	ints := true          // every operand is an int
	decimals := false     // an operand can be a decimal
	always := false       // an operand is always a decimal, unless it is null
	for _, a := range e.args {
		wanted := KindNumber
		if e.op == opAdd {
			wanted |= KindText
		}
		if a.kinds.Excludes(wanted) {
			return 0, fmt.Errorf("%s needs %s, not %s%s", symbols[e.op].text, wanted, a.kinds, a.numberHint())
		}
		null |= a.kinds & KindNull
		text = text && a.kinds&KindText != 0
		ints = ints && a.kinds&(KindFloat|KindDecimal|KindText|KindOther|KindBool) == 0
		decimals = decimals || a.kinds&KindDecimal != 0
		always = always || a.kinds&^KindNull == KindDecimal
	}
	if e.op == opAdd {
		a, b := e.args[0].kinds, e.args[1].kinds
		if a.Excludes(KindText) && b.Excludes(KindNumber) || a.Excludes(KindNumber) && b.Excludes(KindText) {
			return 0, fmt.Errorf("+ cannot add %s and %s%s", a, b, cmp.Or(e.args[0].numberHint(), e.args[1].numberHint()))
		}
		if a.Excludes(KindNumber) || b.Excludes(KindNumber) {
			result = 0
		}
	}
	switch {
	case e.op == opPow:
		result = KindFloat
	case always:
		result &= KindDecimal
	case e.op == opDiv && decimals:
		result = KindFloat | KindDecimal
	case e.op == opDiv:
		result = KindFloat
	case ints:
		result &= KindInt
	case !decimals:
		result &^= KindDecimal
	}
	if text {
		result |= KindText
	}
	return result | null, nil
}

func checkCall(e *Expr) (Kinds, error) {
	args := make([]Kinds, len(e.args))
	for i, a := range e.args {
		args[i] = a.kinds
	}
	kinds, err := e.call.ResultOf(args)
	for i, a := range e.args {
		if takes := e.call.Arg(i).Kinds; err != nil && a.kinds.Excludes(takes) && takes&KindFloat != 0 {
			return 0, fmt.Errorf("%w%s", err, a.numberHint())
		}
	}
	return kinds, err
}

// numberHint returns how to make a number of an operand that is always a string; "" for other operands. What the string
// has is known only for literals and for the functions that write times.
func (e *Expr) numberHint() string {
	switch {
	case e.kinds&^KindNull != KindText:
		return ""
	case e.isIntervalLiteral():
		return `; duration() converts days and shorter units to milliseconds, as in n * duration("1d")`
	case e.op == opLiteral:
		return functions.TextHint(e.value)
	case e.asOperand().isInterval():
		return fmt.Sprintf("; epoch_ms(%s) is the length of the interval in milliseconds", e)
	case e.op == opField:
		return fmt.Sprintf("; epoch_ms(%s) converts a time to milliseconds, and decimal(%[1]s) converts digits to a number",
			e)
	case e.op == opCall && e.call.Name == "rfc3339":
		return fmt.Sprintf("; epoch_ms(%s) is the time in milliseconds", e.args[0])
	case e.op == opCall && e.call.Name == "date":
		return fmt.Sprintf(`; date_trunc("day", %s) is the day in milliseconds`, e.args[0])
	}
	return ""
}
