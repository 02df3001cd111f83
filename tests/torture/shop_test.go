package torture

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
)

// shopTables creates the database of TestMigrations. Every transaction that writes rows also counts itself in clock.
const shopTables = `
CREATE TABLE clock (id int PRIMARY KEY, step int);
CREATE TYPE tier AS ENUM ('basic', 'gold');
CREATE TABLE customers (id int PRIMARY KEY, name varchar(100), city varchar(100), tier tier NOT NULL, note text);
CREATE TABLE orders (id int PRIMARY KEY, customer int NOT NULL, amount int NOT NULL, fee int NOT NULL);
ALTER TABLE orders REPLICA IDENTITY FULL;
CREATE TABLE sales (day int, id int, amount int, PRIMARY KEY (day, id)) PARTITION BY LIST (day);
CREATE TABLE sales0 PARTITION OF sales FOR VALUES IN (0);
CREATE TABLE history (kind int, amount int);
ALTER TABLE history REPLICA IDENTITY FULL;
CREATE TABLE visits (page int);
INSERT INTO clock VALUES (1, 0);
INSERT INTO customers SELECT i, 'name' || i, 'city' || i, 'basic' FROM generate_series(0, 9) i;
INSERT INTO orders SELECT i, i % 10, i, 1 FROM generate_series(0, 19) i;
INSERT INTO sales VALUES (0, 1, 1);
INSERT INTO history VALUES (1, 1), (1, 1);
INSERT INTO visits VALUES (1), (1);`

// shop chooses writes and migrations that fit the present schema of the database.
type shop struct {
	r *rand.Rand
	// names has what renamed tables and columns are called now. Statements write their first names in braces.
	names  map[string]string
	extras []string // the columns that have been added to customers
	days   []int    // those with a partition of sales
	serial int      // makes names and values unique
	// unfinished has the second halves of migrations, by table. No other migration of that table begins meanwhile.
	unfinished map[string]func() migration
}

// migration is a change of the schema.
type migration struct {
	name, sql string
	alone     bool // Postgres does not allow it in a transaction with writes
}

func newShop(r *rand.Rand) *shop {
	return &shop{
		r: r, names: map[string]string{"customers": "customers", "amount": "amount", "city": "city"},
		days:       []int{0},
		unfinished: map[string]func() migration{},
	}
}

// resolve replaces the names in braces by the present ones.
func (s *shop) resolve(sql string) string {
	for first, now := range s.names {
		sql = strings.ReplaceAll(sql, "{"+first+"}", now)
	}
	return sql
}

// writes returns a few statements that change rows.
func (s *shop) writes() (sql string) {
	for range 1 + s.r.IntN(4) {
		sql += s.write() + ";"
	}
	return s.resolve(sql) + "UPDATE clock SET step = step + 1;"
}

