package commands

import (
	"strings"
	"testing"
)

func TestApplyRefusesToRemoveValues(t *testing.T) {
	t.Parallel()
	d := newDeployment(t)
	d.want(0, "", "sql", `CREATE TABLE goals (id int PRIMARY KEY, owner text, twice int GENERATED ALWAYS AS (2 * id));
		CREATE TABLE log ("Owner" text, unused int); CREATE TABLE empty (owner text);
		CREATE TABLE lines (line text) WITH (format = 'text');
		INSERT INTO goals VALUES (1, 'Ada'); INSERT INTO log VALUES ('Ada'); INSERT INTO lines VALUES ('Ada')`)
	const rename, drop = "UPDATE goals SET manager = owner; ALTER TABLE goals DROP COLUMN owner", "run ALTER TABLE goals DROP"
	for table, remedy := range map[string]string{
		`goals (id int PRIMARY KEY, manager text)`:                         rename,
		`goals (id int PRIMARY KEY, "Owner" text)`:                         `"owner" can no longer be read`,
		`goals (id int PRIMARY KEY)`:                                       drop,
		`goals (id int PRIMARY KEY, owner text GENERATED ALWAYS AS ('x'))`: drop,
		`log (manager text, unused int)`:                                   `coalesce(manager, "Owner")`,
		`log (owner text)`:                                                 "",
		`goals (owner text, id int PRIMARY KEY, more int)`:                 "",
		`empty (manager text)`:                                             "",
		`lines (entry text) WITH (format = 'text')`:                        "",
	} {
		d.write("t.sql", "CREATE TABLE "+table)
		if remedy == "" {
			d.want(4, "alter table", "diff", "DIR")
			continue
		}
		d.want(1, remedy, "diff", "DIR")
		d.want(1, remedy, "apply", "DIR")
		d.want(4, "can no longer be read", "diff", "DIR", "--allow-loss")
	}

	const renamed = "CREATE TABLE goals (id int PRIMARY KEY, manager text); CREATE TABLE log (owner text)"
	d.write("t.sql", strings.Replace(renamed, "manager", "owner text, manager", 1))
	d.want(0, "applied 2", "apply", "DIR")
	d.want(0, "UPDATE 1", "sql", rename)
	d.write("t.sql", renamed)
	d.want(0, "", "apply", "DIR")
	d.want(0, "1,Ada,Ada", "sql", "-o", "csv", "SELECT * FROM goals, log")

	d.write("t.sql", "CREATE TABLE goals (id int PRIMARY KEY)")
	d.want(0, "applied 1", "apply", "DIR", "--allow-loss")
}
