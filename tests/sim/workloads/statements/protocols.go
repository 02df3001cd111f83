package statements

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"leat/tests/sim"
)

const (
	// timeout is how long a client waits for a statement, which may have to wait for the lock of a dead node.
	timeout = 2 * sim.RequestTimeout

	stateUnknownOutcome = "40003"
	stateInternalError  = "XX000"
)

// errUnknownOutcome says that a statement may take effect. Any other error says that it has none.
var errUnknownOutcome = errors.New("unknown outcome")

func executeOverHTTP(at *sim.Client, statement string) error {
	at.HTTP.Timeout = timeout
	r := at.Call("POST", "/sql", statement)
	if failure, ok := errors.AsType[*net.OpError](r.Err); ok && failure.Op == "dial" {
		return r.Err
	}
	if r.Err != nil || r.Failure() != nil && bytes.Contains(r.Body, []byte(stateUnknownOutcome)) {
		return fmt.Errorf("%w: %s", errUnknownOutcome, r)
	}
	return r.Failure()
}

// session is a connection with Postgres's protocol. It moves to the next node after an error, and sometimes without.
type session struct {
	cluster *sim.Cluster
	conn    *pgx.Conn
}

func (s *session) execute(at *sim.Client, statement string) error {
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	began := time.Now()
	err := s.connect(ctx, at)
	if err == nil {
		err = s.run(ctx, statement, at.Rand.IntN(2) == 0)
	}
	s.cluster.Debugf("%s: a statement at %s took %s: %v", at.Name, at.Node(), time.Since(began), err)
	if err != nil || at.Rand.IntN(10) == 0 {
		if s.conn != nil {
			_ = s.conn.Close(ctx)
		}
		s.conn = nil
		at.FailOver()
	}
	return err
}

func (s *session) connect(ctx context.Context, at *sim.Client) error {
	if s.conn != nil {
		return nil
	}
	config, err := pgx.ParseConfig("postgres://leat@" + at.Node().Address(sim.SQLPort) + "/leat?sslmode=disable")
	s.cluster.Must(err)
	config.DialFunc, config.ConnectTimeout = at.Host.DialContext, sim.RequestTimeout
	s.conn, err = pgx.ConnectConfig(ctx, config)
	return err
}

// run sends one or more statements as a transaction, with the extended or the simple query protocol.
func (s *session) run(ctx context.Context, statement string, extended bool) (err error) {
	if extended {
		var batch pgconn.Batch
		for one := range strings.SplitSeq(statement, ";") {
			batch.ExecParams(one, nil, nil, nil, nil)
		}
		err = s.conn.PgConn().ExecBatch(ctx, &batch).Close()
	} else {
		_, err = s.conn.Exec(ctx, statement)
	}
	switch refusal, answered := errors.AsType[*pgconn.PgError](err); {
	case err == nil:
	case !answered || refusal.Code == stateUnknownOutcome:
		return fmt.Errorf("%w: %w", errUnknownOutcome, err)
	case refusal.Code == stateInternalError:
		s.cluster.Fatalf("%s: %v", statement, err)
	}
	return err
}