func (s *shop) write() string {
	id, n, day := s.r.IntN(20), s.r.IntN(100), s.days[s.r.IntN(len(s.days))]
	tier := fmt.Sprintf("(enum_range(NULL::tier))[cardinality(enum_range(NULL::tier)) - %d]", n%2)
	all := []string{
		fmt.Sprintf(`INSERT INTO {customers} (id, name, {city}, tier) VALUES (%d, 'name%d', 'city%[1]d', %[3]s)
			ON CONFLICT DO NOTHING; INSERT INTO orders (id, customer, {amount}, fee)
			SELECT coalesce(max(id), 0) + 1, %[1]d, %[2]d, 2 FROM orders`, id, n, tier),
		fmt.Sprintf(`UPDATE {customers} SET tier = %s WHERE id = %d`, tier, id),
		// Postgres stores this note out of line, and leaves it out of later updates.
		fmt.Sprintf(`UPDATE {customers} SET note = (SELECT string_agg(md5(i || '%d'), '') FROM generate_series(1, 100) i)
			WHERE id = %d`, n, id%4),
		fmt.Sprintf(`DELETE FROM {customers} WHERE id = %d; DELETE FROM orders WHERE customer = %[1]d`, id),
		fmt.Sprintf(`UPDATE orders SET {amount} = %d WHERE customer = %d`, n, id),
		fmt.Sprintf(`INSERT INTO sales VALUES (%d, %d, %d) ON CONFLICT (day, id) DO UPDATE SET amount = %[3]d`, day, id, n),
		fmt.Sprintf(`DELETE FROM sales WHERE id = %d`, id),
		fmt.Sprintf(`INSERT INTO history (kind, amount) SELECT %d, %d FROM generate_series(1, 2)`, id%3, n%2),
		fmt.Sprintf(`UPDATE history SET amount = 1 - amount WHERE ctid = (SELECT min(ctid) FROM history WHERE kind = %d)`,
			id%3),
		fmt.Sprintf(`DELETE FROM history WHERE ctid IN (SELECT ctid FROM history WHERE kind = %d LIMIT 2)`, id%3),
		fmt.Sprintf(`INSERT INTO visits VALUES (%d)`, id%3),
	}
	for _, column := range s.extras {
		all = append(all, fmt.Sprintf(`UPDATE {customers} SET %s = %d WHERE id = %d`, column, n, id))
	}
	return all[s.r.IntN(len(all))]
}

// migrate returns the next migration, and changes s as if it had been run.
func (s *shop) migrate() migration {
	tables := []struct {
		name   string
		choose func() migration
	}{
		{"customers", s.migrateColumns}, {"customers", s.migrateColumns}, {"customers", s.migrateCustomers},
		{"customers", s.migrateCustomers}, {"orders", s.migrateOrders}, {"orders", s.migrateOrders},
		{"sales", s.migrateSales}, {"sales", s.migrateSales}, {"history", s.migrateKeyless},
	}
	table := tables[s.r.IntN(len(tables))]
	s.serial++
	if s.unfinished[table.name] != nil {
		return s.finish(table.name)
	}
	return table.choose()
}

// finishAny returns the second half of a migration. ok is false if there is none.
func (s *shop) finishAny() (m migration, ok bool) {
	if len(s.unfinished) == 0 {
		return m, false
	}
	return s.finish(slices.Min(slices.Collect(maps.Keys(s.unfinished)))), true
}

func (s *shop) finish(table string) migration {
	second := s.unfinished[table]
	delete(s.unfinished, table)
	return second()
}

// inTwo returns the first half of a migration of a table, and keeps the second for later.
func (s *shop) inTwo(table, name, first, second string) migration {
	s.unfinished[table] = func() migration { return migration{name: name + ", undone", sql: second} }
	return migration{name: name, sql: first}
}

// rename returns a migration that renames what statements write in braces. sql has %s for the two names.
func (s *shop) rename(table, name, sql, from, to string) migration {
	s.names[from] = to
	s.unfinished[table] = func() migration {
		s.names[from] = from
		return migration{name: name + ", undone", sql: fmt.Sprintf(sql, to, from)}
	}
	return migration{name: name, sql: fmt.Sprintf(sql, from, to)}
}

func (s *shop) migrateColumns() migration {
	column := fmt.Sprint("extra", s.r.IntN(3))
	add, drop := "ADD "+column+" int", "DROP "+column
	alter := func(name, action string) migration {
		return migration{name: name, sql: "ALTER TABLE customers " + action}
	}
	i := slices.Index(s.extras, column)
	switch n := s.r.IntN(5); {
	case n == 0:
		return alter("widen a column", fmt.Sprintf(`ALTER name TYPE varchar(%d);
			UPDATE customers SET name = rpad(name, %[1]d, 'x') WHERE id %% 5 = 0`, 100+s.serial))
	case i >= 0 && n == 1:
		return alter("drop a column and add it again", drop+", "+add)
	case i >= 0 && n == 2:
		return alter("set a default", fmt.Sprintf("ALTER %s SET DEFAULT %d", column, s.serial))
	case i >= 0:
		s.extras = slices.Delete(s.extras, i, i+1)
		return alter("drop a column", drop)
	}
	s.extras = append(s.extras, column)
	return []migration{
		alter("add a nullable column", add),
		alter("add a column with a constant default", fmt.Sprintf("%s DEFAULT %d", add, s.serial)),
		alter("add a column with a volatile default", add+" DEFAULT (random() * 100)::int"),
	}[s.r.IntN(3)]
}

