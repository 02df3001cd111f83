package postgres

import (
	"bytes"
	"context"
	"io"
	"net"
	"runtime"
	"runtime/debug"
	"slices"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgproto3"
)

// recorded is a connection whose client has sent everything.
type recorded struct {
	net.Conn
	in  io.Reader
	out bytes.Buffer
}

func (r *recorded) Read(p []byte) (int, error) { return r.in.Read(p) }

func (r *recorded) Write(p []byte) (int, error) {
	if r.out.Len() > testBudget {
		return 0, io.ErrClosedPipe
	}
	return r.out.Write(p)
}

// FuzzMessages runs the handlers of all messages under a memory limit. They must not panic, must answer with well-formed
// messages, and must give back all that they have charged.
func FuzzMessages(f *testing.F) {
	const limit = 256 << 20
	defer debug.SetMemoryLimit(debug.SetMemoryLimit(limit))
	n, all := start(f, ""), conversations()
	exchange := func(ctx context.Context, messages []byte) *bytes.Buffer {
		pipe, _ := net.Pipe()
		r := &recorded{Conn: pipe, in: bytes.NewReader(messages)}
		n.serve(ctx, r, func() bool { return true })
		return &r.out
	}
	exchange(f.Context(), slices.Concat(startupMessage(), all[0].messages, all[1].messages))
	for _, c := range all[1:] {
		f.Add(startupMessage(), c.messages, uint16(0), []byte{})
	}
	for oid, value := range map[uint16]string{
		1700: "\x00\x01\x7f\xff\x00\x00\x7f\xff\x00\x01", 1186: "0123456789abcdef", 1184: "\x80\x00\x00\x00\x00\x00\x00\x01",
		1007: "\x00\x00\x00\x01\x00\x00\x00\x00\x00\x00\x00\x17\x7f\xff\xff\xff\x00\x00\x00\x01", 3802: "\x01[[1]]",
	} {
		f.Add(startupMessage("options", "-c timezone=5"), []byte("Q\x7f\xff\xff\xff"), oid, []byte(value))
	}
	f.Add(startupMessage(), encode("P s||EXECUTE s", "EXECUTE s", "X FETCH c", "SELECT * FROM subscribe(v) LIMIT 1"), uint16(0), []byte{})
	defer debug.SetGCPercent(debug.SetGCPercent(100)) // the growth of the process includes its garbage
	f.Fuzz(func(t *testing.T, startup, messages []byte, oid uint16, value []byte) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		parse := must((&pgproto3.Parse{Query: "SELECT $1, $1::text", ParameterOIDs: []uint32{uint32(oid)}}).Encode(nil))
		bind := &pgproto3.Bind{ParameterFormatCodes: []int16{1}, Parameters: [][]byte{value}, ResultFormatCodes: []int16{1}}
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		out := exchange(ctx, slices.Concat(startup, must(bind.Encode(parse)), encode("E |0", "S"), messages))
		runtime.ReadMemStats(&after)
		if after.Sys > before.Sys+limit {
			t.Errorf("the process has grown by %d MiB", (after.Sys-before.Sys)>>20)
		}
		n.checkReleased(t)
		for answers := pgproto3.NewFrontend(bytes.NewReader(bytes.TrimLeft(out.Bytes(), "N")), nil); ; {
			m, err := answers.Receive()
			if err == io.ErrUnexpectedEOF {
				return
			}
			if e, _ := m.(*pgproto3.ErrorResponse); err != nil || e != nil && e.Code == "XX000" {
				t.Fatal(m, err)
			}
		}
	})
}
