package postgres

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5/pgconn"
)

// Error codes of Postgres.
const (
	notNullViolation      = "23502"
	foreignKeyViolation   = "23503"
	uniqueViolation       = "23505"
	exclusionViolation    = "23P01"
	readOnlyTransaction   = "25006"
	invalidSchemaName     = "3F000"
	insufficientPrivilege = "42501"
	lockNotAvailable      = "55P03"
	queryCanceled         = "57014"
)

// conditionClasses are the classes of error codes that do not depend on the row: the connection, the transaction, the
// statement and its privileges, resources, locks and the server. The other classes are about values and constraints,
// or were made up by the author of a trigger.
const conditionClasses = "03 08 09 0A 0B 0F 0L 0P 0Z 24 25 26 28 2B 2D 34 38 39 3B 3D 3F 40 42 53 55 57 58 72 F0 HV XX"

const readOnlyRemedy = "the sink continues when its address leads to a primary; an address may list several hosts"

// pgError returns the error that Postgres has sent, or one without a code.
func pgError(err error) *pgconn.PgError {
	if e, ok := errors.AsType[*pgconn.PgError](err); ok && len(e.Code) == 5 {
		return e
	}
	return &pgconn.PgError{}
}

// sqlState returns the code of an error that Postgres has sent, otherwise "".
func sqlState(err error) string { return pgError(err).Code }

// inClass reports whether Postgres has sent an error of one of the classes, which are separated by spaces.
func inClass(err error, classes string) bool {
	code := sqlState(err)
	return code != "" && strings.Contains(classes, code[:2])
}

// isConflict reports whether a row has a value that only one row may have.
func isConflict(err error) bool {
	return sqlState(err) == uniqueViolation || sqlState(err) == exclusionViolation
}

// dependsOnRow reports whether Postgres might accept the same statement with other rows.
func dependsOnRow(err error) bool {
	e := pgError(err)
	violatesPolicy := e.Code == insufficientPrivilege && e.Routine == "ExecWithCheckOptions"
	return violatesPolicy || e.Code != "" && !inClass(err, conditionClasses)
}

// refusalOf returns why Postgres refuses a row. It returns an error if the table would refuse every row.
func (l *tableLayout) refusalOf(err error) (reason string, _ error) {
	switch {
	case dependsOnRow(err):
	case sqlState(err) == insufficientPrivilege:
		return "", fmt.Errorf("%w; grant the user of the connection insert on the table, for a key also select, update "+
			"and delete, and usage on its sequences", err)
	default:
		return "", err
	}
	e := pgError(err)
	reason = e.Message
	if e.Detail != "" {
		reason += ": " + e.Detail
	}
	if e.Code != notNullViolation {
		return reason, nil
	}
	for i := range l.shape.Columns {
		c := &l.shape.Columns[i]
		inTable := e.TableName == l.shape.Name || l.shape.Kind == partitionedTable
		named := inTable && e.ColumnName == c.Name || c.Domain != "" && e.DataTypeName == c.Domain
		at := slices.IndexFunc(l.members, func(m *rowMember) bool { return m.column == c })
		switch {
		case !named:
		case at < 0 && !l.open && c.Generated == "" && !l.writesDomain(e.DataTypeName):
			return "", fmt.Errorf(`%w; the rows have no field %q: give the column a default, or add the field to "select"`,
				err, c.Name)
		case at >= 0 && l.members[at].isKey && l.nullKeys && l.shape.primaryKey(l.keyColumns()) != nil:
			return fmt.Sprintf(`the key has null in the column %q: to store such rows, replace the primary key by a `+
				`unique index, and drop "not null" from the column`, c.Name), nil
		}
	}
	return reason, nil
}

func (l *tableLayout) writesDomain(name string) bool {
	return name != "" && slices.ContainsFunc(l.written(), func(m *rowMember) bool { return m.column.Domain == name })
}

// remedy returns the end of the message for an error that makes the sink wait.
func (t *tableWriter) remedy(err error) string {
	switch code := sqlState(err); {
	case code == readOnlyTransaction:
		return "; " + readOnlyRemedy
	case code == lockNotAvailable:
		return "; another session has a lock that the sink needs: see pg_locks"
	case code == queryCanceled:
		return "; even a single row takes too long: look for locks and slow triggers, or raise statement_timeout"
	case code == "" && errors.Is(err, context.DeadlineExceeded):
		return "; the database does not answer, or all connections of this node are in use: see pool_max_conns"
	}
	return ""
}
