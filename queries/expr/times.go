package expr

import (
	"cmp"
	"fmt"
	"math/bits"
	"regexp"
	"slices"
	"time"

	"leat/codecs"
	"leat/codecs/temporal"
	"leat/dataflow"
)

// The columns of a source's table have declared types. An operation on its dates, times, timestamps and intervals is
// chosen by these types when it is parsed. Most operations then get conversions around their operands, and stay the
// same themselves. For example, a < b of two intervals compares their ranks. timearith.go has the arithmetic.
//
// The times of Parquet files are compared and added in the same way. But they have a notation of their own, with the
// digits of their unit, and they keep it unless they are computed or meet a time of a table. Their intervals count as
// those of a table.
//
// If an operand has no declared type, the operation is found for each row, see changes.go.

// operand is an expression with what is known of it as a time.
type operand struct {
	*Expr
	logical codecs.Logical // NoLogical if it is not a time
	table   *time.Location // the zone of the table or Parquet file that it reads; nil if it reads none
	text    bool           // it may be text
	number  bool           // it may be a number

	fractions uint16 // see codecs.Type.Fractions
}

// asOperand describes e.
func (e *Expr) asOperand() operand {
	x := operand{Expr: e, text: e.kinds&KindText != 0, number: e.kinds&KindNumber != 0}
	e.visit(func(part *Expr) { x.table = cmp.Or(x.table, part.zone) })
	if !e.mayHaveTimes() {
		return x
	}
	if t := e.declaredType(); temporal.Is(t.Logical) {
		x.logical, x.text, x.number = t.Logical, t.Kinds.Has(codecs.String), t.Kinds&codecs.AnyInt != 0
		x.fractions = t.Fractions
	}
	return x
}

// mayHaveTimes is a quick test whether e reads a time with a declared type.
func (e *Expr) mayHaveTimes() (may bool) {
	e.visit(func(part *Expr) {
		may = may || part.declared && (temporal.Is(part.of.Logical) || part.of.IsFineTime() || part.of.Items != nil ||
			part.of.Fields != nil)
	})
	return may
}

func operandsOf(list ...*Expr) (operands []operand) {
	for _, e := range list {
		operands = append(operands, e.asOperand())
	}
	return operands
}

// ofTable reports whether x is a time in text from a table. The results of date() and rfc3339() are not: they are texts
// like any other, unless they meet such a time. Their kinds show that they cannot be used as numbers.
func (x operand) ofTable() bool {
	return x.logical != codecs.NoLogical && x.table != nil && x.text && !x.ofFile() &&
		(!x.hasDate() || x.kinds&KindNumber != 0)
}

// ofFile reports whether x is a date, a timestamp or a time of day from a Parquet file.
func (x operand) ofFile() bool { return x.fractions != 0 }

// hasSeveralUnits reports whether x is a time from Parquet files whose equal values may have different digits.
func (x operand) hasSeveralUnits() bool { return bits.OnesCount16(x.fractions) > 1 }

func (x operand) time() temporal.Type { return temporal.Type{Logical: x.logical, Zone: x.table} }

func (x operand) hasDate() bool { return temporal.HasDate(x.logical) }

func (x operand) isInterval() bool { return x.logical == codecs.LogicalInterval }

// isNumber reports whether x is always a number, or null.
func (x operand) isNumber() bool { return x.number && !x.text }

func (x operand) isTextLiteral() bool { return x.op == opLiteral && x.value.Kind == codecs.String }

// commonType returns the type to which operands are converted where they meet. ok is false if none is a time from a
// table or a file, or if one of them cannot be converted. Operands that are neither times nor literals are ignored.
func commonType(operands []operand) (t temporal.Type, ok bool) {
	at := slices.IndexFunc(operands, func(x operand) bool { return x.ofTable() || x.ofFile() })
	if at < 0 {
		return t, false
	}
	t = operands[at].time()
	t.Nanos = slices.ContainsFunc(operands, operand.ofFile)
	for _, x := range operands {
		switch {
		case x.hasDate() && !x.text: // milliseconds, which no zone changes
			t.Logical = temporal.Common(t.Logical, codecs.LogicalLocalTimestamp)
		case x.logical != codecs.NoLogical:
			t.Logical = temporal.Common(t.Logical, x.logical)
		case x.isTextLiteral() && t.Logical != codecs.NoLogical:
			if _, ok := t.Read(x.value); !ok {
				return t, false
			}
			if p, _ := temporal.Parse(x.value.Str); temporal.HasDate(t.Logical) && p.Form == temporal.Instant {
				t.Logical = codecs.LogicalTimestamp
			} else if t.Logical == codecs.LogicalDate && p.Form == temporal.Local && p.Infinite == 0 {
				t.Logical = codecs.LogicalLocalTimestamp
			}
		}
	}
	return t, t.Logical != codecs.NoLogical
}

