package server

import (
	"log/slog"

	"leat/api/postgres"
	"leat/cmd/config"
	"leat/internal/memory"
	"leat/queries/adhoc/statements"
)

func (c *Settings) checkSQLPort() error {
	switch {
	case c.SQLPort < 0 || c.SQLPort > 65535:
		return config.Errorf("--sql-port has to be from 0 to 65535, not %d", c.SQLPort)
	case c.SQLPort != 0 && (c.SQLPort == c.Port || c.SQLPort == c.Kafka.Port):
		return config.Errorf("--sql-port %d is also the --port or the --kafka-port", c.SQLPort)
	}
	return nil
}

// newPostgres returns the server for Postgres's protocol. It shares the tokens and budgets of the HTTP server.
func (e *runningNode) newPostgres(c *Settings, executor *statements.Executor, logger *slog.Logger) *postgres.Server {
	tls := c.TLS.server()
	if tls != nil {
		tls.NextProtos = []string{"postgresql"}
	}
	return postgres.New(postgres.Config{
		Executor: executor, Gate: e.server.Gate(), TLS: tls, Logger: logger.With("component", "sql"),
		Seed:   e.node.Forwarding.Admin.ScramSeed,
		Limits: postgres.Limits{MessageBytes: c.Limits.BodyBytes, Drain: drainTime},
		Memory: e.memory.Pool(memory.Statements),
	})
}