func (s *shop) migrateCustomers() migration {
	const swapLabels = `DO $$ DECLARE other text := (enum_range(NULL::tier))[2]; BEGIN
		ALTER TYPE tier RENAME VALUE 'basic' TO 'swapped';
		EXECUTE format('ALTER TYPE tier RENAME VALUE %L TO %L', other, 'basic');
		EXECUTE format('ALTER TYPE tier RENAME VALUE ''swapped'' TO %L', other); END $$`
	switch s.r.IntN(13) {
	case 0:
		return migration{name: "swap the names of two columns", sql: swapColumns("customers", "name", "city")}
	case 1:
		return migration{
			name: "rewrite a column", sql: `ALTER TABLE customers ALTER name TYPE varchar(100) USING left(reverse(name), 100)`,
		}
	case 2, 3:
		return migration{name: "swap a table", sql: `CREATE TABLE fresh (LIKE customers INCLUDING ALL);
			INSERT INTO fresh TABLE customers; UPDATE fresh SET city = reverse(city);
			ALTER TABLE customers RENAME TO former; ALTER TABLE fresh RENAME TO customers; DROP TABLE former`}
	case 4:
		return s.rename("customers", "rename a table", "ALTER TABLE %s RENAME TO %s", "customers", "clients")
	case 5:
		return migration{name: "add a value to an enum", sql: fmt.Sprintf("ALTER TYPE tier ADD VALUE 'v%d'", s.serial), alone: true}
	case 6:
		return migration{name: "rename a value of an enum", sql: fmt.Sprintf(`DO $$ BEGIN EXECUTE
			format('ALTER TYPE tier RENAME VALUE %%L TO %%L', enum_last(NULL::tier), 'v%d'); END $$`, s.serial)}
	case 7:
		return s.inTwo("customers", "change the replica identity",
			"ALTER TABLE customers REPLICA IDENTITY FULL", "ALTER TABLE customers REPLICA IDENTITY DEFAULT")
	case 8:
		return s.inTwo("customers", "rename a value that queries name",
			"ALTER TYPE tier RENAME VALUE 'basic' TO 'plain'", "ALTER TYPE tier RENAME VALUE 'plain' TO 'basic'")
	case 9:
		return s.inTwo("customers", "swap two values of an enum", swapLabels,
			strings.Replace(swapLabels, "(enum_range(NULL::tier))[2]", "enum_first(NULL::tier)", 1))
	case 10:
		return s.rename("customers", "rename a column", "ALTER TABLE customers RENAME %s TO %s", "city", "town")
	}
	return s.maintain("customers")
}

func swapColumns(table, a, b string) string {
	return fmt.Sprintf(`ALTER TABLE %[1]s RENAME %[2]s TO swapped; ALTER TABLE %[1]s RENAME %[3]s TO %[2]s;
		ALTER TABLE %[1]s RENAME swapped TO %[3]s`, table, a, b)
}

// maintain returns a command that leaves the rows of a table as they are.
func (s *shop) maintain(table string) migration {
	command := []string{"VACUUM FULL", "VACUUM FULL", "VACUUM FREEZE ANALYZE", "REINDEX TABLE"}[s.r.IntN(4)]
	return migration{name: command, sql: command + " " + table, alone: true}
}