// hasType reports whether x is a time, or a literal that commonType has accepted.
func (x operand) hasType() bool {
	return x.logical != codecs.NoLogical || x.isTextLiteral() || x.isNullLiteral()
}

// comparedType is commonType for operands that are compared. A date or timestamp of a table is compared with a number
// or with a value of an unknown type as changes.go says.
func comparedType(operands []operand) (t temporal.Type, ok bool) {
	t, ok = commonType(operands)
	return t, ok && !slices.ContainsFunc(operands, func(x operand) bool {
		if temporal.HasDate(t.Logical) {
			return !x.hasType() || x.isNumber() && !t.Nanos && !x.isFine()
		}
		return !x.hasType() && !x.text && (!x.number || t.Logical != codecs.LogicalInterval)
	})
}

// converted returns the expression for the values of e after a conversion, which must not change null.
func (e *Expr) converted(convert func(codecs.Value) codecs.Value, kinds Kinds) *Expr {
	return &Expr{op: opConvert, args: []*Expr{e}, convert: convert, kinds: kinds | e.kinds&KindNull}
}

// compileConversion compiles opConvert.
func compileConversion(e *Expr) valueFunc {
	x, convert := compileValue(e.args[0]), e.convert
	if e.args[0].op == opLiteral {
		return compileValue(literal(convert(e.args[0].value)))
	}
	return func(b *dataflow.Batch, row int) (codecs.Value, error) {
		v, err := x(b, row)
		if err != nil {
			return v, err
		}
		return convert(v), nil
	}
}

// typed declares that the values of e, which is not shared yet, are times in text.
func (e *Expr) typed(t temporal.Type) *Expr {
	e.of = &codecs.Type{Kinds: (KindText | e.kinds&KindNull).Set(), Logical: t.Logical}
	e.kinds, e.declared, e.zone = KindText|e.kinds&KindNull, true, t.Zone
	if temporal.HasDate(t.Logical) {
		e.kinds, e.changes = e.kinds|KindInt, ChangesOfTables(t.Zone)
	}
	return e
}

// cast returns x in the notation of a type.
func (x operand) cast(t temporal.Type) *Expr {
	if x.isNullLiteral() || x.logical == t.Logical && !x.number {
		return x.Expr
	}
	return x.Cast(t)
}

// ranked returns x for a comparison as a value of a type.
func (x operand) ranked(t temporal.Type) *Expr {
	kinds := KindText
	if !x.hasType() && !x.isNumber() {
		kinds |= x.kinds
	}
	if t.Nanos || x.ofFile() || t.Logical == codecs.LogicalInterval ||
		x.logical == t.Logical && x.ofTable() && !x.hasDate() {
		return x.converted(t.Rank, kinds)
	}
	return x.converted(func(v codecs.Value) codecs.Value { return t.Rank(t.Cast(v)) }, kinds)
}

// inNotationOfFile saves converting each value where a date or timestamp of a file is compared with a literal. If it
// can, it rewrites the literal among two operands as the file would write it, and returns t without Nanos.
func inNotationOfFile(t temporal.Type, operands []operand) temporal.Type {
	for i, x := range operands {
		other := &operands[1-i]
		if !x.ofFile() || x.hasSeveralUnits() || x.logical != t.Logical || !other.isTextLiteral() {
			continue
		}
		if text, ok := t.InFile(other.value, bits.TrailingZeros16(x.fractions)); ok {
			other.Expr = other.converted(func(codecs.Value) codecs.Value { return text }, KindText)
			other.fractions, t.Nanos = x.fractions, false
			break
		}
	}
	return t
}

