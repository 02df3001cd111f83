package sql

import (
	"context"
	"fmt"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"

	"leat/internal/testenv"
)

func startPostgres(t *testing.T) *testenv.Postgres {
	return testenv.StartPostgres(t, "timezone=UTC", "jit=off", "synchronous_commit=off", "log_min_messages=fatal")
}

// reference is a session of Postgres.
type reference struct {
	t         *testing.T
	conn      *pgconn.PgConn
	typeNames map[uint32]string
}

func connect(t *testing.T, server *testenv.Postgres) *reference {
	conn, err := pgconn.Connect(context.Background(), server.Address)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = conn.Close(context.Background()) })
	return &reference{t, conn, map[uint32]string{19: "text", 25: "text"}} // Leat has text in place of the type name
}

// run runs statements, and returns the answer of the last one.
func (r *reference) run(script string) (a answer, err error) {
	var types []uint32
	results := r.conn.Exec(context.Background(), script)
	for results.NextResult() {
		a, types = answer{}, nil
		result := results.ResultReader()
		for _, field := range result.FieldDescriptions() {
			a.names, types = append(a.names, field.Name), append(types, field.DataTypeOID)
		}
		for result.NextRow() {
			row := make([]string, len(types))
			for i, value := range result.Values() {
				row[i] = string(value)
				if value == nil {
					row[i] = null
				}
			}
			a.rows = append(a.rows, row)
		}
	}
	err = results.Close()
	if r.conn.IsClosed() {
		r.t.Fatalf("Postgres: %.2000s: %v", script, err)
	}
	if err != nil {
		return answer{}, err
	}
	for _, oid := range types {
		if r.typeNames[oid] == "" {
			r.typeNames[oid] = r.must(fmt.Sprintf("SELECT format_type(%d, NULL)", oid)).rows[0][0]
		}
		a.types = append(a.types, r.typeNames[oid])
	}
	return a, nil
}

func (r *reference) must(script string) answer {
	r.t.Helper()
	a, err := r.run(script)
	if err != nil {
		r.t.Fatalf("Postgres: %.2000s: %v", script, err)
	}
	return a
}