func (s *shop) migrateOrders() migration {
	const (
		dropKey = "ALTER TABLE orders DROP CONSTRAINT orders_pkey;"
		addKey  = "ALTER TABLE orders ADD PRIMARY KEY (id)"
		retype  = "ALTER TABLE orders ALTER amount TYPE "
	)
	switch s.r.IntN(9) {
	case 0:
		return migration{name: "renumber without the key", sql: dropKey + "UPDATE orders SET id = id + 1;" + addKey}
	case 1:
		return s.inTwo("orders", "drop the key", dropKey+"UPDATE orders SET id = id + 1", addKey)
	case 2:
		return s.inTwo("orders", "add a column to the key",
			dropKey+`ALTER TABLE orders ADD PRIMARY KEY (customer, id);
				INSERT INTO orders SELECT id, customer + 100, amount, fee FROM orders ORDER BY id LIMIT 3`,
			"DELETE FROM orders WHERE customer >= 100;"+dropKey+addKey)
	case 3:
		return s.rename("orders", "rename a column", "ALTER TABLE orders RENAME %s TO %s", "amount", "price")
	case 4:
		return s.inTwo("orders", "change a type to numeric", retype+"numeric(10,1) USING amount + 0.5", retype+"int")
	case 5:
		return s.inTwo("orders", "change a type to bigint", retype+"bigint", retype+"int USING amount + 1")
	case 6:
		return migration{name: "swap the names of two columns", sql: swapColumns("orders", "amount", "fee")}
	case 7:
		return migration{name: "TRUNCATE", sql: "TRUNCATE orders; INSERT INTO orders VALUES (1, 1, 1, 1)"}
	}
	return s.maintain("orders")
}

func (s *shop) migrateSales() migration {
	day := 1 + s.r.IntN(3)
	in := func(sql string) string { return strings.ReplaceAll(sql, "#", fmt.Sprint(day)) }
	const (
		create = "CREATE TABLE sales# PARTITION OF sales FOR VALUES IN (#);"
		like   = "CREATE TABLE sales# (LIKE sales INCLUDING ALL);"
		attach = "ALTER TABLE sales ATTACH PARTITION sales# FOR VALUES IN (#);"
		detach = "ALTER TABLE sales DETACH PARTITION sales#;"
		empty  = "TRUNCATE sales#;"
	)
	load := fmt.Sprintf("INSERT INTO sales# SELECT #, i, %d FROM generate_series(1, %d) i;", s.serial, 1+s.r.IntN(5))
	i := slices.Index(s.days, day)
	if i < 0 {
		s.days = append(s.days, day)
		return []migration{
			{name: "create a partition", sql: in(create)},
			{name: "load a new partition twice", sql: in(create + load + empty + "INSERT INTO sales# VALUES (#, 9, 9)")},
			{name: "attach an empty partition", sql: in(like + attach)},
			{name: "attach a partition with rows", sql: in(like + load + attach)},
		}[s.r.IntN(4)]
	}
	switch s.r.IntN(7) {
	case 0:
		return migration{name: "truncate a partition", sql: in(empty + load)}
	case 1:
		return migration{name: "change a detached partition", sql: in(detach + "UPDATE sales# SET amount = 7;" + attach)}
	case 2:
		return s.maintain(in("sales#"))
	}
	s.days = slices.Delete(s.days, i, i+1)
	return []migration{
		{name: "drop a partition", sql: in("DROP TABLE sales#")},
		{name: "drop an empty partition", sql: in("DELETE FROM sales#; DROP TABLE sales#")},
		{name: "detach a partition", sql: in(detach + "DROP TABLE sales#")},
	}[s.r.IntN(3)]
}

func (s *shop) migrateKeyless() migration {
	switch s.r.IntN(4) {
	case 0:
		return s.inTwo("history", "add a column to a table without a key",
			"ALTER TABLE history ADD extra int DEFAULT 1", "ALTER TABLE history DROP extra")
	case 1:
		return migration{name: "TRUNCATE", sql: "TRUNCATE history, visits; INSERT INTO visits VALUES (1), (1)"}
	case 2:
		return migration{name: "rewrite a column", sql: "ALTER TABLE visits ALTER page TYPE int USING (page + 1) % 3"}
	}
	return s.maintain("history")
}