// bindTimes adapts a new operation to the times among its operands. It returns the finished expression if it replaces
// the operation, and otherwise nil.
func (e *Expr) bindTimes() *Expr {
	if !e.mayHaveTimes() {
		return nil
	}
	name := ""
	if e.call != nil {
		name = e.call.Name
	}
	switch {
	case e.op >= opEq && e.op <= opGe:
		e.bindComparison()
	case e.op == opIn:
		e.bindList()
	case e.op == opWithin:
		e.bindWithin()
	case e.op == opIf:
		castAlike(e.args[1:])
	case e.op == opCoalesce, e.op == opTry:
		castAlike(e.args)
	case e.op >= opAdd && e.op <= opDiv, e.op == opNeg:
		return e.bindArithmetic()
	case name == "min", name == "max":
		return e.bindExtreme()
	case name == "epoch_ms":
		e.args[0] = e.args[0].asOperand().milliseconds().asOperand().sinceMidnight()
	case (name == "hour" || name == "minute" || name == "second") && len(e.args) == 1:
		e.args[0] = e.args[0].asOperand().sinceMidnight()
	case name == "sort", name == "sortBy":
		e.body = e.body.Rank()
	case name == "uniq":
		e.body = e.body.Key()
	case name == "sum":
		return e.bindSumOfElements()
	}
	return nil
}

func (e *Expr) bindComparison() {
	operands := operandsOf(e.args...)
	if e.bindFineComparison(operands) {
		return
	}
	if t, ok := comparedType(operands); ok && !slices.ContainsFunc(e.args, (*Expr).isNullLiteral) {
		t = inNotationOfFile(t, operands)
		e.args[0], e.args[1] = operands[0].ranked(t), operands[1].ranked(t)
		e.warnOfZone(t, operands...)
		return
	}
	for i, x := range operands {
		switch other := operands[1-i]; {
		case x.ofTable() && other.isTextLiteral() && x.hasDate() && yearOrMonth.MatchString(other.value.Str):
			if op := [2]opcode{e.op, mirrored(e.op)}[i]; op == opGe || op == opLt {
				e.warnings = append(e.warnings, other.String()+" is not "+x.example()+", so the texts are compared")
			} else {
				e.mistakes = append(e.mistakes, fmt.Sprintf("%s is less than each of its days: write string(%s) startsWith "+
					"%[1]s, or compare with %[3]s", other.Expr, x.Expr, x.example()))
			}
		case x.ofTable() && other.isTextLiteral() && other.value.Str != "":
			e.mistakes = append(e.mistakes,
				fmt.Sprintf("%s is not %s; to compare texts, write string(%s)", other.Expr, x.example(), x.Expr))
		case x.subtractsTimes() && other.isIntervalLiteral():
			e.args[1-i] = other.counted(intervals.Milliseconds)
		case x.subtractsDates() && other.op == opLiteral && other.mayCountDays():
			e.mistakes = append(e.mistakes, fmt.Sprintf(`the difference of two dates is in milliseconds, not days: `+
				`compare it with %s, or with "%s ms"`, inDays(other.Expr), other.Expr))
		}
	}
}

// yearOrMonth matches the beginning of a date, which sorts before all of its days.
var yearOrMonth = regexp.MustCompile(`^\d{4}(-\d\d)?$`)

// example shows in a message how a literal with the type of x is written.
func (x operand) example() string {
	switch {
	case x.isInterval():
		return anInterval
	case x.hasDate():
		return `a time like "2026-03-05", "2026-03-05 21:30" or "2026-03-05T21:30:00+01:00"`
	}
	return `a time of day like "21:30"`
}

// bindList makes x in [a, b] compare the keys of times. The values of the list that are not times stay as they are.
func (e *Expr) bindList() {
	x := e.args[0].asOperand()
	if e.bindFineList(x) {
		return
	}
	t, ok := comparedType([]operand{x})
	for i := 0; ok && i < len(e.list); i++ {
		wider, fits := comparedType([]operand{x, literal(e.list[i]).asOperand()})
		if fits {
			t.Logical = temporal.Common(t.Logical, wider.Logical)
		}
		ok = fits || !e.list[i].IsNumber()
	}
	if ok {
		e.args[0], e.convert = x.converted(t.Key, KindText|e.listKinds()), t.Key
	}
}

// bindWithin makes x in array compare the keys of times.
func (e *Expr) bindWithin() {
	x, array := e.args[0].asOperand(), e.args[1].asOperand()
	if array.table == nil && !x.ofTable() && !x.ofFile() {
		return
	}
	element := &Expr{op: opField, kinds: KindAny, zone: cmp.Or(array.table, x.table), declared: true}
	element.of = cmp.Or(array.declaredType().Items, codecs.UnknownType())
	if t, ok := comparedType([]operand{x, element.asOperand()}); ok {
		e.args[0], e.convert = x.converted(t.Key, KindText), t.Key
	}
}

