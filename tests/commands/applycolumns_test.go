package commands

import (
	"strings"
	"testing"
)

func TestApplyWarnsOfRemovedColumns(t *testing.T) {
	t.Parallel()
	d := newDeployment(t)
	d.want(0, "", "sql", `CREATE TABLE goals (id int PRIMARY KEY, owner text, twice int GENERATED ALWAYS AS (2 * id));
		CREATE TABLE log ("Owner" text); CREATE TABLE empty (owner text); CREATE TABLE lines (line text) WITH (format = 'text');
		INSERT INTO goals VALUES (1, 'Ada'); INSERT INTO log VALUES ('Ada'); INSERT INTO lines VALUES ('Ada')`)
	for table, warning := range map[string]string{
		`goals (id int PRIMARY KEY, manager text)`:                         "UPDATE goals SET manager = owner",
		`goals (id int PRIMARY KEY, "Owner" text)`:                         `"owner" can no longer be read`,
		`goals (id int PRIMARY KEY)`:                                       `"owner" can no longer be read, and the next UPDATE`,
		`goals (id int PRIMARY KEY, owner text GENERATED ALWAYS AS ('x'))`: `"owner" can no longer be read`,
		`log (manager text)`:                                               `coalesce(manager, "Owner")`,
		`log (owner text)`:                                                 "",
		`goals (owner text, id int PRIMARY KEY, more int)`:                 "",
		`empty (manager text)`:                                             "",
		`lines (entry text) WITH (format = 'text')`:                        "",
	} {
		d.write("t.sql", "CREATE TABLE "+table)
		got := leat(t, "", d.environment, "diff", d.dir)
		if got.exit != 4 || !strings.Contains(got.err, warning) || warning == "" && got.err != "" {
			t.Errorf("%s: exit code %d and %q, want %q", table, got.exit, got.err, warning)
		}
	}

	// The advice still works after the mistake has been applied.
	const renamed = "CREATE TABLE goals (id int PRIMARY KEY, manager text); CREATE TABLE log (owner text)"
	d.write("t.sql", renamed)
	d.want(0, "declare both names", "apply", "DIR")
	d.write("t.sql", strings.Replace(renamed, "manager", "owner text, manager", 1))
	d.want(0, "applied 1", "apply", "DIR")
	d.want(0, "UPDATE 1", "sql", "UPDATE goals SET manager = owner")
	d.write("t.sql", renamed)
	d.want(0, "applied 1", "apply", "DIR")
	d.want(0, "1,Ada,Ada", "sql", "-o", "csv", "SELECT * FROM goals, log")
}
