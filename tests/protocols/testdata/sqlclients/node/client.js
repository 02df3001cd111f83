const { Pool } = require("pg");

async function main() {
  const pool = new Pool({ connectionString: process.argv[2] });
  const show = async (...query) => {
    const { command, rowCount, rows } = await pool.query(...query);
    console.log(command, rowCount, JSON.stringify(rows));
  };
  await show("SELECT * FROM orders WHERE id = ANY($1) AND at > $2 ORDER BY id", [[1, 3], new Date(0)]);
  for (const region of ["north", "south"]) {
    await show({ name: "total", text: "SELECT n, total FROM totals WHERE region = $1", values: [region] });
  }
  await show('INSERT INTO shop.visits ("Page", seconds) VALUES ($1, $2)', ["a", 1.5]);
  await show("SELECT nothing FROM orders").catch((error) => console.log(error.code, error.position));
  await show("SELECT * FROM shop.visits");
  await show("SELECT column_name, data_type FROM information_schema.columns WHERE table_name = $1 ORDER BY 1", ["paid"]);
  await pool.end();
}

main();