// castAlike converts the alternatives of an expression to their common type, if all of them are times.
func castAlike(alternatives []*Expr) {
	operands := operandsOf(alternatives...)
	t, ok := commonType(operands)
	ok = ok && slices.ContainsFunc(operands, operand.ofTable)
	if ok && !slices.ContainsFunc(operands, func(x operand) bool { return !x.hasType() || x.isNumber() }) {
		for i, x := range operands {
			alternatives[i] = x.cast(t)
		}
	}
}

// bindExtreme binds min(a, b) and max(a, b).
func (e *Expr) bindExtreme() *Expr {
	operands := operandsOf(e.args...)
	t, ok := comparedType(operands)
	if !ok || slices.ContainsFunc(operands, func(x operand) bool { return !x.hasType() && !x.isNumber() }) ||
		!slices.ContainsFunc(operands, operand.ofTable) {
		return nil
	}
	e.kinds = KindText
	for i, x := range operands {
		e.args[i], e.kinds = x.cast(t).converted(t.Sortable, KindText), e.kinds|x.kinds&KindNull
	}
	return e.converted(temporal.Restore, KindText).typed(t)
}

// Key returns the expression by which rows are grouped in place of e, so that equal values have the same key. It is e
// itself if its equal values are identical anyway. e may be nil.
func (e *Expr) Key() *Expr {
	if e == nil {
		return nil
	}
	switch x := e.asOperand(); {
	case x.ofTable() && (x.isInterval() || x.number):
		return e.converted(x.time().Key, KindText).typed(x.time())
	case x.isFine():
		return e.withFraction()
	case e.IsCaseless():
		return e.converted(CaselessKey, e.kinds)
	case x.hasSeveralUnits():
		digits, finest := bits.Len16(x.fractions)-1, *e.Type()
		key := e.converted(func(v codecs.Value) codecs.Value { return temporal.WithDigits(v, digits) }, e.kinds)
		finest.Fractions = 1 << digits
		key.of, key.declared = &finest, true
		return key
	}
	return e
}

// TableKey is like Key for the key of a table. It leaves a time that HasMicroseconds to the caller, because later steps
// match the changes of a row by its columns, and so need the fraction too. The case of a citext counts: a change of it
// is a deletion and an insertion, which may come in either order.
func (e *Expr) TableKey() *Expr {
	if e != nil && (e.isFine() || e.IsCaseless()) {
		return e
	}
	return e.Key()
}

// Rank is like Key, for rows that are sorted. The values of the result mean nothing but their order.
func (e *Expr) Rank() *Expr {
	if e == nil {
		return nil
	}
	switch x := e.asOperand(); {
	case x.ofTable() && x.logical != codecs.LogicalTime:
		return e.converted(x.time().Rank, KindText)
	case x.hasSeveralUnits(), x.isFine(), e.IsCaseless():
		return e.Key()
	}
	return e
}

// JoinKeys returns the expressions that a join compares in place of two others, and reports whether these are times of
// a common type. An expression that needs no conversion is returned itself.
func JoinKeys(sides [2]*Expr) (keys [2]*Expr, areTimes bool) {
	if sides[0].isFine() && sides[1].isFine() {
		return [2]*Expr{sides[0].withFraction(), sides[1].withFraction()}, true
	}
	operands := []operand{sides[0].asSummand(), sides[1].asSummand()}
	t, ok := commonType(operands)
	if !ok || operands[0].logical == codecs.NoLogical || operands[1].logical == codecs.NoLogical {
		return sides, false
	}
	if a, b := operands[0], operands[1]; a.ofFile() && !a.hasSeveralUnits() && a.logical == b.logical &&
		a.fractions == b.fractions {
		return sides, true
	}
	for i, x := range operands {
		isKey := x.logical == t.Logical && !x.number && !x.isInterval() && (x.ofTable() || t.Logical == codecs.LogicalDate)
		keys[i] = x.Expr
		if !isKey {
			keys[i] = x.converted(t.Key, KindText).typed(t)
		}
	}
	return keys, true
}

// Cast returns e, which is a time in text, in the notation of another type.
func (e *Expr) Cast(t temporal.Type) *Expr { return e.converted(t.Cast, KindText).typed(t) }
