package parquetfile

import (
	"bytes"
	"encoding/base64"
	"encoding/binary"
	"math"
	"slices"
	"testing"

	"github.com/parquet-go/parquet-go"
	"github.com/parquet-go/parquet-go/deprecated"
)

// fileWith returns a file with one row, whose column v has a value.
func fileWith(t *testing.T, column parquet.Node, v any, options ...parquet.WriterOption) []byte {
	t.Helper()
	var file bytes.Buffer
	w := parquet.NewGenericWriter[any](&file, append(options, parquet.NewSchema("row", parquet.Group{"v": column}))...)
	if _, err := w.WriteRows([]parquet.Row{{parquet.ValueOf(v).Level(0, 0, 0)}}); err != nil {
		t.Fatal(err)
	}
	if err := w.Close(); err != nil {
		t.Fatal(err)
	}
	return file.Bytes()
}

type intervalType struct{ parquet.Type }

func (intervalType) ConvertedType() *deprecated.ConvertedType { return new(deprecated.Interval) }

func TestExtremeTimes(t *testing.T) {
	t.Parallel()
	ms, us, ns := parquet.Millisecond, parquet.Microsecond, parquet.Nanosecond
	span := parquet.Leaf(intervalType{parquet.FixedLenByteArrayType(12)})
	spanOf := func(parts ...int32) (b [12]byte) {
		_, _ = binary.Encode(b[:], binary.LittleEndian, parts)
		return b
	}
	for _, c := range []struct {
		column parquet.Node
		value  any
		want   string
	}{
		{parquet.Date(), int32(math.MaxInt32), "infinity"},
		{parquet.Date(), int32(-math.MaxInt32), "-infinity"},
		{parquet.Date(), int32(math.MinInt32), "-infinity"},
		{parquet.Date(), int32(2932896), "9999-12-31"},
		{parquet.Timestamp(ms), int64(math.MaxInt64), "infinity"},
		{parquet.Timestamp(ms), int64(-9223372036832400000), "-infinity"},
		{parquet.TimestampAdjusted(us, false), int64(math.MaxInt64), "infinity"},
		{parquet.Timestamp(us), int64(-math.MaxInt64), "-infinity"},
		{parquet.Timestamp(ns), int64(math.MaxInt64), "infinity"},
		{parquet.Timestamp(ns), int64(math.MinInt64), "-infinity"},
		{parquet.Timestamp(ns), int64(math.MaxInt64 - 1), "2262-04-11T23:47:16.854775806Z"},
		{parquet.Time(ms), int32(dayMs), "24:00:00.000"},
		{parquet.Time(us), int64(dayMs * 1000), "24:00:00.000000"},
		{parquet.Time(ns), int64(dayMs*1e6 - 1), "23:59:59.999999999"},
		{parquet.Time(us), int64(-1_500_000), "-00:00:01.500000"},
		{span, spanOf(math.MaxInt32, math.MaxInt32, -1), "infinity"},
		{span, spanOf(math.MinInt32, math.MinInt32, 0), "-infinity"},
		{span, spanOf(14, -1, 1500), "P14M-1DT1.500S"},
	} {
		rows, err := read(fileWith(t, c.column, c.value))
		if want := `{"v":"` + c.want + `"}`; err != nil || !slices.Equal(rows, []string{want}) {
			t.Errorf("%v of %v is read as %v, want %s: %v", c.value, c.column.Type(), rows, want, err)
		}
	}
}

func TestDurationsOfArrow(t *testing.T) {
	t.Parallel()
	// pyarrow has written this for the columns id, s, ms, ns and l, which is a list.
	const schema = "/////1gBAAAQAAAAAAAKAAwABgAFAAgACgAAAAABBAAMAAAACAAIAAAABAAIAAAABAAAAAUAAAD0AAAAtAAAAIgAAABcAAAABAAAADD/" +
		"//8AAAEMFAAAABgAAAAEAAAAAQAAABAAAAABAAAAbAAAAIj///9Y////AAABEhAAAAAYAAAABAAAAAAAAAAEAAAAaXRlbQAAAACK////AAACAIT/" +
		"//8AAAESEAAAABQAAAAEAAAAAAAAAAIAAABucwAAsv///wAAAwCs////AAABEhAAAAAYAAAABAAAAAAAAAACAAAAbXMAAAQABAAEAAAA1P///wAA" +
		"ARIQAAAAGAAAAAQAAAAAAAAAAQAAAHMABgAIAAYABgAAAAAAAAAQABQACAAGAAcADAAAABAAEAAAAAAAAQIQAAAAHAAAAAQAAAAAAAAAAgAAAGlk" +
		"AAAIAAwACAAHAAgAAAAAAAABQAAAAA=="
	file := fileWith(t, parquet.Int(64), int64(1), parquet.KeyValueMetadata(arrowSchemaKey, schema))
	r, err := NewReader(bytes.NewReader(file), int64(len(file)))
	if err != nil {
		t.Fatal(err)
	}
	const are = " has durations, which are read as numbers of "
	if want := []string{`column "s"` + are + "seconds", `column "ms"` + are + "milliseconds",
		`column "ns"` + are + "nanoseconds", `column "l"` + are + "microseconds"}; !slices.Equal(r.Notes(), want) {
		t.Errorf("the notes are %q", r.Notes())
	}
	message, _ := base64.StdEncoding.DecodeString(schema)
	for i := range message { // a panic would make the file count as damaged
		for _, b := range []byte{0, 0x7F, 0xFF} {
			changed := slices.Clone(message)
			changed[i] = b
			durationNotes(base64.StdEncoding.EncodeToString(changed))
		}
	}
}
